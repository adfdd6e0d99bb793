package coord_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/watch"
)

// fourMbit puts a link of 4 Mbit/s before a connection. Its buffers are those of Linux: up to 4 MiB
// at the client, and 128 KiB at a member.
func fourMbit(far net.Conn) net.Conn {
	const part, rate = 32 << 10, 500_000
	mine, near := net.Pipe()

	carry := func(from, to net.Conn, buffer int) {
		parts := make(chan []byte, buffer/part)
		gone := make(chan struct{})
		go func() {
			for p := range parts {
				select {
				case <-time.After(time.Duration(len(p)) * time.Second / rate):
					to.Write(p)
				case <-gone:
				}
			}
		}()

		defer to.Close()
		defer close(parts)
		defer close(gone)
		for buf := make([]byte, part); ; {
			n, err := from.Read(buf)
			if err != nil {
				return
			}
			parts <- bytes.Clone(buf[:n])
		}
	}
	go carry(near, far, 4<<20)
	go carry(far, near, 128<<10)
	return mine
}

// slowBubble runs a test with n values of that size below /bulk.
func slowBubble(t *testing.T, n, size int, test func(*testing.T, *coordtest.Cluster)) {
	bubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		t.Cleanup(func() { time.Sleep(10 * time.Second) }) // the links empty their buffers
		c := cluster.Client(t)
		inParallel(t, n, func(path string) error {
			return errOf(c.Create(t.Context(), path, make([]byte, size), coord.Parents()))
		})
		test(t, cluster)
	})
}

// inParallel calls f for n paths below /bulk at once.
func inParallel(t *testing.T, n int, f func(path string) error) {
	t.Helper()
	errs := make([]error, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { errs[i] = f(fmt.Sprint("/bulk/", i)) })
	}
	all.Wait()

	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if len(errs) > 0 {
		t.Errorf("%d of %d calls have failed, the first with: %v", len(errs), n, errs[0])
	}
}

// A session moves 15 MB over a slow link, which takes twice its timeout, and keeps its connection.
func TestBulkKeepsSession(t *testing.T) {
	testenv.Long(t)
	type transfer func(s *coord.Session, path string) error
	read := func(level coord.ReadOption) transfer {
		return func(s *coord.Session, path string) error { return errOf(s.Get(s.Context(), path, level)) }
	}

	for name, c := range map[string]struct {
		nodes, size, calls int
		do                 transfer
	}{
		"reads":          {15, 1e6, 15, read(coord.Linearizable())},
		"eventual reads": {150, 1e5, 150, read(coord.Eventual())},
		"more reads than the member admits": {1, 15e3, 1500, func(s *coord.Session, _ string) error {
			return errOf(s.Get(s.Context(), "/bulk/0"))
		}},
		"reads in keyed transactions": {1, 6e4, 250, func(s *coord.Session, path string) error {
			return errOf(s.Txn().Get("/bulk/0").IdempotencyKey(path).Commit(s.Context()))
		}},
		"listings": {3, 1e6, 5, func(s *coord.Session, _ string) error {
			for _, err := range s.Children(s.Context(), "/bulk") {
				if err != nil {
					return err
				}
			}
			return nil
		}},
		"reads under locks": {1, 1e5, 30, func(s *coord.Session, path string) error {
			var errs []error
			for range 5 {
				errs = append(errs, lock.New(s, path+"-lock").Do(s.Context(), func(ctx context.Context, _ coord.Token) error {
					return errOf(s.Get(ctx, "/bulk/0"))
				}))
			}
			return errors.Join(errs...)
		}},
		"one cache": {15, 1e6, 1, func(s *coord.Session, _ string) error {
			return errOf(s.Cache(s.Context(), "/bulk", nil))
		}},
		"many caches": {50, 3e5, 50, func(s *coord.Session, path string) error {
			return errOf(s.Cache(s.Context(), path, nil))
		}},
		"watch": {150, 1e5, 1, func(s *coord.Session, _ string) error {
			events := 0
			for _, err := range s.Watch(s.Context(), "/bulk", coord.Recursive(), coord.Since(1)) {
				events++
				if err != nil || events == 149 {
					return err
				}
			}
			return io.EOF
		}},
		"writes": {15, 0, 15, func(s *coord.Session, path string) error {
			return errOf(s.Set(s.Context(), path, make([]byte, 1e6)))
		}},
		"keyed writes": {150, 0, 150, func(s *coord.Session, path string) error {
			return errOf(s.Set(s.Context(), path, make([]byte, 1e5), coord.IdempotencyKey(path)))
		}},
		"largest transactions": {4, 0, 4, func(s *coord.Session, path string) error {
			data := make([]byte, 1e6)
			return errOf(s.Txn().Set(path, data).Set(path, data).Set(path, data).Set(path, data).Commit(s.Context()))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			slowBubble(t, c.nodes, c.size, func(t *testing.T, cluster *coordtest.Cluster) {
				l := linkTo(t, cluster, 0, fourMbit)
				ttl := 15 * time.Second
				if strings.HasSuffix(name, "writes") {
					ttl = 8 * time.Second // less than the client's kernel buffer takes
				}

				s := ok(l.Session(t.Context(), coord.TTL(ttl)))(t)
				inParallel(t, c.calls, func(path string) error { return c.do(s, path) })

				if n := l.lost.n.Load(); n != 0 {
					t.Errorf("%d connections were lost, want none", n)
				}
			})
		})
	}
}

