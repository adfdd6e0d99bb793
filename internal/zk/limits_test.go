package zk

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unique"

	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

func (w *world) hasCondition(k *condition.Kind) bool {
	return slices.ContainsFunc(w.server.Conditions.Current(), func(c condition.Condition) bool { return c.Kind == k })
}

func TestWatchConditions(t *testing.T) {
	run(t, func(c *Config) { c.Limits.Subscriptions = 10 }, func(w *world) {
		c := w.connect()
		expect := func(when string, near, refused bool) {
			w.Helper()
			time.Sleep(1500 * time.Millisecond)
			if w.hasCondition(condition.WatchesNearlyFull) != near || w.hasCondition(condition.WatchesRefused) != refused {
				w.Errorf("%s: Conditions.Current() = %v; want WatchesNearlyFull raised: %t, WatchesRefused raised: %t",
					when, w.server.Conditions.Current(), near, refused)
			}
		}
		for i := range 10 {
			c.call(jute.NoNode, jute.OpExists, read(fmt.Sprint("/", i), true))
			if i == 6 || i == 7 {
				expect(fmt.Sprint(i+1, " watches"), i == 7, false)
			}
		}
		c.Send(jute.OpExists, read("/more", true))
		c.Flush()
		c.expectClosed()
		expect("after the refusal", false, true)
		time.Sleep(condition.WatchesRefused.Lasts)
		expect("later", false, false)
	})
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// TestMemoryOfWatches: five million watches of one client fit on a machine with 8 GiB, of which the kernel keeps a part.
func TestMemoryOfWatches(t *testing.T) {
	const memory, watches = 7700 << 20, 50_000
	run(t, nil, func(w *world) {
		c, before := w.connect(), liveHeap()
		for first := 0; first < watches; first += 1000 {
			var paths []string
			for i := range 1000 {
				paths = append(paths, fmt.Sprintf("/pinot/CONFIGS/PARTICIPANT/Server_pinot-server-%d_8098", first+i))
			}
			c.call(jute.OK, jute.OpSetWatches, jute.AppendStrings(jute.AppendStrings(jute.AppendStrings(make([]byte, 8), nil), paths), nil))
		}
		each, alone := (liveHeap()-before)/watches, int64(frontend.WatchesOf(memory)/2)
		if w.server.watches.count() != watches || alone < 5_000_000 || each > frontend.ZooKeeperWatchBytes {
			w.Errorf("%d watches take %d bytes each, and a client may have %d", w.server.watches.count(), each, alone)
		}
	})
}

// TestWatchesCountAsTheirMemory tries lengths of paths on both sides of those at which a watch counts once more.
func TestWatchesCountAsTheirMemory(t *testing.T) {
	const watches, batch = 4000, 200
	for _, length := range []int{20, 127, 255, 256, 1023} {
		run(t, nil, func(w *world) {
			c := w.connect()
			pool := w.server.pools.Memory
			before, idle := liveHeap(), pool.Usage().Used
			for first := 0; first < watches; first += batch {
				var paths []string
				for i := range batch {
					paths = append(paths, fmt.Sprintf("/%0*d", length-1, first+i))
				}
				c.call(jute.OK, jute.OpSetWatches, jute.AppendStrings(jute.AppendStrings(jute.AppendStrings(make([]byte, 8), nil), paths), nil))
			}
			taken, counted := liveHeap()-before, pool.Usage().Used-idle
			if taken > counted*5/4 {
				w.Errorf("watches with paths of %d bytes take %d bytes each, and count as %d", length, taken/watches, counted/watches)
			}
			c.Close()
			synctest.Wait()
			if left := pool.Usage().Used; left > idle {
				w.Errorf("%d bytes count after the connection has ended, and %d before its watches", left, idle)
			}
		})
	}
}

// TestWatchersOfOnePath: the connection that came first has a place of its own.
func TestWatchersOfOnePath(t *testing.T) {
	run(t, nil, func(w *world) {
		first, second := w.connect(), w.connect()
		first.call(jute.NoNode, jute.OpExists, read("/a", true))
		second.call(jute.NoNode, jute.OpExists, read("/a", true))
		first.call(jute.OK, jute.OpRemoveWatches, jute.AppendInt(text("/a"), 3))
		second.call(jute.OK, jute.OpAddWatch, jute.AppendInt(text("/a"), 0))
		w.admin(&op.Create{Path: "/a"})
		w.admin(&op.Delete{Path: "/a", If: op.Always})
		expectEvents(first)
		expectEvents(second, "created /a", "deleted /a")
	})
}

// TestBurstBehindOneAddress: the notifications of one large request are limited by the member's memory, not by the share for responses.
func TestBurstBehindOneAddress(t *testing.T) {
	const events = uncountedNotes + 5000
	burst := func(w *world) (watchers []*client) {
		for range 2 {
			c := w.connect()
			c.call(jute.OK, jute.OpAddWatch, jute.AppendInt(text("/"), 1))
			watchers = append(watchers, c)
		}
		w.connect().call(jute.OK, jute.OpMulti, multi(jute.OpSetData, slices.Repeat([][]byte{set("/", nil)}, events)...))
		return watchers
	}
	run(t, func(c *Config) { c.Limits.AnswerBytes = 50_000 }, func(w *world) {
		for _, c := range burst(w) {
			if got := len(c.events()); got != events {
				w.Errorf("%d of %d notifications have arrived", got, events)
			}
		}
	})
	run(t, nil, func(w *world) {
		w.server.pools.Notifications.Total = 100_000 // one client may have half
		burst(w)
		w.expectEnded(notesUnread, 1)
	})
}

func TestAncestorsOfRules(t *testing.T) {
	run(t, nil, func(w *world) {
		w.rule("/", op.Admin, "x509", "CN=ops")
		w.rule("/apps/search/solr", op.AllPerm, "ip", "10.0.0.1")
		w.rule("/other/app", op.AllPerm, "ip", "10.0.0.2")
		w.admin(&op.Create{Path: "/apps", Data: []byte("secret")})
		c := w.connect()
		for _, path := range []string{"/", "/apps", "/apps/search"} {
			if reply, _ := c.call(jute.OK, jute.OpExists, read(path, false)); reply.Body.Long() != 0 {
				w.Errorf("exists reveals the czxid of %s", path)
			}
			c.call(jute.NoAuth, jute.OpGetData, read(path, false))
			c.call(jute.NoAuth, jute.OpGetChildren, read(path, false))
		}
		for _, path := range []string{"/other", "/app", "/apps/x"} {
			c.call(jute.NoAuth, jute.OpExists, read(path, false))
			c.call(jute.NoAuth, jute.OpCreate, newNode(path, jute.Persistent))
		}
		c.call(jute.NodeExists, jute.OpCreate, newNode("/apps/search", jute.Persistent))
		c.call(jute.NoNode, jute.OpExists, read("/apps/search/solr", false))
		c.call(jute.NoNode, jute.OpCreate, newNode("/apps/search/solr/live", jute.Persistent))
		c.call(jute.OK, jute.OpCreate, newNode("/apps/search/solr", jute.Persistent))
		c.call(jute.OK, jute.OpCreate, newNode("/apps/search/solr/live", jute.Persistent))

		c.call(jute.NoNode, jute.OpGetData, read("/keeper/feature_flags", false))
		w.admin(&op.Create{Path: "/keeper/feature_flags", Parents: true})
		c.call(jute.NoNode, jute.OpGetData, read("/keeper/feature_flags", false))
	})
}

func TestChangeOfToken(t *testing.T) {
	run(t, nil, func(w *world) {
		second, foreign := "coord-"+strings.Repeat("b", 43), "coord-"+strings.Repeat("c", 43)
		w.addAccount(0)
		w.admin(&op.SetAccount{Name: "other"})
		w.admin(&op.AddToken{Account: "shop", Token: op.Token{Name: "second", Hash: sha256.Sum256([]byte(second))}})
		w.admin(&op.AddToken{Account: "other", Token: op.Token{Name: "first", Hash: sha256.Sum256([]byte(foreign))}})
		login := func(tokens ...string) *client {
			c := w.connect()
			for _, token := range tokens {
				c.call(jute.OK, jute.OpAuth, digest(token))
			}
			return c
		}
		clients := []*client{login(token, second), login(second, token)}
		w.admin(&op.RemoveToken{Account: "shop", Name: "first"})
		time.Sleep(time.Second)
		for _, c := range append(clients, login(second, token)) {
			if got := c.identities(); got != "user:shop ip:10.0.0.1 " {
				w.Errorf("identities after the first token was removed = %q, want \"user:shop ip:10.0.0.1 \"", got)
			}
		}
		login(second).call(jute.AuthFailed, jute.OpAuth, digest(foreign))
		w.admin(&op.RemoveToken{Account: "shop", Name: "second"})
		clients[0].expectClosed()
	})
}

// TestMistypedToken: the client goes on with its old token, and the operator can see that.
func TestMistypedToken(t *testing.T) {
	for _, mistyped := range []string{token[:len(token)-1] + "B", token[:len(token)-2] + "B"} {
		run(t, nil, func(w *world) {
			w.addAccount(0)
			c := w.connect()
			c.call(jute.OK, jute.OpAuth, digest(token))
			c.call(jute.OK, jute.OpAuth, digest("shop:"+mistyped))
			w.expectLogged(`has sent an invalid token.* identities="user:shop ip:10.0.0.1"`)
			if got, want := w.audit.String(), `"result":"unauthenticated"`; !strings.Contains(got, want) {
				w.Errorf("after a token of %d bytes, the audit log is %q; want %s in it", len(mistyped), got, want)
			}
		})
	}
}

func TestSetQuotaWarns(t *testing.T) {
	var log bytes.Buffer
	run(t, func(c *Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) }, func(w *world) {
		w.admin(&op.Create{Path: "/zookeeper/quota/app/zookeeper_limits", Parents: true})
		c := w.connect()
		c.call(jute.OK, jute.OpSetData, set("/zookeeper/quota/app/zookeeper_limits", []byte("count=2,bytes=-1")))
		c.call(jute.OK, jute.OpSetData, set("/zookeeper/quota/app/zookeeper_limits", []byte("count=-1,bytes=9;countHardLimit=5")))
	})
	if want := "coord quotas set '/app' --soft-count 0 --soft-bytes 9 --hard-count 5 --hard-bytes 0B"; !strings.Contains(log.String(), want) {
		t.Errorf("the log after setData on a quota node = %q, want it to contain %q", &log, want)
	}
}

