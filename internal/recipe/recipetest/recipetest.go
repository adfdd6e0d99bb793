// Package recipetest runs recipes in memory for tests, with the real state machine and event history. Reads return
// states that are as old as their options allow. Tests can end sessions and stop programs.
//
// Programs run as coroutines, one at a time. They pause whenever they use their connection: before a request takes
// effect, and between its effect and its response. The seed determines which program continues, so each seed is one
// schedule.
package recipetest

import (
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// World is a service and the programs that use it.
type World struct {
	Rand    *rand.Rand
	Applied func(*fsm.View)                            // called with each new state; may be nil
	Journal func(*op.Batch, []fsm.Replaced, fsm.State) // called with the changes of each request; may be nil
	Read    int                                        // number of nodes read so far
	machine *fsm.Machine
	history *watch.History
	views   []*fsm.View // the latest states, the newest last
	wall    op.Time
	age     uint64
	tasks   []*Task
	running *Task
}

const (
	viewsKept   = 16
	firstMoment = 1_700_000_000_000
)

// New returns an empty world.
func New(seed uint64) *World {
	w := &World{Rand: rand.New(rand.NewPCG(seed, 0)), machine: fsm.New(), wall: firstMoment}
	w.machine.Apply(&op.Batch{Requests: []*op.Request{{Op: &op.SetLevel{Level: fsm.MaxLevel}}}})
	w.history = watch.New(watch.Limits{}, nil, 0, 0)
	w.views = []*fsm.View{w.machine.View()}
	return w
}

// Chance returns true once in n times on average.
func (w *World) Chance(n int) bool { return w.Rand.IntN(n) == 0 }

// View returns the current state.
func (w *World) View() *fsm.View { return w.views[len(w.views)-1] }

// Now returns the wall clock of the next request.
func (w *World) Now() op.Time { return w.wall }

// Pass advances the cluster clock, and deletes nodes whose time to live has ended.
func (w *World) Pass(d time.Duration) {
	w.age += uint64(d / time.Millisecond)
	w.wall += op.Time(d / time.Millisecond)
	w.apply(&op.Request{Op: &op.Reap{}})
	w.reap()
}

// reap deletes nodes that are due, as a leader does after a short time.
func (w *World) reap() {
	for due := w.machine.Due(0, 100); len(due) > 0; due = w.machine.Due(0, 100) {
		w.apply(&op.Request{Op: &op.Reap{Paths: due}})
	}
}

func (w *World) apply(r *op.Request) *op.Result {
	b := &op.Batch{Wall: w.wall, Age: w.age, Requests: []*op.Request{r}}
	done := w.machine.Apply(b)
	if w.Journal != nil {
		w.Journal(b, done.Replaced, w.machine)
	}
	w.age = 0
	w.wall++
	w.history.Publish(done.Events, w.machine.Zxid())
	w.views = append(w.views, w.machine.View())
	w.views = w.views[max(0, len(w.views)-viewsKept):]
	if w.Applied != nil {
		w.Applied(w.View())
	}
	return &done.Results[0]
}

// Open opens a session and returns its connection.
func (w *World) Open() *Conn {
	res := w.apply(&op.Request{Op: &op.OpenSession{Timeout: time.Minute}})
	c := &Conn{w: w, id: res.Session.ID}
	c.ctx, c.end = context.WithCancelCause(context.Background())
	return c
}

// Guest returns a connection without a session.
func (w *World) Guest() *Conn {
	c := &Conn{w: w}
	c.ctx, c.end = context.WithCancelCause(context.Background())
	return c
}

// Expire ends the session of a connection, as a leader does without keep-alives.
func (w *World) Expire(c *Conn) {
	if c.ended {
		return
	}
	s, _ := w.View().Session(c.id)
	w.apply(&op.Request{Op: &op.Expire{Sessions: []op.Expiry{{Session: c.id, Epoch: s.Revision, Timeout: s.Timeout}}}})
	w.reap()
	c.ended = true
	c.end(errors.New("the session expired"))
}

// Conn is a connection. It implements recipe.Conn.
type Conn struct {
	w     *World
	id    op.SessionID
	ctx   context.Context
	end   context.CancelCauseFunc
	ended bool
	wrote op.Zxid // zxid of its latest write
	seen  op.Zxid // zxid of its latest read
}

var _ recipe.Conn = (*Conn)(nil)

// Session returns the id of the session, or 0 for a guest.
func (c *Conn) Session() op.SessionID { return c.id }

// Context returns a context that ends with the session.
func (c *Conn) Context() context.Context { return c.ctx }

// Do executes o. Other programs can run before and after it.
func (c *Conn) Do(ctx context.Context, o op.Op) (*op.Result, error) {
	c.w.yield(nil)
	if err := c.check(ctx); err != nil {
		return nil, err
	}
	res := c.w.apply(&op.Request{Session: c.id, Op: o})
	c.wrote = res.Zxid
	c.w.yield(nil)
	if res.Err != nil {
		return nil, res.Err
	}
	return res, nil
}

func (c *Conn) check(ctx context.Context) error {
	if c.ended {
		return &op.Error{Code: op.SessionExpired, Outcome: op.Decided}
	}
	return ctx.Err()
}

// Read reads from a state that the options allow.
func (c *Conn) Read(ctx context.Context, o op.Op, ro op.ReadOptions) (*op.Result, error) {
	c.w.yield(nil)
	if err := c.check(ctx); err != nil {
		return nil, err
	}
	v := c.w.pick(max(ro.MinZxid, c.wrote), ro.Level, c.seen)
	c.seen = max(c.seen, v.Zxid())
	res := v.Read(o, nil)
	c.w.Read += max(1, len(res.Nodes))
	c.w.yield(nil)
	if res.Err != nil {
		return nil, res.Err
	}
	return &res, nil
}

// pick returns one of the allowed states.
func (w *World) pick(least op.Zxid, level op.Level, seen op.Zxid) *fsm.View {
	if level == op.Linearizable || level == op.Bounded {
		return w.View()
	}
	if level == op.Sequential {
		least = max(least, seen)
	}
	first := len(w.views) - 1
	for first > 0 && w.views[first-1].Zxid() >= least {
		first--
	}
	return w.views[first+w.Rand.IntN(len(w.views)-first)]
}

// Watch watches the event history.
func (c *Conn) Watch(ctx context.Context, f watch.Filter, from op.Zxid) (recipe.Events, error) {
	c.w.yield(nil)
	if err := c.check(ctx); err != nil {
		return nil, err
	}
	s, err := c.w.history.Subscribe(f, from)
	if err != nil {
		return nil, err
	}
	return &events{c, s}, nil
}

type events struct {
	c *Conn
	s *watch.Stream
}

func (e *events) Next(ctx context.Context) ([]op.Event, op.Zxid, error) {
	for {
		if err := e.c.check(ctx); err != nil {
			return nil, 0, err
		}
		list, pos, err := e.s.Take(1)
		if len(list) > 0 || err != nil {
			return list, pos, err
		}
		e.c.w.yield(func() bool { return len(e.s.Ready()) > 0 || ctx.Err() != nil || e.c.ended })
		select {
		case <-e.s.Ready():
		default:
		}
	}
}

func (e *events) Close() { e.s.Close() }

// Task is a running program.
type Task struct {
	next  func() (struct{}, bool)
	stop  func()
	yield func(struct{}) bool
	ready func() bool // reports whether the program can continue; nil means yes
	over  bool
}

var errKilled = errors.New("killed")

// Go starts a program, which runs when Step is called.
func (w *World) Go(f func()) *Task {
	t := &Task{}
	t.next, t.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if p := recover(); p != nil && p != errKilled {
				panic(p)
			}
		}()
		t.yield = yield
		f()
	})
	w.tasks = append(w.tasks, t)
	return t
}

