package zk

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/memnet"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
)

// world is a real member with a ZooKeeper port, in virtual time. Its connections have no buffers.
type world struct {
	*testing.T
	*faulty
	server   *Server
	listener *memnet.Listener
	log      lines
	audit    lines
	resets   atomic.Int64 // connections that were closed without their unsent output
}

// lines is a log that a test can search.
type lines struct {
	mu   sync.Mutex
	text []byte
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, b...)
	return len(b), nil
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return string(l.text)
}

func (w *world) expectLogged(pattern string) {
	w.Helper()
	synctest.Wait()
	if !regexp.MustCompile(pattern).MatchString(w.log.String()) {
		w.Errorf("the log has no match for %s, want one; the log is:\n%s", pattern, &w.log)
	}
}

// expectEnded checks how many connections have ended for a reason, and that the log names a client.
func (w *world) expectEnded(why *reason, want int) {
	w.Helper()
	w.expectLogged(`client=10\.0\.0\.1:1234 (session=s-\w+ )?reason=` + why.name + " ")
	families, _ := w.server.Metrics.Registry().Gather()
	got := 0
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "coord_zookeeper_disconnects_total" && m.GetLabel()[0].GetValue() == why.name {
				got = int(m.GetCounter().GetValue())
			}
		}
	}
	if got != want {
		w.Errorf("%d connections have ended as %s, want %d", got, why.name, want)
	}
}

// faulty is a member whose answers a test can replace.
type faulty struct {
	*member.Member
	cutOff    atomic.Bool              // keep-alives get no response
	lookups   atomic.Int64             // of the accounts and rules
	lagsAt    atomic.Pointer[fsm.View] // the newest view, until the next linearizable read has ended
	panics    atomic.Bool              // at the next read
	stale     atomic.Pointer[op.Error]
	intercept atomic.Pointer[func(r *op.Request, done func(*op.Result)) (taken bool)]
}

func (f *faulty) NewSubmitter(done func(*op.Result)) frontend.Submitter {
	return f.NewFreezingSubmitter(nil, done)
}

func (f *faulty) NewFreezingSubmitter(before func(*fsm.View), done func(*op.Result)) frontend.Submitter {
	submit := f.Member.NewFreezingSubmitter(before, done)
	return func(r op.Request) func() bool {
		if take := f.intercept.Load(); take != nil && (*take)(&r, done) {
			return func() bool { return false }
		}
		return submit(r)
	}
}

func (f *faulty) KeepAliveHeard(id op.SessionID, ago time.Duration, done func(error), timeout func(time.Duration, error)) {
	if !f.cutOff.Load() {
		f.Member.KeepAliveHeard(id, ago, done, timeout)
	}
}

func (f *faulty) ViewNow(o op.ReadOptions) (*fsm.View, op.ReadInfo, error, bool) {
	if o.Level == op.Sequential && f.panics.Swap(false) {
		panic("planted")
	}
	if v := f.lagsAt.Load(); v != nil {
		return v, op.ReadInfo{}, nil, true
	}
	return f.Member.ViewNow(o)
}

func (f *faulty) View(ctx context.Context, o op.ReadOptions) (*fsm.View, op.ReadInfo, error) {
	if v := f.lagsAt.Load(); v != nil && o.Level != op.Linearizable {
		return v, op.ReadInfo{}, nil
	}
	f.lagsAt.Store(nil)
	return f.Member.View(ctx, o)
}

func (f *faulty) ViewLater(o op.ReadOptions, done func(*fsm.View, op.ReadInfo, error)) func() bool {
	return f.Member.ViewLater(o, func(v *fsm.View, info op.ReadInfo, err error) {
		if o.Level == op.Linearizable {
			f.lagsAt.Store(nil)
		}
		done(v, info, err)
	})
}

func (f *faulty) Access() *fsm.Access {
	f.lookups.Add(1)
	return f.Member.Access()
}

func (f *faulty) Stale() (*op.Error, <-chan struct{}) { return f.stale.Load(), nil }