// Without a session, a transfer can outlast the timeouts of a connection.
func TestBulkKeepsConnection(t *testing.T) {
	testenv.Long(t)
	slowBubble(t, 1, 1e6, func(t *testing.T, cluster *coordtest.Cluster) {
		l := linkTo(t, cluster, 0, fourMbit)
		inParallel(t, 35, func(string) error { return errOf(l.Get(t.Context(), "/bulk/0")) })
		inParallel(t, 15, func(string) error { return errOf(l.Set(t.Context(), "/bulk/0", make([]byte, 1e6))) })

		if n := l.lost.n.Load(); n != 0 {
			t.Errorf("%d connections were lost, want none", n)
		}
	})
}

// If confirmations overtook the news of a loss, a former holder would work until its download ends.
func TestLossOvertakesBulk(t *testing.T) {
	slowBubble(t, 1, 1e5, func(t *testing.T, cluster *coordtest.Cluster) {
		s := ok(linkTo(t, cluster, 0, fourMbit).Session(t.Context()))(t)
		held := ok(lock.New(s, "x").Lock(t.Context()))(t).Context()
		term := ok(election.New(s, "x").Campaign(t.Context()))(t).Context()
		operator := cluster.Client(t)
		go election.New(ok(operator.Session(t.Context()))(t), "x", election.Candidate("next")).Campaign(t.Context())

		for range 2000 { // more than the member admits, so that some wait in the client
			go s.Get(t.Context(), "/bulk/0")
		}
		time.Sleep(2 * time.Second)

		promised := time.After(time.Until(s.ValidUntil()))
		ok(operator.Do(t.Context(), &coord.Request{Method: "DELETE", Path: "/v1/locks/x", Query: url.Values{"force": {""}}}))(t)
		go election.Transfer(t.Context(), operator, "x", "next", "operator")
		for name, work := range map[string]context.Context{"lock": held, "term": term} {
			select {
			case <-work.Done():
			case <-promised:
				t.Fatalf("the %s has outlasted the last confirmation from before its loss", name)
			}
		}
		if err := context.Cause(s.Context()); err != nil {
			t.Errorf("the session has ended: %v", err)
		}
	})
}

// A leader notices a transfer in time, although each message waits for a page of 2 MB.
func TestTermsDontOverlapInBulk(t *testing.T) {
	slowBubble(t, 2, 1e6, func(t *testing.T, cluster *coordtest.Cluster) {
		s := ok(linkTo(t, cluster, 0, fourMbit).Session(t.Context()))(t)
		term := ok(election.New(s, "x").Campaign(t.Context()))(t)
		for range 10 {
			go s.Children(t.Context(), "/bulk")(func(*coord.Node, error) bool { return false })
		}

		next := ok(cluster.Client(t).Session(t.Context()))(t)
		time.AfterFunc(4*time.Second, func() { election.Transfer(t.Context(), next, "x", "next", "operator") })
		ok(election.New(next, "x", election.Candidate("next")).Campaign(t.Context()))(t)
		if term.Context().Err() == nil {
			t.Error("the successor leads, and the context of the old term hasn't ended")
		}
	})
}

