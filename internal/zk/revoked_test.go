package zk

import (
	"crypto/sha256"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// holdWithToken returns a client with an ephemeral node, whose token has the name "held".
func (w *world) holdWithToken(expires op.Time) (c *client, secret string) {
	secret = token[:len(token)-1] + "b"
	w.closeCluster()
	w.admin(&op.AddToken{Account: "shop", Token: op.Token{Name: "held", Hash: sha256.Sum256([]byte(secret)), Expires: expires}})

	c = w.connect()
	c.call(jute.OK, jute.OpAuth, digest(secret))
	c.call(jute.OK, jute.OpCreate, newNode("/shop", jute.Ephemeral))
	return c, secret
}

// expectExpiry checks that the session of a client that was just disconnected leaves it time to
// stop, and then ends, although the client reconnects and the rules change.
func (w *world) expectExpiry(c *client) {
	w.Helper()
	for range timeout / 2 / time.Second {
		time.Sleep(time.Second)
		w.rule("/open", op.Read, "ip", "10.0.0.1")
		if _, err := w.try(c.Session); !errors.Is(err, io.EOF) || !w.alive(c) {
			w.Fatalf("resuming = %v, and alive = %t; want EOF, and a live session", err, w.alive(c))
		}
	}

	time.Sleep(loginTime) // a young session still has the deadline of its trial
	if w.alive(c) {
		w.Error("the session doesn't expire")
	}
}

func TestRevokedHolderHasTimeToStop(t *testing.T) {
	for name, revoke := range map[string]func(*world){
		"token expires":      func(*world) {},
		"token is removed":   func(w *world) { w.admin(&op.RemoveToken{Account: "shop", Name: "held"}) },
		"account is removed": func(w *world) { w.admin(&op.RemoveAccount{Name: "shop"}) },
	} {
		t.Run(name, func(t *testing.T) {
			for _, portable := range []bool{false, true} {
				run(t, func(c *Config) { c.Portable = portable }, func(w *world) {
					c, _ := w.holdWithToken(op.Time(time.Now().Add(timeout).UnixMilli()))
					revoke(w)
					if c.keepPinging(2 * timeout) {
						w.Fatal("the connection outlasts its token")
					}
					w.expectExpiry(c)
				})
			}
		})
	}
}

// TestResumeWithRevokedToken is about a member that didn't have the connection at the removal.
func TestResumeWithRevokedToken(t *testing.T) {
	for _, admitted := range []string{"10.0.0.1", "10.0.0.2"} {
		run(t, nil, func(w *world) {
			c, secret := w.holdWithToken(0)
			w.rule("/zookeeper", op.Read, "ip", admitted)
			c.Close()
			time.Sleep(timeout - time.Second)
			w.admin(&op.RemoveToken{Account: "shop", Name: "held"})

			if reply, _, err := w.resume(c.Session).Call(jute.OpAuth, digest(secret)); !errors.Is(err, io.EOF) {
				w.Errorf("auth in a resumed session = code %d, %v; want EOF", reply.Code, err)
			}
			w.expectEnded(authFailed, 1)
			w.expectExpiry(c)
			w.connect().call(jute.AuthFailed, jute.OpAuth, digest(secret))
		})
	}
}

// TestInvalidTokenBarsNoOwner: anybody has the password of a portable session.
func TestInvalidTokenBarsNoOwner(t *testing.T) {
	run(t, func(c *Config) { c.Portable = true }, func(w *world) {
		c, secret := w.holdWithToken(0)
		w.resume(c.Session).Call(jute.OpAuth, digest(token[:len(token)-1]+"c"))
		w.expectEnded(authFailed, 1)
		w.resume(c.Session).call(jute.OK, jute.OpAuth, digest(secret))
	})
}
