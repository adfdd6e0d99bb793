package zk

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/base/socket"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
)

func (w *world) alive(c *client) bool { return w.server.view().Alive(c.Session.ID) }

// TestAnyFrameKeepsTheSessionAlive: neither pings nor reads go through the log.
func TestAnyFrameKeepsTheSessionAlive(t *testing.T) {
	for o, body := range map[jute.Opcode][]byte{jute.OpPing: nil, jute.OpExists: read("/", false)} {
		run(t, nil, func(w *world) {
			c := w.connect()
			for range 10 {
				time.Sleep(timeout / 3)
				c.call(jute.OK, o, body)
			}
			c.expectClosedWithin(timeout - time.Second/4)
			if !w.alive(c) {
				w.Errorf("%s: the session has ended with its connection", o)
			}
			time.Sleep(timeout / 2)
			if w.alive(c) {
				w.Errorf("%s: the session doesn't expire", o)
			}
		})
	}
}

func (c *client) expectClosedWithin(d time.Duration) {
	c.w.Helper()
	time.Sleep(d)
	c.expectClosed()
}

// TestCutOff: a member that gets no more confirmations disconnects a busy client before its session ends. It also falls silent so
// early that the client would give up in time by itself.
func TestCutOff(t *testing.T) {
	for cut := time.Duration(0); cut < timeout/3; cut += timeout / 20 {
		run(t, nil, func(w *world) {
			c := w.connect()
			time.AfterFunc(timeout+cut, func() { w.cutOff.Store(true) })
			var last time.Time
			for end := time.Now().Add(3 * timeout); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
				if _, _, err := c.Call(jute.OpExists, read("/", false)); err != nil {
					break
				}
				last = time.Now()
			}
			time.Sleep(time.Until(last.Add(timeout * 2 / 3)))
			if !w.cutOff.Load() || !w.alive(c) {
				w.Errorf("cut after %s: the session has ended before the client has given up", cut)
			}
		})
	}
}

func TestStaleMemberTakesNoClients(t *testing.T) {
	run(t, nil, func(w *world) {
		c := w.connect()
		w.stale.Store(&op.Error{Code: op.NoQuorum})
		time.Sleep(time.Second)
		c.call(jute.OK, jute.OpExists, read("/", false))
		if _, err := w.try(c.Session); !errors.Is(err, io.EOF) {
			w.Errorf("a stale member answers the handshake: %v", err)
		}
		if got := w.word("srvr") + w.word("isro") + w.word("ruok"); got != notServingText+"nullimok" {
			w.Errorf("srvr, isro and ruok at a stale member = %q, want %q", got, notServingText+"nullimok")
		}
		w.server.Conditions.Raise(condition.LowSpace, "", "")
		c.expectClosed() // with a full disk, it is worse than the others
		w.stale.Store(nil)
		w.resume(c.Session)
	})
}

// TestStaleMemberLetsClientsGo: however long its timeout is, a client must not miss changes for
// longer than at a ZooKeeper server. Short stalls don't add up.
func TestStaleMemberLetsClientsGo(t *testing.T) {
	run(t, nil, func(w *world) {
		c := w.resume(zkclient.Session{Timeout: DefaultOptions().SessionMax})
		for range 3 {
			w.stale.Store(&op.Error{Code: op.NoLeader})
			time.Sleep(4500 * time.Millisecond)
			c.call(jute.OK, jute.OpExists, read("/", false))
			w.stale.Store(nil)
			time.Sleep(time.Second)
		}

		w.stale.Store(&op.Error{Code: op.Starting})
		time.Sleep(time.Second)
		w.stale.Store(&op.Error{Code: op.NoLeader})
		c.expectClosedWithin(4 * time.Second)
		w.expectEnded(unconfirmed, 1)
		if n := w.resets.Load(); n != 1 {
			w.Errorf("%d connections were reset, want 1: on a slow link, the client would notice too late", n)
		}

		w.stale.Store(nil)
		w.resume(c.Session).call(jute.OK, jute.OpExists, read("/", false))
	})
}

func TestResume(t *testing.T) {
	run(t, nil, func(w *world) {
		old := w.resume(zkclient.Session{Timeout: time.Hour})
		if old.Session.Timeout != DefaultOptions().SessionMax {
			w.Errorf("a handshake that asks for 1h got the timeout %s, want the maximum, %s", old.Session.Timeout, DefaultOptions().SessionMax)
		}
		reply, _ := old.call(jute.OK, jute.OpCreate, newNode("/e", jute.Ephemeral))
		s := old.Session
		wrong, ahead := s, s
		wrong.Password, ahead.LastZxid = make([]byte, jute.PasswordBytes), reply.Zxid+1
		if _, err := w.try(wrong); !errors.Is(err, zkclient.ErrExpired) {
			w.Errorf("with a wrong password: %v", err)
		}
		if _, err := w.try(ahead); !errors.Is(err, io.EOF) {
			w.Errorf("with a zxid of the future: %v", err)
		}
		if zxid := w.server.view().Zxid(); zxid != reply.Zxid {
			w.Errorf("the refused handshakes have moved the zxid from %d to %d", reply.Zxid, zxid)
		}

		s.Timeout, s.LastZxid = time.Millisecond, reply.Zxid
		c := w.resume(s)
		old.expectClosed()
		if c.Session.Timeout != op.DefaultLimits().SessionMin {
			w.Errorf("the new timeout is %s", c.Session.Timeout)
		}
		c.call(jute.OK, jute.OpExists, read("/e", true))
		if _, events := c.call(jute.OK, jute.OpCloseSession, nil); len(events) != 1 {
			w.Errorf("before the response to closeSession: %q", events)
		}
		c.expectClosed()
		if _, err := w.try(s); !errors.Is(err, zkclient.ErrExpired) {
			w.Errorf("resuming a closed session = %v, want ErrExpired", err)
		}
	})
}