func dialSlowly(t *testing.T, cluster *coordtest.Cluster, subprotocol string) *websocket.Conn {
	d := websocket.Dialer{
		Subprotocols: []string{subprotocol},
		NetDialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			return fourMbit(ok(cluster.Dialer()(ctx, network, addr))(t)), nil
		},
	}
	ws, _, err := d.Dial("ws://"+strings.TrimPrefix(cluster.Endpoints()[0], "http://")+"/v1/ws", nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ws.Close() })
	return ws
}

func TestBulkKeepsOrderOfJSON(t *testing.T) {
	testenv.Long(t)
	const last = 100
	slowBubble(t, 1, 3e4, func(t *testing.T, cluster *coordtest.Cluster) {
		ws := dialSlowly(t, cluster, "coord.v1.json")
		go func() {
			ws.WriteJSON(map[string]any{"id": 1, "op": "hello"})
			for id := 2; id < last; id++ {
				ws.WriteJSON(map[string]any{"id": id, "op": "get", "path": "/bulk/0"})
			}
			time.Sleep(time.Second)
			ws.WriteJSON(map[string]any{"id": last, "op": "delete", "path": "/bulk/0"})
		}()

		for n := 1; n <= last; n++ {
			var got struct {
				ID    int
				Error any
			}
			if err := ws.ReadJSON(&got); err != nil || got.Error != nil || (got.ID == last) != (n == last) {
				t.Fatalf("response %d is %+v with the error %v, want all values and then the deletion", n, got, err)
			}
		}
	})
}

// A keep-alive is confirmed while large responses wait.
func TestPongOvertakesBulk(t *testing.T) {
	slowBubble(t, 1, 1e5, func(t *testing.T, cluster *coordtest.Cluster) {
		ws := dialSlowly(t, cluster, "coord.v1.bin")
		b := frame.Append(nil, &frame.Hello{ID: 1})
		for i := range uint64(50) {
			b = frame.Append(b, &frame.Read{ID: 3 + i, Op: &op.Get{Path: "/bulk/0"}})
		}
		ws.WriteMessage(websocket.BinaryMessage, b)
		time.AfterFunc(time.Second, func() { ws.WriteMessage(websocket.BinaryMessage, frame.Append(nil, &frame.Ping{ID: 2})) })

		for range 20 {
			_, message, err := ws.ReadMessage()
			if err != nil {
				t.Fatal(err)
			}
			if frame.Kind(message[0]) == frame.KindPong {
				return
			}
		}
		t.Error("the pong behind 50 reads isn't among the first 20 messages")
	})
}

// A holder may lose its node before its watch has begun. No download comes between the start of the
// watch and that news, because pongs would let the holder go on working meanwhile.
func TestEarlyLossFollowsStartOfWatch(t *testing.T) {
	slowBubble(t, 1, 1e5, func(t *testing.T, cluster *coordtest.Cluster) {
		c := cluster.Client(t)
		granted := ok(c.Create(t.Context(), "/grant", nil))(t).Stat.Czxid
		if err := c.Delete(t.Context(), "/grant"); err != nil {
			t.Fatal(err)
		}

		ws := dialSlowly(t, cluster, "coord.v1.bin")
		b := frame.Append(nil, &frame.Hello{ID: 1})
		for i := range uint64(50) {
			b = frame.Append(b, &frame.Read{ID: 3 + i, Op: &op.Get{Path: "/bulk/0"}})
		}
		ws.WriteMessage(websocket.BinaryMessage, b)
		holder := &frame.Watch{ID: 2, Path: "/grant", Types: watch.TypesOf(op.Deleted), Start: frame.FromSince, Since: granted}
		time.AfterFunc(time.Second, func() { ws.WriteMessage(websocket.BinaryMessage, frame.Append(nil, holder)) })

		for began := false; ; {
			_, message, err := ws.ReadMessage()
			if err != nil {
				t.Fatal(err)
			}
			frames := frame.FromServer(message)
			for f, err := frames.Next(); err != io.EOF; f, err = frames.Next() {
				if err != nil {
					t.Fatal(err)
				}
				if began {
					if f.Kind() != frame.KindEvents {
						t.Errorf("a %v follows the start of the watch, want its event", f.Kind())
					}
					return
				}
				began = f.Kind() == frame.KindWatching
			}
		}
	})
}

