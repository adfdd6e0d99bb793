package zk

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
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

func (c *client) asShop() *client {
	c.w.Helper()
	c.call(jute.OK, jute.OpAuth, digest(token))
	return c
}

func (c *client) expectRefusedLogin() zkclient.Session {
	c.w.Helper()
	if reply, _, err := c.Call(jute.OpAuth, digest(token)); err == nil {
		c.w.Fatalf("the login got code %d, want a closed connection", reply.Code)
	}
	return c.Session
}

// atLimit runs a test with a holder that uses up its account, for each limit and kind of admission.
func atLimit(t *testing.T, test func(w *world, holder *client)) {
	for name, limit := range map[string]*op.LimitAccount{
		"sessions": {Name: "shop", Sessions: 1}, "connections": {Name: "shop", Connections: 1},
	} {
		for _, admission := range []string{"stranger", "anyone", "portable"} {
			t.Run(name+"/"+admission, func(t *testing.T) {
				run(t, func(c *Config) { c.Portable = admission == "portable" }, func(w *world) {
					w.closeCluster()
					if admission == "anyone" {
						w.rule("/services", op.Read, "world", "anyone")
					}
					w.admin(limit)

					holder := w.connect().asShop()
					holder.call(jute.OK, jute.OpCreate, newNode("/shop", jute.Ephemeral))
					test(w, holder)
				})
			})
		}
	}
}

func TestRefusedClientCausesNoWrites(t *testing.T) {
	atLimit(t, func(w *world, holder *client) {
		refused := w.connect().expectRefusedLogin()
		w.expectEnded(accountFull, 1)

		before := w.server.view().Zxid()
		for range 20 { // for longer than keepRefused
			if _, err := w.try(refused); err == nil || errors.Is(err, zkclient.ErrExpired) {
				w.Fatalf("resuming got %v, want no response", err)
			}
			holder.keepPinging(20 * time.Second)
		}
		if writes := w.server.view().Zxid() - before; writes != 1 {
			w.Errorf("20 attempts took %d writes, want only the expiry", writes)
		}

		holder.call(jute.OK, jute.OpCloseSession, nil)
		synctest.Wait()
		if _, err := w.try(refused); !errors.Is(err, zkclient.ErrExpired) {
			w.Fatalf("with room, resuming got %v, want the expiry", err)
		}

		w.connect().asShop().keepPinging(keepRefused + time.Minute)
		w.server.mu.Lock()
		defer w.server.mu.Unlock()
		if len(w.server.refused) != 0 {
			w.Errorf("the member still notes %v, want nothing", w.server.refused)
		}
	})
}

func TestRefusedClientAtAnotherMember(t *testing.T) {
	atLimit(t, func(w *world, _ *client) {
		refused := w.connect().expectRefusedLogin()
		w.server.mu.Lock()
		clear(w.server.refused)
		w.server.mu.Unlock()
		w.resume(refused).expectRefusedLogin()

		w.admin(&op.LimitAccount{Name: "shop"})
		w.resume(refused).asShop().call(jute.OK, jute.OpGetData, read("/shop", false))
	})
}

func TestResumedSessionPassesLimits(t *testing.T) {
	atLimit(t, func(w *world, holder *client) {
		w.admin(&op.LimitAccount{Name: "shop"})
		idle := w.connect().asShop()
		w.admin(&op.LimitAccount{Name: "shop", Sessions: 1, Connections: 1})

		for _, c := range []*client{holder, idle} {
			w.resume(c.Session).asShop().call(jute.OK, jute.OpGetData, read("/shop", false))
		}
	})
}

// The times in these tests are virtual.
func TestNewSessionsCountForRate(t *testing.T) {
	run(t, nil, func(w *world) {
		w.addAccount(2)
		sessions := 0
		for end := time.Now().Add(10 * time.Second); time.Now().Before(end) && sessions < 100; sessions++ {
			w.connect().asShop().call(jute.OK, jute.OpCloseSession, nil)
		}
		if sessions < 20 || sessions > 35 {
			w.Errorf("a loop has opened %d sessions in 10 s at a rate of 2, want about 30", sessions)
		}

		writer := w.connect().asShop()
		writer.call(jute.OK, jute.OpPing, nil)
		for range 5 {
			w.connect().asShop()
		}
		before := time.Now()
		writer.call(jute.OK, jute.OpCreate, newNode("/shop", jute.Persistent))
		if time.Since(before) > 100*time.Millisecond {
			w.Error("a write has waited for the rate, want logins to leave it alone")
		}
	})
}

func TestByteRateDisconnectsNoHolder(t *testing.T) {
	run(t, nil, func(w *world) {
		w.addAccount(0)
		w.admin(&op.LimitAccount{Name: "shop", ByteRate: 1})
		large := set("/shop", make([]byte, 20_000))

		holder := w.connect().asShop()
		holder.call(jute.OK, jute.OpCreate, newNode("/shop", jute.Ephemeral))
		for range 3 {
			holder.call(jute.OK, jute.OpSetData, large)
		}

		other := w.connect().asShop()
		other.call(jute.OK, jute.OpSetData, set("/shop", nil))
		time.Sleep(time.Millisecond) // or each sweep would coincide with a try of the reader
		result := make(chan error, 1)
		go func() { _, _, err := other.Call(jute.OpSetData, large); result <- err }()
		synctest.Wait()
		if used := w.server.pools.Bodies.Usage().Used; used != 0 {
			w.Errorf("the waiting write holds %d bytes that a holder may need, want none", used)
		}

		if <-result == nil {
			w.Error("a large write without a grant got a response, want it to wait")
		}
		w.expectEnded(overByteRate, 1)
	})
}
