package coord

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// crowded is a service whose clients connect to the member "fake" first.
type crowded struct {
	*service
	t      *testing.T
	c      *Client
	events atomic.Int64 // that the watches have got
}

// runCrowded runs a test. room is the number of watches that the first member admits.
func runCrowded(t *testing.T, room int, others map[string]*fakeMember, test func(x *crowded)) {
	synctest.Test(t, func(t *testing.T) {
		x := &crowded{service: newService(1), t: t}
		x.cluster = 1
		x.members = map[string]*fakeMember{"fake:7070": {room: room}}
		x.c = x.client()
		defer x.c.Close()

		for host, m := range others {
			e := must(endpoint.Parse(host, false))(t)
			x.members[e.Authority()] = m
			x.c.cfg.finder.learned = append(x.c.cfg.finder.learned, e)
		}
		test(x)
	})
}

// watch starts n watches, none of which may fail.
func (x *crowded) watch(at tree, n int) {
	for range n {
		go func() {
			for _, err := range at.Watch(x.t.Context(), "/", Recursive(), Since(100)) {
				if err == nil {
					x.events.Add(1)
				} else if at.e.life.Err() == nil {
					x.t.Errorf("a watch has ended with %v", err)
				}
			}
		}()
	}
	synctest.Wait()
}

// expect checks how many watches get an event now, and how many connections the client has used.
func (x *crowded) expect(watches int64, connections int) {
	x.t.Helper()
	x.events.Store(0)
	x.set(func() { x.apply(&op.Create{Path: "/event"}) })
	synctest.Wait()

	if got := x.events.Load(); got != watches {
		x.t.Errorf("%d watches have got the event, want %d", got, watches)
	}
	if got := int(x.c.cfg.counters.connections.Load()); got != connections {
		x.t.Errorf("the client has used %d connections, want %d", got, connections)
	}
}

func TestRefusedWatchesMove(t *testing.T) {
	for room := range 3 {
		runCrowded(t, room, map[string]*fakeMember{"small": {room: 2}, "large": {room: 3}}, func(x *crowded) {
			x.watch(x.c.tree, 3)
			time.Sleep(5 * time.Second)
			x.expect(3, 2)
			if state := x.c.State(); state.Phase != Connected {
				x.t.Errorf("after the move, the state is %+v, want Connected", state)
			}
		})
	}
}

func TestRefusedCachesAndRecipesMove(t *testing.T) {
	for what, wait := range map[string]func(context.Context, *Client) error{
		"cache": func(ctx context.Context, c *Client) error {
			cache, err := c.Cache(ctx, "/a", nil)
			if err == nil {
				cache.Close()
			}
			return err
		},
		"recipe": func(ctx context.Context, c *Client) error {
			events, err := c.Conn().Watch(ctx, watch.Filter{Path: "/"}, 100)
			if err == nil {
				_, _, err = events.Next(ctx)
			}
			return err
		},
		"await": func(ctx context.Context, c *Client) error {
			_, err := conn{c.tree}.Await(ctx, watch.Filter{Path: "/"}, 100, &op.Exists{Path: "/a"})
			return err
		},
		"mirror": func(ctx context.Context, c *Client) error {
			_, err := conn{c.tree}.Copy(watch.Filter{Path: "/"}, true).Next(ctx)
			return err
		},
	} {
		runCrowded(t, 0, map[string]*fakeMember{"other": {room: 1}}, func(x *crowded) {
			x.set(func() { x.apply(&op.Create{Path: "/a"}) })
			ctx, cancel := context.WithTimeout(x.t.Context(), 5*time.Second)
			defer cancel()
			if err := wait(ctx, x.c); err != nil {
				x.t.Errorf("%s: got %v, want it served by the other member", what, err)
			}
		})
	}
}

// TestClientStaysWithoutBetterMember: the admitted watches keep running, and the search is rare.
func TestClientStaysWithoutBetterMember(t *testing.T) {
	for what, others := range map[string]map[string]*fakeMember{
		"one endpoint":    nil,
		"all are full":    {"a": {}, "b": {room: 2}},
		"another cluster": {"a": {room: 3, cluster: 1}},
		"a short history": {"a": {room: 3, oldest: 101}},
	} {
		t.Run(what, func(t *testing.T) {
			runCrowded(t, 2, others, func(x *crowded) {
				x.watch(x.c.tree, 3)
				time.Sleep(10 * time.Minute)
				x.expect(2, 1)
				x.set(func() {
					if most := 1 + 20*len(others); x.hellos > most {
						x.t.Errorf("%d handshakes in 10 minutes, want at most %d", x.hellos, most)
					}
				})
			})
		})
	}
}

