package lock

import (
	"context"
	"encoding/binary"
	"fmt"
	"iter"
	"math/rand/v2"
	"testing"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// world is a state machine with its event history, and clients that use it one step at a time. A step is one call of a
// Conn. The caller decides which client makes the next step, so a schedule is a list of such decisions.
type world struct {
	t       testing.TB
	machine *fsm.Machine
	history *watch.History
	tasks   []*task
	ids     uint64
	steps   int                                 // number of steps taken by run
	applied func(r *op.Request, res *op.Result) // called after each request
}

func newWorld(t testing.TB) *world {
	w := &world{t: t, machine: fsm.New(), history: watch.New(watch.Limits{}, nil, 0, 0)}
	w.machine.Apply(&op.Batch{Requests: []*op.Request{{Op: &op.SetLevel{Level: fsm.MaxLevel}}}})
	t.Cleanup(w.stop)
	return w
}

func (w *world) apply(r *op.Request, age uint64) *op.Result {
	in := &op.Batch{Wall: op.Time(w.machine.Zxid()), Age: age, Requests: []*op.Request{r}}
	batch, err := op.DecodeBatch(in.Append(nil)) // as in the log
	if err != nil {
		w.t.Fatal(err)
	}
	done := w.machine.Apply(batch)
	w.history.Publish(done.Events, w.machine.Zxid())
	if w.applied != nil {
		w.applied(r, &done.Results[0])
	}
	return &done.Results[0]
}

// pass advances the cluster clock, and reaps nodes as a leader does.
func (w *world) pass(ms uint64) {
	w.apply(&op.Request{Op: &op.Reap{Paths: w.machine.Due(ms, 1000)}}, ms)
}

// Read returns the bytes for random names, which are the same in each run.
func (w *world) Read(p []byte) (int, error) {
	w.ids++
	clear(p)
	binary.BigEndian.PutUint64(p[len(p)-8:], w.ids)
	return len(p), nil
}

func (w *world) open() *conn {
	res := w.apply(&op.Request{Op: &op.OpenSession{Secret: op.Hash{1}}}, 0)
	c := w.admin()
	c.id = res.Session.ID
	c.ctx, c.end = context.WithCancelCause(context.Background())
	return c
}

// expire ends a session. Its client doesn't notice until learn is called.
func (w *world) expire(id op.SessionID) {
	w.apply(&op.Request{Op: &op.CloseSession{Session: id, Killed: true}}, 0)
}

// task is a client as a coroutine. It stops before each call of a Conn and whenever it has to wait.
type task struct {
	name   string
	step   func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
	ready  func() bool // nil if the task can continue
	done   bool
	cancel context.CancelFunc
}

func (w *world) spawn(name string, f func(ctx context.Context, t *task)) *task {
	t := &task{name: name}
	ctx, cancel := context.WithCancel(context.Background())
	t.cancel = cancel
	t.step, t.stop = iter.Pull(func(yield func(struct{}) bool) {
		t.yield = yield
		f(ctx, t)
	})
	w.tasks = append(w.tasks, t)
	return t
}

func (w *world) stop() {
	for _, t := range w.tasks {
		t.cancel()
		t.stop()
	}
}

// pause lets other tasks make steps. At the end of the test it panics, which ends the task.
func (t *task) pause(ready func() bool) {
	t.ready = ready
	if !t.yield(struct{}{}) {
		panic(errStopped)
	}
	t.ready = nil
}

var errStopped = fmt.Errorf("the test is over")

func (t *task) runnable() bool { return !t.done && (t.ready == nil || t.ready()) }

func (t *task) advance() {
	if _, more := t.step(); !more {
		t.done = true
	}
}

// run advances tasks until none can continue. rng selects the next task; if it is nil, the first possible one is used.
func (w *world) run(rng *rand.Rand, between func()) {
	for {
		var can []*task
		for _, t := range w.tasks {
			if t.runnable() {
				can = append(can, t)
			}
		}
		if len(can) == 0 {
			return
		}
		i := 0
		if rng != nil {
			i = rng.IntN(len(can))
		}
		can[i].advance()
		w.steps++
		if between != nil {
			between()
		}
	}
}

// conn is a connection of a session. If task is nil, its calls don't stop.
type conn struct {
	*sharedSession
	task  *task
	last  op.Zxid         // zxid after its latest request
	calls map[op.Verb]int // number of calls by verb
	nodes int             // number of nodes read

	behind *fsm.View // the state of a member that lags, until it has to catch up; may be nil
}

var _ Owner = (*conn)(nil)

// sharedSession is common to all connections of a session.
type sharedSession struct {
	w    *world
	id   op.SessionID
	ctx  context.Context
	end  context.CancelCauseFunc
	lost bool // the client knows that the session has ended
	blur func(o op.Op) (apply, unknown bool)
}

// as returns a connection of the same session for a task.
func (c *conn) as(t *task) *conn { return &conn{sharedSession: c.sharedSession, task: t} }

// admin returns a connection without a session.
func (w *world) admin() *conn {
	return &conn{sharedSession: &sharedSession{w: w, ctx: context.Background()}}
}

// learn tells the client that its session has ended.
func (c *conn) learn() {
	c.lost = true
	c.end(fmt.Errorf("the session has expired"))
}

func (c *conn) Session() op.SessionID    { return c.id }
func (c *conn) Context() context.Context { return c.ctx }

func (c *conn) began(o op.Op) error {
	if c.task != nil {
		c.task.pause(nil)
	}
	if c.lost {
		return &op.Error{Code: op.SessionExpired}
	}
	c.last = c.w.machine.Zxid()
	if c.calls == nil {
		c.calls = make(map[op.Verb]int)
	}
	c.calls[o.Verb()]++
	return nil
}

func (c *conn) Do(_ context.Context, o op.Op) (*op.Result, error) {
	if err := c.began(o); err != nil {
		return nil, err
	}
	apply, unknown := true, false
	if c.blur != nil {
		apply, unknown = c.blur(o)
	}
	var res *op.Result
	if apply {
		res = c.w.apply(&op.Request{Session: c.id, Op: o}, 0)
	}
	if unknown {
		return nil, &op.Error{Code: op.OutcomeUnknown, Outcome: op.Unknown}
	}
	if res.Err != nil {
		return nil, res.Err
	}
	return res, nil
}

func (c *conn) view(ro op.ReadOptions) *fsm.View {
	if c.behind != nil && ro.Level == op.Eventual {
		return c.behind
	}
	c.behind = nil
	return c.w.machine.View()
}

func (c *conn) Read(_ context.Context, o op.Op, ro op.ReadOptions) (*op.Result, error) {
	if err := c.began(o); err != nil {
		return nil, err
	}
	res := c.view(ro).Read(o, nil)
	c.nodes += max(1, len(res.Nodes))
	if res.Err != nil {
		return nil, res.Err
	}
	return &res, nil
}

// Ephemerals returns the session's nodes in a directory, like a connection inside the server.
func (c *conn) Ephemerals(_ context.Context, dir string, token op.Zxid, ro op.ReadOptions) ([]string, error) {
	return c.view(ro).OwnNodes(c.id, dir, token), nil
}

func (c *conn) Watch(_ context.Context, f watch.Filter, from op.Zxid) (recipe.Events, error) {
	s, err := c.w.history.Subscribe(f, from)
	if err != nil {
		return nil, err
	}
	return &events{c, s}, nil
}

type events struct {
	c *conn
	s *watch.Stream
}

func (e *events) Close() { e.s.Close() }

func (e *events) Next(ctx context.Context) ([]op.Event, op.Zxid, error) {
	for {
		list, at, err := e.s.Take(1)
		switch {
		case len(list) > 0 || err != nil:
			return list, at, err
		case e.c.lost:
			return nil, at, &op.Error{Code: op.SessionExpired}
		case ctx.Err() != nil:
			return nil, at, ctx.Err()
		case e.c.task == nil:
			return nil, at, context.DeadlineExceeded
		}
		e.c.task.pause(func() bool { return len(e.s.Ready()) > 0 || ctx.Err() != nil || e.c.lost })
	}
}
