package zk

import (
	"testing"
	"testing/synctest"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

func TestSessionHasAccount(t *testing.T) {
	for name, connect := range map[string]func(*world) *client{
		"without rules": func(w *world) *client { w.addAccount(0); return w.connect() },
		"with rules":    func(w *world) *client { w.closeCluster(); return w.connect() },
		"resumed": func(w *world) *client {
			c := w.connect()
			c.Close()
			w.closeCluster()
			return w.resume(c.Session)
		},
	} {
		for _, portable := range []bool{false, true} {
			run(t, func(c *Config) { c.Portable = portable }, func(w *world) {
				c := connect(w)
				c.call(jute.OK, jute.OpAuth, digest(token))
				if s, _ := w.server.view().Session(c.Session.ID); s.Account != "shop" || s.Timeout != timeout {
					w.Errorf("%s, portable %t: account %q and timeout %s, want shop and %s", name, portable, s.Account, s.Timeout, timeout)
				}
				c.call(jute.OK, jute.OpCreate, newNode("/shop", jute.Ephemeral))

				before := w.server.view().Zxid()
				w.resume(c.Session).call(jute.OK, jute.OpAuth, digest(token))
				if writes := w.server.view().Zxid() - before; writes != 1 {
					w.Errorf("%s, portable %t: resuming took %d writes, want 1", name, portable, writes)
				}
			})
		}
	}
}

// TestLoginShortensNoSession: the client would rely on its locks for longer than they last.
func TestLoginShortensNoSession(t *testing.T) {
	run(t, nil, func(w *world) {
		w.addAccount(0)
		c := w.connect()
		limits := w.server.view().Limits()
		limits.SessionMax = limits.SessionMin
		w.admin(&op.SetLimits{Limits: limits})

		c.call(jute.OK, jute.OpAuth, digest(token))
		if s, _ := w.server.view().Session(c.Session.ID); s.Timeout != timeout {
			w.Errorf("the timeout is %s after the login, want %s", s.Timeout, timeout)
		}
	})
}

func TestWritesAreSampled(t *testing.T) {
	run(t, nil, func(w *world) {
		w.closeCluster()
		c := w.connect()
		c.call(jute.OK, jute.OpAuth, digest(token))
		for range 500 {
			c.call(jute.NoAuth, jute.OpCreate, newNode("/alice", jute.Persistent))
			c.call(jute.OK, jute.OpPing, nil)
		}

		synctest.Wait()
		if got := w.server.Metrics.BusyWriters(); len(got) == 0 || got[0].Client != "user:shop" || got[0].Error != "denied" {
			w.Errorf("BusyWriters() = %+v, want user:shop with denied", got)
		}
	})
}