// Over reports whether the program has ended.
func (t *Task) Over() bool { return t.over }

// Kill stops the program immediately, like kill -9. Its deferred functions can't use the service any more.
func (w *World) Kill(t *Task) {
	if !t.over {
		t.over = true
		w.running = t
		t.stop()
		w.running = nil
	}
}

// yield lets other programs run until ready returns true. Outside of a program it does nothing.
func (w *World) yield(ready func() bool) {
	t := w.running
	if t == nil {
		return
	}
	t.ready = ready
	if t.over || !t.yield(struct{}{}) {
		panic(errKilled)
	}
}

// Pause lets other programs run before the calling one continues.
func (w *World) Pause() { w.yield(nil) }

// Step runs one program until it pauses. It returns false if none can continue.
func (w *World) Step() bool {
	var able []*Task
	w.tasks = slices.DeleteFunc(w.tasks, func(t *Task) bool { return t.over })
	for _, t := range w.tasks {
		if !t.over && (t.ready == nil || t.ready()) {
			able = append(able, t)
		}
	}
	if len(able) == 0 {
		return false
	}
	w.advance(able[w.Rand.IntN(len(able))])
	return true
}

func (w *World) advance(t *Task) {
	w.running = t
	_, more := t.next()
	w.running = nil
	t.over = t.over || !more
}

// Settle runs each program in turn until none can continue, and returns the number of steps. With thousands of
// programs, it is much faster than Run.
func (w *World) Settle() (steps int) {
	for before := -1; before != steps; {
		before = steps
		w.tasks = slices.DeleteFunc(w.tasks, func(t *Task) bool { return t.over })
		for _, t := range w.tasks {
			if !t.over && (t.ready == nil || t.ready()) {
				w.advance(t)
				steps++
			}
		}
	}
	return steps
}

// Run runs all programs until none can continue.
func (w *World) Run() {
	for w.Step() {
	}
}
