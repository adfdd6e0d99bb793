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

func portable(c *Config) {
	withKeytab(c)
	c.Portable = true
}

// lockHolder returns a client of the account shop with an ephemeral node.
func (w *world) lockHolder() *client {
	c := w.connect()
	c.call(jute.OK, jute.OpAuth, digest(token))
	c.call(jute.OK, jute.OpCreate, newNode("/shop", jute.Ephemeral))
	return c
}

// guess returns what anybody can compute of a portable session.
func guess(owner *client) zkclient.Session {
	return zkclient.Session{ID: owner.Session.ID, Password: jute.Password(owner.Session.ID), Timeout: 4 * time.Second}
}

// TestPortableSessionOfAnother: whatever another caller does with the password, the session and its connection don't notice.
func TestPortableSessionOfAnother(t *testing.T) {
	closeSession := func(c *client) { c.call(jute.NoAuth, jute.OpCloseSession, nil) }
	for name, misbehave := range map[string]func(*client){
		"hangs up":       func(c *client) { c.Close() },
		"reads":          func(c *client) { c.call(jute.NoAuth, jute.OpExists, read("/", false)) },
		"fails to login": func(c *client) { c.Call(jute.OpAuth, digest(token[:len(token)-1]+"b")) },
		"closes it":      closeSession,
		"logs in as another user": func(c *client) {
			closeSession(c.logIn(newLogin(alice)))
		},
	} {
		for _, public := range []bool{false, true} {
			run(t, portable, func(w *world) {
				w.closeCluster()
				if public {
					w.rule("/public", op.Read, "world", "anyone")
				}
				owner := w.lockHolder()
				before := w.server.view().Zxid()
				for range maxAttempts + 1 {
					misbehave(w.resume(guess(owner)))
				}
				stillOpen := owner.keepPinging(2 * timeout)
				if writes := w.server.view().Zxid() - before; !stillOpen || writes != 0 {
					w.Fatalf("a caller %s (public rule %t): the owner is connected: %t, after %d writes; want true and 0", name, public, stillOpen, writes)
				}
				again := w.resume(owner.Session)
				again.call(jute.OK, jute.OpAuth, digest(token))
				owner.expectClosed()
				again.keepPinging(2 * timeout)
				again.call(jute.OK, jute.OpDelete, jute.AppendInt(text("/shop"), -1))
			})
		}
	}
}

// TestOwnerOfPortableSession: the first login counts, also if the session has no nodes, and if its address alone would admit the client.
func TestOwnerOfPortableSession(t *testing.T) {
	run(t, portable, func(w *world) {
		owner := w.connect().logIn(newLogin(alice))
		w.resume(guess(owner)).call(jute.OK, jute.OpWhoAmI, nil) // without rules, as on ZooKeeper
		w.closeCluster()
		w.rule("/public", op.Read, "ip", "10.0.0.0/8")
		other := w.resume(guess(owner))
		other.call(jute.OK, jute.OpAuth, digest(token))
		other.call(jute.NoAuth, jute.OpCloseSession, nil)
		w.expectEnded(notOwner, 1)

		again := w.resume(owner.Session).logIn(newLogin(alice))
		again.call(jute.OK, jute.OpCreate, newNode("/alice", jute.Ephemeral))
		if s, _ := w.server.view().Session(owner.Session.ID); s.Timeout != timeout || s.Principal != "sasl:"+alice {
			w.Errorf("the session has the timeout %v and the principal %q; want %v and alice", s.Timeout, s.Principal, timeout)
		}
		w.admin(&op.Attach{Session: owner.Session.ID, Secret: jute.Portable}) // at another member
		again.expectClosedWithin(movedDelay)
	})
}

// TestPortableSessionOfDeadClient: a caller without credentials can't keep its locks.
func TestPortableSessionOfDeadClient(t *testing.T) {
	for name, adjust := range map[string]func(*world){
		"rules":           (*world).closeCluster,
		"zk-require-auth": func(w *world) { w.addAccount(0) },
	} {
		run(t, func(c *Config) { c.Portable, c.RequireAuth = true, name != "rules" }, func(w *world) {
			adjust(w)
			owner := w.lockHolder()
			owner.keepPinging(timeout) // the longer timeout of its login has ended
			owner.Close()
			other := w.resume(guess(owner))
			if other.keepPinging(timeout+2*time.Second) || w.alive(owner) {
				w.Errorf("with %s, the connection or the session outlasts the session's timeout", name)
			}
			synctest.Wait()
			if _, err := w.try(guess(owner)); !errors.Is(err, zkclient.ErrExpired) {
				w.Errorf("with %s, resuming the session gives %v; want that it has expired", name, err)
			}
		})
	}
}

// TestPortableSessionWithoutCredentials: a client that only its address admits can resume its session.
func TestPortableSessionWithoutCredentials(t *testing.T) {
	run(t, portable, func(w *world) {
		w.closeCluster()
		w.rule("/app", op.AllPerm, "ip", "10.0.0.1")
		c := w.connect()
		c.call(jute.OK, jute.OpCreate, newNode("/app", jute.Ephemeral))
		w.resume(c.Session).call(jute.OK, jute.OpExists, read("/app", false))
	})
}
