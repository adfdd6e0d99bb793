package zk

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// TestOrder: clients send random writes and reads of one node without waiting. Each has a persistent watch on it, so the number of
// its notifications says which version a response must show.
func TestOrder(t *testing.T) {
	for seed := range uint64(4) {
		run(t, nil, func(w *world) {
			w.admin(&op.Create{Path: "/a"})
			var clients []*client
			for range 3 {
				c := w.connect()
				c.call(jute.OK, jute.OpAddWatch, jute.AppendInt(text("/a"), 0))
				clients = append(clients, c)
			}
			var all sync.WaitGroup
			for i, c := range clients {
				random, sent := rand.New(rand.NewPCG(seed, uint64(i))), map[int32]jute.Opcode{}
				for range 300 {
					if random.IntN(3) > 0 {
						sent[c.Send(jute.OpSetData, set("/a", nil))] = jute.OpSetData
					} else {
						sent[c.Send(jute.OpExists, read("/a", false))] = jute.OpExists
					}
				}
				all.Go(func() { c.Flush() })
				all.Go(func() {
					if err := checkOrder(c, sent); err != nil {
						w.Errorf("seed %d: %v", seed, err)
						c.Close()
					}
				})
			}
			all.Wait()
		})
	}
}

func checkOrder(c *client, sent map[int32]jute.Opcode) error {
	var notified int32
	var zxid op.Zxid
	for xid := int32(2); len(sent) > 0; {
		r, err := c.Receive()
		switch {
		case err != nil:
			return err
		case r.Zxid < zxid:
			return fmt.Errorf("xid %d has zxid %d after %d", r.Xid, r.Zxid, zxid)
		case r.Xid == jute.XidNotification:
			notified++
		case r.Xid != xid || r.Code != jute.OK:
			return fmt.Errorf("got xid %d with %d instead of %d", r.Xid, r.Code, xid)
		default:
			if version := r.Body.Stat().Version; version != notified {
				return fmt.Errorf("%s shows version %d after %d notifications", sent[xid], version, notified)
			}
			delete(sent, xid)
			xid++
		}
		zxid = r.Zxid
	}
	return nil
}

// TestReadWaitsForWrites: a read sees the write before it, and not the one behind it, even if the first one is slow.
func TestReadWaitsForWrites(t *testing.T) {
	run(t, nil, func(w *world) {
		c := w.connect()
		c.call(jute.OK, jute.OpCreate, newNode("/a", jute.Persistent))
		release := w.holdNextWrite()
		c.Send(jute.OpSetData, set("/a", nil))
		c.Send(jute.OpExists, read("/a", false))
		c.Send(jute.OpSetData, set("/a", nil))
		c.Flush()
		release()
		if got := []int32{c.next().Body.Stat().Version, c.next().Body.Stat().Version, c.next().Body.Stat().Version}; !slices.Equal(got, []int32{1, 1, 2}) {
			w.Errorf("versions in the replies to a write, a read and a write = %v, want [1 1 2]", got)
		}
	})
}

// holdNextWrite delays a write, like one that was lost with a leader. release sends it when everything else has come to rest.
func (w *world) holdNextWrite() (release func()) {
	held := make(chan func(), 1)
	w.intercept.Store(new(func(r *op.Request, done func(*op.Result)) bool {
		w.intercept.Store(nil)
		held <- func() { w.Member.DoLater(r, done) }
		return true
	}))
	return func() {
		send := <-held
		synctest.Wait()
		send()
		w.Drive()
	}
}

// TestOvertakenWrite: the writes behind a delayed one are refused by the state machine, and the client doesn't notice.
func TestOvertakenWrite(t *testing.T) {
	run(t, nil, func(w *world) {
		c := w.connect()
		c.call(jute.OK, jute.OpCreate, newNode("/q", jute.Persistent))
		release := w.holdNextWrite()
		for range 5 {
			c.Send(jute.OpCreate, newNode("/q/", jute.PersistentSequential))
		}
		c.Flush()
		release()
		for i := range 5 {
			if r := c.next(); r.Code != jute.OK || r.Body.String() != fmt.Sprintf("/q/%010d", i) {
				w.Errorf("reply to create %d = %+v, want OK and the path /q/%010d", i, r, i)
			}
		}
	})
}

