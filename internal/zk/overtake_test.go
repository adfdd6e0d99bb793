package zk

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// step is a request or, without an opcode, a notification.
type step struct {
	opcode  jute.Opcode
	path    string
	watch   bool
	zxid    op.Zxid
	version int32
}

// TestQueuedReads: clients send random writes and reads, some with a watch, without waiting. The responses to all writes give the log.
// Each client must have seen what a server shows that executes one request at a time, each read at the zxid of its response.
func TestQueuedReads(t *testing.T) {
	paths := []string{"/a", "/b", "/c"}
	for seed := range uint64(8) {
		run(t, nil, func(w *world) {
			for _, path := range paths {
				w.admin(&op.Create{Path: path})
			}
			var all sync.WaitGroup
			clients, seen := []*client{w.connect(), w.connect(), w.connect()}, make([][]step, 3)
			for i, c := range clients {
				random, sent := rand.New(rand.NewPCG(seed, uint64(i))), []step{}
				for range 400 {
					s := step{opcode: jute.OpExists, path: paths[random.IntN(len(paths))], watch: random.IntN(3) < i}
					if random.IntN(2) == 0 {
						s.opcode, s.watch = jute.OpSetData, false
						c.Send(s.opcode, set(s.path, nil))
					} else {
						c.Send(s.opcode, read(s.path, s.watch))
					}
					sent = append(sent, s)
				}
				all.Go(func() { c.Flush() })
				all.Go(func() { seen[i] = c.receiveAll(sent) })
			}
			all.Wait()
			log := slices.DeleteFunc(slices.Concat(seen...), func(s step) bool { return s.opcode != jute.OpSetData })
			slices.SortFunc(log, func(a, b step) int { return int(a.zxid) - int(b.zxid) })
			for i := range seen {
				if err := replay(log, seen[i]); err != nil {
					w.Errorf("seed %d, client %d: %v", seed, i, err)
				}
			}
		})
	}
}

func (c *client) receiveAll(sent []step) (seen []step) {
	for len(sent) > 0 {
		switch r, err := c.Receive(); {
		case err != nil || r.Code != jute.OK:
			c.w.Errorf("Receive() = %+v, %v; want the code OK", r, err)
			return seen
		case r.Xid == jute.XidNotification:
			seen = append(seen, step{path: describe(r)[len("changed "):], zxid: r.Zxid})
		default:
			sent[0].zxid, sent[0].version = r.Zxid, r.Body.Stat().Version
			seen, sent = append(seen, sent[0]), sent[1:]
		}
	}
	return seen
}

func replay(log, seen []step) error {
	versions, watched := map[string]int32{}, map[string]bool{}
	var got, want []step
	var last op.Zxid
	for i, s := range seen {
		if s.opcode == 0 {
			got = append(got, s)
			continue
		}
		if s.zxid < last || (s.zxid == last && s.opcode == jute.OpSetData) {
			return fmt.Errorf("frame %d is %+v, after zxid %d", i, s, last)
		}
		for last = s.zxid; len(log) > 0 && log[0].zxid <= s.zxid; log = log[1:] {
			versions[log[0].path]++
			if watched[log[0].path] {
				want, watched[log[0].path] = append(want, step{path: log[0].path, zxid: log[0].zxid}), false
			}
		}
		if s.version != versions[s.path] || !slices.Equal(got, want) {
			return fmt.Errorf("frame %d is %+v after %v; want version %d after %v", i, s, got, versions[s.path], want)
		}
		got, want = nil, nil
		watched[s.path] = watched[s.path] || s.watch
	}
	return nil
}

// delayNextResult applies the next write at once, but keeps its result until release.
func (w *world) delayNextResult() (release func()) {
	held := make(chan func(), 1)
	w.intercept.Store(new(func(r *op.Request, done func(*op.Result)) bool {
		w.intercept.Store(nil)
		res := w.Do(w.Context(), r)
		held <- func() { done(res) }
		return true
	}))
	return func() { (<-held)() }
}

// TestWritesPassReads: the writes behind a waiting read take effect. Its watches get changes that no later view shows, with the
// ACL that the parent had then.
func TestWritesPassReads(t *testing.T) {
	run(t, nil, func(w *world) {
		c, release := w.connect(), w.delayNextResult()
		c.Send(jute.OpCreate, newNode("/p", jute.Persistent))
		c.Send(jute.OpExists, read("/p/c", true))
		c.Send(jute.OpGetChildren, read("/p", true))
		c.Send(jute.OpCreate, newNode("/p/c", jute.Persistent))
		c.Send(jute.OpDelete, jute.AppendInt(text("/p/c"), -1))
		c.Send(jute.OpExists, read("/p", true))
		c.Send(jute.OpDelete, jute.AppendInt(text("/p"), -1))
		c.Send(jute.OpExists, read("/p", false))
		c.Send(jute.OpCloseSession, nil)
		c.Flush()
		synctest.Wait()
		if w.alive(c) {
			w.Error("closeSession waits for the reads")
		}
		release()
		var got []string
		for range 12 {
			if r := c.next(); r.Xid == jute.XidNotification {
				got = append(got, describe(r))
			} else {
				got = append(got, fmt.Sprint(r.Xid, ":", int(r.Code)))
			}
		}
		want := []string{"1:0", "2:-101", "3:0", "created /p/c", "children /p", "4:0", "5:0", "6:0", "deleted /p", "7:0", "8:-101", "9:0"}
		if !slices.Equal(got, want) {
			w.Errorf("replies and notifications = %q, want %q", got, want)
		}
	})
}