// Transactions that succeed alone also succeed together.
func TestParallelTransactionsFit(t *testing.T) {
	slowBubble(t, 1, 6e4, func(t *testing.T, cluster *coordtest.Cluster) {
		s := ok(linkTo(t, cluster, 0, fourMbit).Session(t.Context()))(t)
		inParallel(t, 32, func(string) error { return errOf(s.Txn().Get("/bulk/0").Commit(t.Context())) })

		inParallel(t, 32, func(path string) error {
			txn := s.Txn()
			for i := range 100 {
				txn.Create(fmt.Sprintf("%s/%0100d", path, i), nil, coord.Parents())
			}
			return errOf(txn.Commit(t.Context()))
		})
	})
}

// A holder notices a break in time, although three round trips take longer than its timeout.
func TestBreakEndsWorkWithinTimeout(t *testing.T) {
	const ttl = 5 * time.Second
	for after := 100 * time.Millisecond; after < 3*time.Second; after += 400 * time.Millisecond {
		slowBubble(t, 1, 1e6, func(t *testing.T, cluster *coordtest.Cluster) {
			s := ok(linkTo(t, cluster, 0, fourMbit).Session(t.Context(), coord.TTL(ttl)))(t)
			held := ok(lock.New(s, "x").Lock(t.Context()))(t).Context()
			for range 10 {
				go s.Get(t.Context(), "/bulk/0")
			}
			time.Sleep(after)

			breakIt := &coord.Request{Method: "DELETE", Path: "/v1/locks/x", Query: url.Values{"force": {""}}}
			ok(cluster.Client(t).Do(t.Context(), breakIt))(t)
			time.Sleep(ttl)
			if held.Err() == nil {
				t.Errorf("the holder still works a timeout after a break at %s", after)
			}
		})
	}
}

// An event doesn't wait for all responses, and those that it has overtaken aren't older than it.
func TestEventsTakeTurnsWithBulk(t *testing.T) {
	const reads = 40
	slowBubble(t, 2, 1e5, func(t *testing.T, cluster *coordtest.Cluster) {
		s := ok(linkTo(t, cluster, 0, fourMbit).Session(t.Context()))(t)
		versions := make(chan int32, reads)
		for range reads {
			time.AfterFunc(time.Second, func() { versions <- ok(s.Get(t.Context(), "/bulk/0"))(t).Stat.Version })
		}
		other := cluster.Client(t)
		time.AfterFunc(2*time.Second, func() { ok(other.Set(t.Context(), "/bulk/0", make([]byte, 1e5)))(t) })

		for _, err := range s.Watch(t.Context(), "/bulk", coord.Recursive()) {
			if err != nil {
				t.Fatal(err)
			}
			break
		}
		synctest.Wait()
		before := len(versions)

		for i := range reads {
			if version := <-versions; i >= before && version == 0 {
				t.Errorf("response %d came after the event, and has the old value", i)
			}
		}
		if before > reads/2 {
			t.Errorf("the event came after %d of %d responses", before, reads)
		}
	})
}

// The watch of a new holder doesn't wait for a download that has filled the pipeline.
func TestLossOfGrantFromFullPipeline(t *testing.T) {
	const ttl = 5 * time.Second
	slowBubble(t, 1, 1e5, func(t *testing.T, cluster *coordtest.Cluster) {
		s := ok(linkTo(t, cluster, 0, fourMbit).Session(t.Context(), coord.TTL(ttl)))(t)
		for range 2000 {
			go s.Get(t.Context(), "/bulk/0")
		}
		time.Sleep(2 * time.Second)
		held := ok(lock.New(s, "x").Lock(t.Context()))(t).Context()

		breakIt := &coord.Request{Method: "DELETE", Path: "/v1/locks/x", Query: url.Values{"force": {""}}}
		ok(cluster.Client(t).Do(t.Context(), breakIt))(t)
		time.Sleep(ttl)
		if held.Err() == nil {
			t.Error("the holder still works a timeout after the break")
		}
	})
}