// TestNotificationWaitsForReply: a change that comes after a write isn't reported before the write's reply.
func TestNotificationWaitsForReply(t *testing.T) {
	run(t, nil, func(w *world) {
		c := w.connect()
		c.call(jute.NoNode, jute.OpExists, read("/later", true))
		decided := make(chan func())
		w.intercept.Store(new(func(r *op.Request, done func(*op.Result)) bool {
			go func() {
				res := w.Do(w.Context(), r)
				decided <- func() { done(res) }
			}()
			return true
		}))
		xid := c.Send(jute.OpCreate, newNode("/first", jute.Persistent))
		c.Flush()
		answer := <-decided
		w.admin(&op.Create{Path: "/later"})
		synctest.Wait()
		answer()
		if first, second := c.next(), c.next(); first.Xid != xid || second.Xid != jute.XidNotification {
			w.Errorf("the next two frames have the xids %d and %d, want the reply (%d) and then a notification (%d)",
				first.Xid, second.Xid, xid, jute.XidNotification)
		}
	})
}

// TestRefusedWrites: a write that exceeds a limit fails in its place. After any other failure, the connection ends.
func TestRefusedWrites(t *testing.T) {
	for _, test := range []struct {
		err    *op.Error
		closes bool
	}{
		{&op.Error{Code: op.NoSpace}, false},
		{&op.Error{Code: op.TooLarge}, false},
		{&op.Error{Code: op.Overloaded}, true},
		{&op.Error{Code: op.OutcomeUnknown, Outcome: op.Unknown}, true},
	} {
		run(t, nil, func(w *world) {
			c := w.connect()
			w.intercept.Store(new(func(r *op.Request, done func(*op.Result)) bool {
				x, ok := r.Op.(*op.Create)
				ok = ok && x.Path == "/b"
				if ok {
					done(&op.Result{Err: test.err})
				}
				return ok
			}))
			for _, path := range []string{"/a", "/b", "/c"} {
				c.Send(jute.OpCreate, newNode(path, jute.Persistent))
			}
			c.Flush()
			first := c.next()
			if test.closes {
				c.expectClosed()
			} else if b, c := c.next(), c.next(); b.Code != jute.BadArguments || b.Zxid != first.Zxid+1 || c.Code != jute.OK {
				w.Errorf("with /b refused by %v, the replies to create /b and /c = %+v and %+v; want BadArguments at zxid %d, and OK",
					test.err, b, c, first.Zxid+1)
			}
			if done := w.admin(&op.Exists{Path: "/c"}).Stat != nil; first.Code != jute.OK || done == test.closes {
				w.Errorf("%v: the write before it has %d, the one behind it is done: %t", test.err, first.Code, done)
			}
		})
	}
}

func expectEvents(c *client, want ...string) {
	c.w.Helper()
	if got := c.events(); !slices.Equal(got, want) {
		c.w.Errorf("events() = %q, want %q", got, want)
	}
}

func TestWatches(t *testing.T) {
	run(t, nil, func(w *world) {
		w.admin(&op.Create{Path: "/p/c", Parents: true})
		once := w.connect()
		persistent := w.connect()
		recursive := w.connect()
		once.call(jute.OK, jute.OpGetData, read("/p/c", true))
		once.call(jute.OK, jute.OpGetChildren, read("/p/c", true))
		once.call(jute.OK, jute.OpGetChildren, read("/p", true))
		once.call(jute.OK, jute.OpExists, read("/p", true))
		once.call(jute.NoNode, jute.OpGetData, read("/p/new", true)) // leaves no watch
		persistent.call(jute.OK, jute.OpAddWatch, jute.AppendInt(text("/p"), 0))
		recursive.call(jute.OK, jute.OpAddWatch, jute.AppendInt(text("/"), 1))
		recursive.call(jute.OK, jute.OpExists, read("/p/c", true))
		w.admin(&op.Txn{Then: []op.Op{&op.Delete{Path: "/p", If: op.Always, Recursive: true}, &op.Create{Path: "/p/new", Parents: true}}})
		expectEvents(once, "deleted /p/c", "children /p", "deleted /p")
		expectEvents(persistent, "children /p", "deleted /p", "created /p", "children /p")
		expectEvents(recursive, "deleted /p/c", "deleted /p", "created /p", "created /p/new")

		recursive.call(jute.NoWatcher, jute.OpRemoveWatches, jute.AppendInt(text("/"), 4))
		recursive.call(jute.OK, jute.OpRemoveWatches, jute.AppendInt(text("/"), 5))
		w.admin(&op.Set{Path: "/p", If: op.Always})
		expectEvents(once)
		expectEvents(persistent, "changed /p")
		expectEvents(recursive)
	})
}