// TestSessionLeaves: the old connection of a session that has moved to another member, or has ended, takes no write.
func TestPortableSessions(t *testing.T) {
	run(t, func(c *Config) { c.Portable = true }, func(w *world) {
		s := w.connect().Session
		stored, _ := w.server.view().Session(s.ID)
		if !bytes.Equal(s.Password, jute.Password(s.ID)) || !jute.IsPortable(s.ID, stored.Secret) {
			w.Errorf("ZooKeeper wouldn't accept the password %x", s.Password)
		}
		for _, password := range [][]byte{jute.Password(s.ID + 1), jute.Portable[:]} {
			wrong := s
			wrong.Password = password
			if _, err := w.try(wrong); !errors.Is(err, zkclient.ErrExpired) {
				w.Errorf("resuming with the wrong password %x = %v, want ErrExpired", password, err)
			}
		}
		w.resume(s)
	})
}

func TestSessionLeaves(t *testing.T) {
	run(t, nil, func(w *world) {
		move := func(c *client) *client {
			w.admin(&op.Attach{Session: c.Session.ID, Secret: jute.HashPassword(c.Session.Password)})
			return c
		}
		for o, body := range map[jute.Opcode][]byte{jute.OpCreate: newNode("/late", jute.Persistent), jute.OpSync: text("/")} {
			c := move(w.connect())
			c.Send(o, body)
			c.Flush()
			c.expectClosed()
		}
		if w.admin(&op.Exists{Path: "/late"}).Stat != nil {
			w.Error("a write of the old connection has taken effect")
		}
		move(w.connect()).expectClosedWithin(movedDelay)
		c := w.connect()
		w.admin(&op.CloseSession{Session: c.Session.ID, Killed: true})
		c.expectClosed()
	})
}

// TestDraining: a member that stops answers the writes that it has taken.
func TestDraining(t *testing.T) {
	run(t, nil, func(w *world) {
		c, release := w.connect(), w.holdNextWrite()
		c.Send(jute.OpCreate, newNode("/a", jute.Persistent))
		c.Flush()
		w.server.pools.StartDraining()
		time.Sleep(time.Second / 2)
		release()
		if r := c.next(); r.Code != jute.OK {
			w.Errorf("reply to a create accepted before draining = %+v, want OK", r)
		}
		c.expectClosed()
		if _, err := w.try(c.Session); !errors.Is(err, io.EOF) {
			w.Errorf("a handshake while draining = %v, want EOF", err)
		}
	})
}

// TestCloseSessionIsExecuted: a closeSession that has arrived ends the session, whatever happens to its connection.
func TestCloseSessionIsExecuted(t *testing.T) {
	for name, test := range map[string]func(*world, *client){
		"the session has moved": func(w *world, c *client) {
			w.admin(&op.Attach{Session: c.Session.ID, Secret: jute.HashPassword(c.Session.Password)})
			c.call(jute.OK, jute.OpCloseSession, nil)
		},
		"behind a write of a session that has moved": func(w *world, c *client) {
			w.admin(&op.Attach{Session: c.Session.ID, Secret: jute.HashPassword(c.Session.Password)})
			c.Write(append(frame(jute.OpSetData, set("/", nil)), frame(jute.OpCloseSession, nil)...))
		},
		"behind replies that nobody reads": func(w *world, c *client) {
			w.admin(&op.Create{Path: "/big", Data: make([]byte, 1<<20)})
			c.Write(append(bytes.Repeat(frame(jute.OpGetData, read("/big", false)), 5), frame(jute.OpCloseSession, nil)...))
			c.Close()
		},
	} {
		run(t, nil, func(w *world) {
			c := w.connect()
			test(w, c)
			time.Sleep(time.Second / 2)
			if w.alive(c) {
				w.Errorf("%s: the session is alive", name)
			}
		})
	}
}

// TestAbandonedHandshake: a client that has given up an attempt keeps the connection that it has made since.
func TestAbandonedHandshake(t *testing.T) {
	hasHungUp = func(net.Conn) bool { return true }
	defer func() { hasHungUp = socket.HungUp }()
	run(t, nil, func(w *world) {
		c := w.connect()
		if _, err := w.try(c.Session); !errors.Is(err, io.EOF) {
			w.Errorf("a handshake whose client has hung up = %v, want EOF", err)
		}
		c.call(jute.OK, jute.OpSync, text("/"))
		w.expectEnded(abandoned, 1)
	})
}

// TestLaggingMember: a handshake and each sync wait until the member is current.
func TestLaggingMember(t *testing.T) {
	run(t, nil, func(w *world) {
		before := w.server.view()
		s := w.connect().Session
		w.lagsAt.Store(before)
		c := w.resume(s)
		for _, path := range []string{"/a", "/b"} {
			before = w.server.view()
			w.admin(&op.Create{Path: path})
			w.lagsAt.Store(before)
			c.call(jute.NoNode, jute.OpExists, read(path, false))
			c.Send(jute.OpSync, text("/"))
			c.Send(jute.OpExists, read(path, false))
			c.Flush()
			if synced, r := c.next(), c.next(); synced.Code != jute.OK || r.Code != jute.OK {
				w.Errorf("after a sync, %s has %d", path, r.Code)
			}
		}
	})
}