// TestOvertakerInSnapshot: if the member doesn't apply the write behind a read itself, the read has no view, and gets no response.
func TestOvertakerInSnapshot(t *testing.T) {
	for _, watch := range []bool{false, true} {
		run(t, nil, func(w *world) {
			c := w.connect()
			var first func()
			w.intercept.Store(new(func(r *op.Request, done func(*op.Result)) bool {
				if res := w.Do(w.Context(), r); first == nil {
					first = func() { done(res) }
				} else {
					first()
				}
				return true
			}))
			c.Send(jute.OpCreate, newNode("/a", jute.Persistent))
			c.Send(jute.OpExists, read("/b", watch))
			c.Send(jute.OpCreate, newNode("/b", jute.Persistent))
			c.Flush()
			c.next()
			c.expectClosed()
		})
	}
}

// TestRefusedOvertaker: the state before a write that is refused as out_of_order lacks the earlier write. No read may use it.
func TestRefusedOvertaker(t *testing.T) {
	run(t, nil, func(w *world) {
		c, release := w.connect(), w.holdNextWrite()
		c.Send(jute.OpCreate, newNode("/a", jute.Persistent))
		c.Send(jute.OpExists, read("/a", true))
		c.Send(jute.OpSetData, set("/a", nil))
		c.Flush()
		release()
		c.next()
		if r := c.next(); r.Code != jute.OK || r.Body.Stat().Version != 0 || describe(c.next()) != "changed /a" {
			w.Errorf("reply to the read = %+v, want OK with version 0, followed by the notification \"changed /a\"", r)
		}
		c.next()
	})
}

// TestAllReadsAreQueued: no kind of read holds up a write, and each keeps its place and its view.
func TestAllReadsAreQueued(t *testing.T) {
	run(t, nil, func(w *world) {
		c, release := w.connect(), w.delayNextResult()
		sent := []int32{
			c.Send(jute.OpCreate, newNode("/a", jute.Ephemeral)),
			c.Send(jute.OpGetEphemerals, text("/")),
			c.Send(jute.OpMultiRead, multi(jute.OpGetChildren, read("/", false))),
			c.Send(jute.OpPing, nil),
			c.Send(jute.OpSync, text("/")),
			c.Send(jute.OpAddWatch, jute.AppendInt(text("/"), 1)),
			jute.XidNotification,
			c.Send(jute.OpCreate, newNode("/b", jute.Ephemeral)),
			c.Send(jute.OpRemoveWatches, jute.AppendInt(text("/"), 3)),
			c.Send(jute.OpCreate, newNode("/c", jute.Ephemeral)),
			c.Send(jute.OpPing, nil),
		}
		c.Flush()
		synctest.Wait()
		if w.admin(&op.Exists{Path: "/c"}).Stat == nil {
			w.Error("the last write waits")
		}
		release()
		for i, xid := range sent {
			r := c.next()
			var names []string
			switch i {
			case 1:
				names = r.Body.Strings()
			case 2:
				nextInMulti(r.Body)
				names = r.Body.Strings()
			}
			want := map[int][]string{1: {"/a"}, 2: {"a", "zookeeper"}}[i]
			if r.Xid != xid || r.Code != jute.OK || !slices.Equal(names, want) {
				w.Errorf("frame %d is %+v with %q, want xid %d with %q", i, r, names, xid, want)
			}
		}
	})
}

// TestCloseWithQueuedReads: a stop whose connection has ended sets no watch, and goes away.
func TestCloseWithQueuedReads(t *testing.T) {
	run(t, nil, func(w *world) {
		c := w.connect()
		w.delayNextResult()
		c.Send(jute.OpCreate, newNode("/a", jute.Persistent))
		c.Send(jute.OpExists, read("/a", true))
		c.Send(jute.OpMultiRead, multi(jute.OpGetData, slices.Repeat([][]byte{read("/a", false)}, 1000)...))
		c.Send(jute.OpCreate, newNode("/b", jute.Persistent))
		c.Flush()
		synctest.Wait()
		w.resume(c.Session)
		time.Sleep(2 * time.Second)
		if n := w.server.watches.count(); n != 0 || !w.server.watches.stops.empty() {
			w.Errorf("%d watches are left, or a stop", n)
		}
	})
}