func TestRoomAppearsLater(t *testing.T) {
	other := &fakeMember{}
	runCrowded(t, 1, map[string]*fakeMember{"other": other}, func(x *crowded) {
		x.watch(x.c.tree, 2)
		time.Sleep(10 * time.Minute)
		x.set(func() { other.room = 2 })
		time.Sleep(maxSearchPause + 5*time.Second)
		x.expect(2, 2)
	})
}

// TestMoveKeepsWrites: writes overlap all the time, and some take longer than a move waits.
func TestMoveKeepsWrites(t *testing.T) {
	for _, session := range []bool{false, true} {
		runCrowded(t, 0, map[string]*fakeMember{"other": {room: 1}}, func(x *crowded) {
			at := x.c.tree
			if session {
				at = must(x.c.Session(x.t.Context()))(x.t).tree
			}
			x.set(func() { x.writeTime = 3 * leaveTime / 2 })
			time.AfterFunc(2*time.Second, func() { x.set(func() { x.writeTime = time.Second }) })
			x.watch(at, 1)

			var want []string
			var writes sync.WaitGroup
			for i := range 100 {
				want = append(want, name(0, i))
				writes.Go(func() {
					if _, err := at.Create(x.t.Context(), name(0, i), nil); err != nil {
						x.t.Errorf("session=%t: Create(%s) = %v, want success", session, name(0, i), err)
					}
				})
				time.Sleep(200 * time.Millisecond)
			}
			writes.Wait()

			if got := x.paths(); !slices.Equal(got, want) {
				x.t.Errorf("session=%t: the writes were applied as %q, want each once and in order", session, got)
			}
			x.set(func() {
				if n := x.watchesAt("other:7070"); n != 1 {
					x.t.Errorf("session=%t: the other member has %d watches, want 1", session, n)
				}
			})
		})
	}
}

// TestPollingSessionStays: its recipes work without watches, so a move isn't worth a suspension.
func TestPollingSessionStays(t *testing.T) {
	runCrowded(t, 0, map[string]*fakeMember{"other": {room: 1}}, func(x *crowded) {
		ses := must(x.c.Session(x.t.Context()))(x.t)
		for range 20 {
			must(conn{ses.tree}.Await(x.t.Context(), watch.Filter{Path: "/"}, 100, &op.Exists{Path: "/a"}))(x.t)
		}
		x.expect(0, 1)
	})
}

// TestRefusedWatchBehindBalancer: one address may lead to another member at each connection.
func TestRefusedWatchBehindBalancer(t *testing.T) {
	runCrowded(t, 0, nil, func(x *crowded) {
		var dials atomic.Int64
		x.c.cfg.dial = func(ctx context.Context, to target, alive func(int)) (transport, error) {
			if dials.Add(1)%3 != 1 {
				to.addr = "idle"
			}
			return x.dial(ctx, to, alive)
		}
		x.watch(x.c.tree, 1)
		time.Sleep(5 * time.Second)
		x.expect(1, 2)
	})
}

// TestRefusedWatchNeedsItsHistory: at a member without that, the watch would end for good.
func TestRefusedWatchNeedsItsHistory(t *testing.T) {
	runCrowded(t, 0, map[string]*fakeMember{"short": {room: 1, oldest: 101}}, func(x *crowded) {
		x.set(func() { x.apply(&op.Create{Path: "/earlier"}) })
		x.watch(x.c.tree, 1)
		time.Sleep(time.Minute)

		x.set(func() { x.members["fake:7070"].room = 1 })
		time.Sleep(time.Minute)
		x.expect(1, 1)
	})
}

// TestMoveKeepsRunningWatches: another client wants the same room while this one moves.
func TestMoveKeepsRunningWatches(t *testing.T) {
	runCrowded(t, 2, map[string]*fakeMember{"other": {room: 3}}, func(x *crowded) {
		dials := 0
		x.c.cfg.dial = func(ctx context.Context, to target, alive func(int)) (transport, error) {
			if to.addr != "other:7070" {
				return x.dial(ctx, to, alive)
			}

			time.Sleep(300 * time.Millisecond)
			x.set(func() {
				dials++
				if dials != 2 { // the first is the trial
					return
				}
				if held := x.watchesAt(to.addr); held != 3 {
					x.t.Errorf("while the client connects, its trial has room for %d watches, want 3", held)
				}
				x.members[to.addr].room = 2
			})
			return x.dial(ctx, to, alive)
		}

		x.watch(x.c.tree, 2)
		go func() {
			for range x.c.Watch(x.t.Context(), "/quiet") {
			}
		}()
		time.Sleep(5 * time.Second)
		x.expect(2, 2)
	})
}
