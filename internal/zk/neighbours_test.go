package zk

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// TestSlowClientsWaitFirst: clients with long pipelines and slow links leave their neighbour room in each of the address's shares.
func TestSlowClientsWaitFirst(t *testing.T) {
	small := func(c *Config) {
		c.Limits.BodyBytes, c.Limits.AnswerBytes = 4<<20, 4<<20
		c.Limits.PipelinedRequests = 20
	}
	run(t, small, func(w *world) {
		data := make([]byte, 200_000)
		w.admin(&op.Create{Path: "/big", Data: data})
		// The reads wait behind the sync, and so count as pipelined.
		reload := append(frame(jute.OpSync, text("/")), bytes.Repeat(frame(jute.OpGetData, read("/big", false)), 20_000)...)
		for range 30 {
			slow := w.resume(zkclient.Session{Timeout: time.Minute})
			go slow.Write(reload)
			go func() {
				for err := error(nil); err == nil; time.Sleep(time.Second) {
					_, err = io.CopyN(io.Discard, slow.Conn.Conn, writePiece)
				}
			}()
		}
		defer func() {
			for _, c := range w.server.connected() {
				c.close(stopping)
			}
			time.Sleep(2 * time.Second) // the readers notice that
		}()
		time.Sleep(5 * time.Second)

		neighbour, start := w.connect(), time.Now() // virtual
		neighbour.call(jute.OK, jute.OpSetData, set("/", data))
		neighbour.call(jute.OK, jute.OpGetData, read("/", false))
		if took := time.Since(start); took > time.Second/10 {
			w.Errorf("the neighbour's write and read took %v, want no wait", took)
		}
		for _, p := range w.server.pools.Pools() {
			u := p.Usage()
			want := p == w.server.pools.Bodies || p == w.server.pools.Pipelined
			if (u.Waits > 0) != want || u.Used >= u.Share {
				w.Errorf("the pool %s has counted %d waits, and %d of a share of %d are used; want waits: %t, and room", p.Name, u.Waits, u.Used, u.Share, want)
			}
		}
	})
}

// TestLongPipelinesWaitFirst: responses that are copied count in a share. Clients that have asked for many of them leave room for their
// neighbour's only one, although none of them has held anything before.
func TestLongPipelinesWaitFirst(t *testing.T) {
	run(t, func(c *Config) { c.Limits.AnswerBytes, c.Limits.ConnRequests = 4<<20, 1 }, func(w *world) {
		w.admin(&op.Create{Path: "/value", Data: make([]byte, 20_000)})
		reads := multi(jute.OpGetData, slices.Repeat([][]byte{read("/value", false)}, 10)...)
		defer w.hangUpAll()
		for range 30 {
			deaf := w.resume(zkclient.Session{Timeout: time.Minute})
			release := w.delayNextResult() // so that the whole pipeline arrives before its first response
			go deaf.Write(append(frame(jute.OpSetData, set("/", nil)), bytes.Repeat(frame(jute.OpMultiRead, reads), 200)...))
			synctest.Wait()
			release()
			deaf.next()
			synctest.Wait()
		}
		if w.server.pools.Answers.Usage().Waits == 0 {
			w.Fatal("no client waits for the memory of a response")
		}
		w.expectNoWait(jute.OpMultiRead, reads)
	})
}

// watchAll returns a client with a recursive watch.
func (w *world) watchAll(path string) *client {
	c := w.resume(zkclient.Session{Timeout: time.Minute})
	c.call(jute.OK, jute.OpAddWatch, jute.AppendInt(text(path), 1))
	return c
}

// change sets a node n times, in one request.
func (c *client) change(path string, n int) {
	c.call(jute.OK, jute.OpMulti, multi(jute.OpSetData, slices.Repeat([][]byte{set(path, nil)}, n)...))
}