// run runs a test, and checks that the port gives everything back to the pools.
func run(t *testing.T, adjust func(*Config), test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, listener: memnet.Listen(&net.TCPAddr{})}
		log := slog.New(slog.NewTextHandler(&w.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
		cfg := member.Config{Name: "n1", Memory: true, Members: []peer.Member{{Name: "n1", Addr: "127.0.0.1:0"}}, Logger: log}
		m, err := member.Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		w.faulty = &faulty{Member: m}
		metrics := metrics.New()
		c := Config{
			Options: DefaultOptions(), Member: w.faulty, Metrics: metrics, Limits: api.DefaultLimits(),
			Log: log, Conditions: condition.NewList(log), Name: "n1", Version: "v1.2+test",
		}
		if adjust != nil {
			adjust(&c)
		}
		c.Guard = api.NewGuard(api.Config{Backend: w.faulty, Metrics: metrics, Limits: c.Limits, Audit: &w.audit, Super: "sasl:" + superName})
		w.server = New(c)
		life, end := context.WithCancel(context.Background())
		serving, stop := context.WithCancel(life)
		var all, port sync.WaitGroup
		all.Go(func() { m.Run(life) })
		all.Go(func() { w.server.Run(life) })
		port.Go(func() { w.server.Serve(serving, w.listener, nil) })
		defer func() {
			stop()
			port.Wait()
			end()
			all.Wait()
			synctest.Wait() // for the goroutines that write to sockets and close them
			for _, p := range c.Guard.Frontend().Pools() {
				if used := p.Usage().Used; used != 0 {
					t.Errorf("%d of the pool %s aren't given back", used, p.Name)
				}
			}
			if t.Failed() {
				t.Logf("the member's log:\n%s", w.log.String())
			}
		}()
		for v := w.server.view(); v == nil || v.Level() < fsm.MaxLevel; v = w.server.view() {
			time.Sleep(10 * time.Millisecond)
		}
		test(w)
	})
}

type pipe struct {
	net.Conn
	w *world
}

func (p pipe) SetLinger(int) error {
	p.w.resets.Add(1)
	return nil
}

func (pipe) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 1234} }

func (w *world) dial() net.Conn {
	ours, theirs := net.Pipe()
	w.listener.Hand(pipe{theirs, w})
	w.T.Cleanup(func() { ours.Close() })
	return ours
}

// admin executes an operation as an administrator of another front end.
func (w *world) admin(o op.Op) *op.Result {
	w.Helper()
	res := w.Do(w.Context(), &op.Request{Auth: asSuper, Op: o})
	if res.Err != nil {
		w.Fatalf("Do(%s) as the superuser failed: %v; want success", o.Verb(), res.Err)
	}
	return res
}

func (w *world) word(text string) string {
	conn := w.dial()
	go io.WriteString(conn, text)
	answer, _ := io.ReadAll(conn)
	return string(answer)
}

const timeout = 6 * time.Second

type client struct {
	*zkclient.Conn
	w *world
}

func (w *world) try(s zkclient.Session) (*client, error) {
	c, err := zkclient.Connect(w.dial(), s)
	return &client{c, w}, err
}

func (w *world) resume(s zkclient.Session) *client {
	w.Helper()
	c, err := w.try(s)
	if err != nil {
		w.Fatal("no session: ", err)
	}
	return c
}

func (w *world) connect() *client { return w.resume(zkclient.Session{Timeout: timeout}) }

// call expects a code, and returns the response and the notifications before it.
func (c *client) call(want jute.Code, o jute.Opcode, body []byte) (zkclient.Reply, []string) {
	c.w.Helper()
	reply, notifications, err := c.Call(o, body)
	if err != nil || reply.Code != want {
		c.w.Fatalf("Call(%s) = code %d, %v; want code %d", o, reply.Code, err, want)
	}
	var events []string
	for _, n := range notifications {
		events = append(events, describe(n))
	}
	return reply, events
}

func (c *client) next() zkclient.Reply {
	c.w.Helper()
	reply, err := c.Receive()
	if err != nil {
		c.w.Fatal("no response: ", err)
	}
	return reply
}

// events returns the notifications of all changes so far.
func (c *client) events() []string {
	c.w.Helper()
	_, events := c.call(jute.OK, jute.OpSync, text("/"))
	return events
}

// expectClosed fails unless the server closes the connection at once, without another frame.
func (c *client) expectClosed() {
	c.w.Helper()
	c.SetReadDeadline(time.Now().Add(time.Second / 2))
	if reply, err := c.Receive(); !errors.Is(err, io.EOF) {
		c.w.Errorf("the connection isn't closed: %+v, %v", reply, err)
	}
}

func describe(n zkclient.Reply) string {
	event, _ := n.Body.Int(), n.Body.Int()
	return []string{"", "created ", "deleted ", "changed ", "children "}[event] + n.Body.String()
}

func text(s string) []byte { return jute.AppendString(nil, s) }

func read(path string, watch bool) []byte { return jute.AppendBool(text(path), watch) }

func newNode(path string, mode jute.CreateMode) []byte {
	return jute.AppendInt(jute.AppendACL(jute.AppendBuffer(text(path), nil), op.OpenACL), mode)
}

func set(path string, data []byte) []byte {
	return jute.AppendInt(jute.AppendBuffer(text(path), data), -1)
}

func digest(credentials string) []byte {
	return jute.AppendString(jute.AppendString(jute.AppendInt(nil, 0), "digest"), credentials)
}