// A client chooses the path, and in fish a backslash inside quotes could end them.
func TestSetQuotaQuotesPath(t *testing.T) {
	const node = `/zookeeper/quota/a\'b/zookeeper_limits`
	var log bytes.Buffer
	run(t, func(c *Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) }, func(w *world) {
		w.admin(&op.Create{Path: node, Parents: true})
		w.connect().call(jute.OK, jute.OpSetData, set(node, []byte("count=2,bytes=-1")))
	})

	want := strings.ReplaceAll(`coord quotas set '/a'\\''\''b' `, `\`, `\\`) // the log doubles backslashes
	if !strings.Contains(log.String(), want) {
		t.Errorf("the log is %s, want it to contain %s", &log, want)
	}
}

// TestMultiThatFitsTheFrame: whatever its operations, no other limit refuses it. data_bytes raises them all.
func TestMultiThatFitsTheFrame(t *testing.T) {
	testenv.Long(t)
	run(t, nil, func(w *world) {
		c := w.connect()
		long := "/" + strings.Repeat("a", 9000)
		c.call(jute.OK, jute.OpCreate, newNode(long, jute.Persistent))
		for _, frame := range []int{jute.DefaultMaxFrame, 3 << 20} {
			for _, part := range []struct {
				opcode jute.Opcode
				body   []byte
			}{
				{jute.OpCheck, jute.AppendInt(text("/"), -1)}, // the smallest operation
				{jute.OpSetData, set("/", nil)},               // the smallest one with an event
				{jute.OpSetData, set(long, nil)},
				{jute.OpSetData, set("/", make([]byte, frame-100))},
			} {
				const header = 9
				n := (frame - 2*header) / (header + len(part.body))
				reply, _ := c.call(jute.OK, jute.OpMulti, multi(part.opcode, slices.Repeat([][]byte{part.body}, n)...))
				if first := jute.Opcode(reply.Body.Int()); first != part.opcode {
					w.Errorf("%d times %s fail in a frame of %d bytes", n, part.opcode, frame)
				}
			}
			w.admin(&op.SetLimits{Limits: op.Limits{DataBytes: 3 << 20}})
		}
	})
}

func TestReservedResponsesRaiseNoWarning(t *testing.T) {
	f := &frontend.Frontend{Answers: &frontend.Pool{Total: 1 << 20}, Rooms: &frontend.Pool{Total: 8 << 20}}
	shop := unique.Make("user:shop")
	var rooms []*frontend.Room
	for i := range 4 {
		rooms = append(rooms, f.Reserve(shop, 1<<18))
		f.Overdraw(shop, rooms[i], 1<<18)
	}
	if err, used := nearlyFull(f.Answers), f.Answers.Usage().Used; err != nil || used != 1<<20 {
		t.Errorf("nearlyFull() = %v with %d bytes in use, want nil with all four responses", err, used)
	}

	for _, r := range rooms {
		r.Release()
	}
	if u := f.Answers.Usage(); u.Used != 0 || u.Largest != 0 {
		t.Errorf("Usage() = %+v after the releases, want nothing in use", u)
	}
}