// TestLongBacklogOfNotifications: a client may be behind as far as the memory allows. When that is used up, the one that is furthest
// behind goes, not its neighbour.
func TestLongBacklogOfNotifications(t *testing.T) {
	testenv.Long(t)
	run(t, nil, func(w *world) {
		const each = 16 // fit into a request
		writer := w.connect()
		// fill puts a path's watchers behind by about this many MiB.
		fill := func(path string, mib int) {
			for range mib {
				writer.change(path, each)
			}
		}
		a, b := "/"+strings.Repeat("a", 65_000), "/"+strings.Repeat("b", 65_000)
		w.admin(&op.Create{Path: a})
		w.admin(&op.Create{Path: b})
		w.server.pools.Notifications.Total = 20 << 20
		deaf, reader := w.watchAll(a), w.watchAll(b)
		fill(a, 18)
		fill(b, 14)
		if got := len(reader.events()); got != 14*each {
			w.Errorf("the neighbour got %d notifications, want %d", got, 14*each)
		}
		w.expectEnded(notesUnread, 1)
		if _, _, err := deaf.Call(jute.OpPing, nil); err == nil {
			w.Error("the client that is furthest behind is still connected")
		}
	})
}

// TestBacklogOfOthers stops the fan-out in a long backlog. Clients still get their responses and their own notifications, in order, and
// get none twice when it goes on.
func TestBacklogOfOthers(t *testing.T) {
	run(t, nil, func(w *world) {
		const events = 100
		for _, path := range []string{"/busy", "/own"} {
			w.admin(&op.Create{Path: path})
		}
		var crowd []*client
		for range 2 * fanOutBatch / events {
			crowd = append(crowd, w.watchAll("/busy"))
		}
		crowd[0].call(jute.OK, jute.OpGetData, read("/busy", true))
		single, late := w.connect(), w.connect()
		single.call(jute.OK, jute.OpGetData, read("/own", true))
		watches := &w.server.watches
		watches.mu.Lock()
		watches.draining = true
		watches.mu.Unlock()
		w.connect().change("/busy", events)

		single.call(jute.OK, jute.OpExists, read("/own", false))
		late.call(jute.OK, jute.OpGetData, read("/busy", true))
		w.admin(&op.Set{Path: "/own", If: op.Always})
		if got := describe(single.next()); got != "changed /own" {
			w.Errorf("a client that only listens got %q, want its notification", got)
		}
		expect := func(c *client, want int) {
			w.Helper()
			if got := c.events(); len(got) != want {
				w.Errorf("a watcher got %d notifications, want %d", len(got), want)
			}
		}
		expect(crowd[0], events)
		watches.mu.Lock()
		pending := len(watches.pending)
		watches.mu.Unlock()
		if pending < events {
			w.Errorf("the backlog has %d firings, want at least %d: a client has waited for those of others", pending, events)
		}

		watches.drain()
		expect(single, 0)
		expect(late, 0)
		expect(crowd[0], 0)
		for _, c := range crowd[1:] {
			expect(c, events)
		}
	})
}

// TestLargeWorkWaitsApart: while connections with many watches are in line, one with few goes on.
func TestLargeWorkWaitsApart(t *testing.T) {
	run(t, nil, func(w *world) {
		const watches = 10 * smallWork
		many, single := w.connect(), w.connect()
		for i := range watches {
			many.call(jute.NoNode, jute.OpExists, read(fmt.Sprint("/", i), true))
		}
		w.server.watches.bulk.Lock()
		many.Close()
		for w.server.watches.count() > watches-smallWork {
			single.call(jute.OK, jute.OpPing, nil)
		}
		single.call(jute.OK, jute.OpExists, read("/", true))
		left := w.server.watches.count()
		w.server.watches.bulk.Unlock()
		synctest.Wait()
		if end := w.server.watches.count(); left != watches-smallWork+1 || end != 1 {
			w.Errorf("%d watches were left while the removal waited, and %d at its end; want %d and 1", left, end, watches-smallWork+1)
		}
	})
}