// TestNotificationsNeedTheRightToRead: the ACL of the notification's own path counts, with the identities at its delivery.
func TestNotificationsNeedTheRightToRead(t *testing.T) {
	run(t, nil, func(w *world) {
		secret := []op.ACL{{Perms: op.AllPerm, Scheme: "digest", ID: w.server.pools.Login("ann", "pw")[0].ID}}
		w.admin(&op.Create{Path: "/p"})
		c := w.connect()
		c.call(jute.OK, jute.OpAddWatch, jute.AppendInt(text("/p"), 0))
		c.call(jute.OK, jute.OpAddWatch, jute.AppendInt(text("/p"), 1))
		w.admin(&op.Create{Path: "/p/hidden", ACL: secret})
		expectEvents(c, "children /p")
		w.admin(&op.Txn{Then: []op.Op{&op.SetACL{Path: "/p", ACL: secret, Version: -1}, &op.Create{Path: "/p/open"}}})
		expectEvents(c, "created /p/open")
		c.call(jute.OK, jute.OpAuth, digest("ann:pw"))
		w.admin(&op.Delete{Path: "/p/hidden", If: op.Always})
		expectEvents(c, "deleted /p/hidden", "children /p")
	})
}

func TestSetWatches(t *testing.T) {
	run(t, nil, func(w *world) {
		for _, path := range []string{"/same", "/changed", "/deleted", "/parent"} {
			w.admin(&op.Create{Path: path})
		}
		since := w.admin(&op.Create{Path: "/last"}).Zxid
		w.admin(&op.Set{Path: "/changed", If: op.Always})
		w.admin(&op.Delete{Path: "/deleted", If: op.Always})
		w.admin(&op.Create{Path: "/parent/child"})
		body := jute.AppendLong(nil, since)
		for _, list := range [][]string{{"/same", "/changed", "/deleted", "/last"}, {"/parent/child", "/missing"}, {"/same", "/parent"}, {"/changed"}, nil} {
			body = jute.AppendStrings(body, list)
		}
		c := w.connect()
		reply, got := c.call(jute.OK, jute.OpSetWatches2, body)
		if reply.Zxid != since {
			w.Errorf("the response moves the client's zxid from %d to %d", since, reply.Zxid)
		}
		if !slices.Equal(got, []string{"changed /changed", "deleted /deleted", "created /parent/child", "children /parent"}) {
			w.Errorf("setWatches reported the missed events %q, want changed /changed, deleted /deleted, created /parent/child and children /parent",
				got)
		}
		w.admin(&op.Txn{Then: []op.Op{&op.Create{Path: "/missing"}, &op.Create{Path: "/same/child"}, &op.Set{Path: "/changed", If: op.Always}}})
		expectEvents(c, "created /missing", "children /same", "changed /changed")
	})
}

// TestLostEvents: if the member loses events, the clients with watches must connect again to learn what has changed.
func TestLostEvents(t *testing.T) {
	run(t, nil, func(w *world) {
		watcher, other := w.connect(), w.connect()
		watcher.call(jute.NoNode, jute.OpExists, read("/a", true))
		w.server.watches.with(w.server.connected()[0], false, func(*fsm.View) { w.server.watches.stream.Close() })
		other.call(jute.OK, jute.OpCreate, newNode("/a", jute.Persistent))
		w.server.watches.signal()
		watcher.expectClosed()
		w.expectEnded(stateMissed, 1)
		other.call(jute.OK, jute.OpExists, read("/a", true))
	})
}
