package ws

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/memnet"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/frontend/audit"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/limits/budget"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// The tests of package api cover what clients see. Those here look at single connections.

const ttl = 2 * time.Minute // longer than any pause of the machine

// emptyMember is a member whose state is empty. It keeps sessions alive, but never answers writes.
type emptyMember struct{ frontend.Backend }

func (emptyMember) Do(context.Context, *op.Request) *op.Result {
	return &op.Result{Session: &op.SessionInfo{ID: 1, Epoch: 1, NextSeq: 1, Timeout: ttl.Milliseconds()}}
}

func (emptyMember) Access() *fsm.Access { return nil }

func (emptyMember) DoLater(*op.Request, func(*op.Result)) (abandon func() bool) {
	return func() bool { return true }
}

func (emptyMember) KeepAliveHeard(_ op.SessionID, _ time.Duration, done func(error), timeout func(time.Duration, error)) {
	done(nil)
	if timeout != nil {
		timeout(ttl, nil)
	}
}

func (m emptyMember) NewSubmitter(done func(*op.Result)) frontend.Submitter {
	return func(r op.Request) func() bool { return m.DoLater(&r, done) }
}

func (emptyMember) Stale() (*op.Error, <-chan struct{}) { return nil, nil }

func (emptyMember) StateMemory() int64 { return 1 << 50 }

func (emptyMember) Drive() {}

func (emptyMember) FollowSession(op.SessionID, func(fsm.SessionChange)) (stop func()) {
	return func() {}
}

func (emptyMember) View(context.Context, op.ReadOptions) (*fsm.View, op.ReadInfo, error) {
	return fsm.New().View(), op.ReadInfo{}, nil
}

func (emptyMember) ViewNow(op.ReadOptions) (*fsm.View, op.ReadInfo, error, bool) {
	return fsm.New().View(), op.ReadInfo{}, nil, true
}

func newServer() *Server {
	return New(Config{
		Backend: emptyMember{}, Name: "n1", Status: func() *op.Status { return new(op.Status) }, Leader: func() string { return "n1" },
		Frontend: frontend.New(frontend.Config{
			Backend: emptyMember{}, Conns: 10, Requests: 10, Polls: 10, Watches: 10, PipelinedRequests: 10,
			Budget: budget.For(1<<30, budget.Options{Bodies: 1 << 20, Answers: 1 << 20}),
			Logger: slog.New(slog.DiscardHandler), Refused: func(string) {},
		}),
		Guard: access.New(access.Config{
			Member: emptyMember{}, Frontend: frontend.New(frontend.Config{Backend: emptyMember{}}), Audit: audit.New(io.Discard, "n1"), Now: time.Now, Anonymous: func() {},
		}),
		Metrics: metrics.New(), Log: slog.New(slog.DiscardHandler), Now: time.Now,
		Limits: frontend.Limits{
			ConnRequests: 10, ConnWatches: 10, HeaderTimeout: time.Minute, BodyTimeout: time.Minute, RequestTimeout: time.Minute,
			WriteTimeout: time.Minute, Bookmark: time.Minute, DrainTimeout: time.Minute,
		},
	})
}

// connect returns both ends of a new connection with a session.
func connect(t *testing.T) (*conn, *client) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return connectTo(t, ln, func(string, string) (net.Conn, error) { return net.Dial("tcp", ln.Addr().String()) })
}

// connectTo is connect for a listener and a function that connects to it.
func connectTo(t *testing.T, ln net.Listener, dial func(network, addr string) (net.Conn, error)) (*conn, *client) {
	t.Helper()
	s := newServer()
	h := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ws, _, err := s.Upgrade(w, r, nil)
		if err != nil {
			t.Error(err)
			return
		}
		who := access.Caller{Client: frontend.ClientAt(netip.IPv6Loopback())}
		s.Serve(ws, Client{Caller: who, RequestBytes: 1 << 20, Ended: func() {}})
	})}
	go h.Serve(ln)
	t.Cleanup(func() { h.Close() })
	d := websocket.Dialer{Subprotocols: []string{frame.Subprotocol}, NetDial: dial}
	ws, _, err := d.Dial("ws://127.0.0.1/", nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ws.Close()
		s.Stop()
		s.Wait(context.Background())
	})
	c := &client{t, ws, nil}
	c.send(&frame.Hello{ID: 1, Open: &frame.Open{Secret: make([]byte, bind.SecretBytes), TTL: ttl}})
	if _, ok := c.next().(*frame.Welcome); !ok {
		t.Fatal("no welcome")
	}
	return s.sockets.due(forever, nil)[0], c
}

// connectInMemory is connect for tests in virtual time.
func connectInMemory(t *testing.T) (*conn, *client) {
	ln := memnet.Listen(&net.TCPAddr{})
	return connectTo(t, ln, func(string, string) (net.Conn, error) { return ln.Dial() })
}

// client is the other end of a connection.
type client struct {
	t       *testing.T
	ws      *websocket.Conn
	decoder *frame.Decoder
}

func (c *client) send(f frame.Frame) {
	c.t.Helper()
	if err := c.ws.WriteMessage(websocket.BinaryMessage, frame.Append(nil, f)); err != nil {
		c.t.Fatal(err)
	}
}

func (c *client) next() frame.Frame {
	c.t.Helper()
	for {
		if c.decoder != nil {
			if f, err := c.decoder.Next(); err == nil {
				return f
			}
		}
		_, p, err := c.ws.ReadMessage()
		if err != nil {
			c.t.Fatal(err)
		}
		c.decoder = frame.FromServer(p)
	}
}

// TestBlockedWriters: clients that don't read delay no other connection.
func TestBlockedWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all frontend.Senders
		clients := make([]*client, 5)
		for i := range clients {
			c, client := connectInMemory(t)
			synctest.Wait()
			c.mu.Lock()
			c.out.queue.frames, c.out.turn = []frame.Frame{&frame.Pong{ID: 7}}, turnSenders
			c.mu.Unlock()
			all.Add(c)
			clients[i] = client
		}
		for _, client := range slices.Backward(clients) {
			if p, ok := client.next().(*frame.Pong); !ok || p.ID != 7 {
				t.Errorf("got %+v", p)
			}
		}
	})
}

// TestIdle: the sweep checks an idle connection only after a long silence, and one with a request in progress in each tick.
func TestIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, client := connectInMemory(t)
		s := c.s
		due := func(want int) {
			t.Helper()
			time.Sleep(s.sweepInterval() * 3 / 2) // between two ticks
			synctest.Wait()
			if got := len(s.sockets.due(s.uptime(), nil)); got != want {
				t.Errorf("%d connections are due, want %d", got, want)
			}
			time.Sleep(s.sweepInterval() / 2)
		}
		due(0)
		client.send(&frame.Write{ID: 2, Op: &op.Create{Path: "/a"}})
		due(1)
		due(1)
		if r, ok := client.next().(*frame.Reply); !ok || r.Result.Err == nil { // after the request timeout
			t.Errorf("got %+v", r)
		}
		due(0)
	})
}

// TestEndClosesWatchesUnlocked: the history calls into a connection while it is locked. A connection that closed a stream with
// its own lock held could therefore block the member for good.
func TestEndClosesWatchesUnlocked(t *testing.T) {
	stream, err := watch.New(watch.Limits{}, nil, 0, 0).Subscribe(watch.Filter{Path: "/a"}, 0)
	if err != nil {
		t.Fatal(err)
	}
	c, unlocked := new(conn), false
	w := &subscription{stream: stream, gauge: func() { // called right after the stream was closed
		unlocked = c.mu.TryLock()
		if unlocked {
			c.mu.Unlock()
		}
	}}
	c.out.queue.answers = []*request{{frame: &frame.Unwatch{ID: 2}, ended: w}}
	c.abandonAll()
	if !unlocked {
		t.Error("the watch of an unanswered unwatch wasn't closed, or was closed with the connection locked")
	}
}
