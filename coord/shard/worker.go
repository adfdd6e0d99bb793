package shard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/internal/background"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/shard"
	"github.com/coord-kv/coord/op"
)

// After a change of the workers, no further shard moves until they have stayed the same for a
// moment. Otherwise the first of several that start would get too many shards, and the last of
// several that stop would get those of the others.
const (
	settleTime    = 250 * time.Millisecond
	coldStartTime = 2 * time.Second // if a worker joins while no shard has an owner
	maxSettles    = 5               // workers that keep changing prolong the wait to this many times
)

// maxRequests limits the shards for which a worker writes at once. A session's writes keep their
// order, so under a limited rate, a long backlog would delay those of the shards' own work, and the
// end of the session.
const maxRequests = 32

// worker is the part that one session takes in a set. It follows the plan by starting and ending a
// job for each shard. Only the goroutine of run changes it.
type worker struct {
	session     *coord.Session
	name        string
	set         *shard.Set
	count       int
	self        shard.Worker
	serve       func(context.Context, *Term) error
	stopTimeout time.Duration

	state    *shard.State
	plan     *shard.Plan // nil until settled fires
	settled  *time.Timer
	changing time.Time // since when the workers settle; zero if they don't
	cold     bool      // no shard had an owner when one of them joined

	jobs     map[int]context.CancelFunc // by shard, until the job has reported its end
	ended    chan result
	entering chan struct{}         // has a token for each job that is becoming a candidate
	pauses   map[int]time.Duration // before the next job of a shard whose last one has failed
	refused  map[int]bool          // planned shards whose last campaign has failed
}

func join(
	ctx context.Context, s *coord.Session, name string, count int, serve func(context.Context, *Term) error, o options,
) (*worker, error) {
	set, err := shard.New(s.Conn(), name)
	if err != nil {
		return nil, err
	}
	self, err := set.Join(ctx, count, cmp.Or(o.id, s.ID()), o.value)
	if err != nil {
		return nil, err
	}

	if o.stopTimeout <= 0 {
		o.stopTimeout = max(s.TTL(), op.DefaultSessionTimeout)
	}
	return &worker{
		session: s, name: name, set: set, count: count, self: self, serve: serve, stopTimeout: o.stopTimeout,
		state: set.NewState(), settled: time.NewTimer(coldStartTime),
		jobs: map[int]context.CancelFunc{}, ended: make(chan result), entering: make(chan struct{}, maxRequests),
		pauses: map[int]time.Duration{}, refused: map[int]bool{},
	}, nil
}

// errRemoved is the reason why a worker joins again.
var errRemoved = errors.New("another client has removed or changed the worker or its set")

// run follows the plan until ctx ends, and then hands the shards over.
func (w *worker) run(ctx context.Context, ready func()) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	changes := make(chan []coord.CacheChange, 1) // with room for the first state
	cache, err := w.session.Cache(ctx, w.set.Filter().Path, func(_ *coord.Cache, list []coord.CacheChange) {
		select {
		case changes <- list:
		case <-ctx.Done():
		}
	})
	if err != nil {
		return err
	}
	defer cache.Close()
	cache.OnStale(func(reason error) {
		if errors.Is(reason, coord.ErrDenied) {
			stop(reason)
		}
	})

	if len(changes) == 0 { // the set was deleted at once
		stop(errRemoved)
	}
	ready()
	stop(w.follow(ctx, changes))
	w.leave(ctx)

	err = context.Cause(ctx)
	if err == errRemoved {
		_ = w.session.Close(ctx) // the Keeper then reports err and begins again
		return fmt.Errorf("%s: %w", w.name, err)
	}
	return err
}

// follow starts and ends jobs, and returns the reason why the worker must leave.
func (w *worker) follow(ctx context.Context, changes <-chan []coord.CacheChange) (err error) {
	for err == nil && ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case list := <-changes:
			err = w.observe(ctx, list)
		case <-w.settled.C:
			w.changing, w.cold = time.Time{}, false
			w.replan(ctx)
		case r := <-w.ended:
			err = w.finish(ctx, r)
		}
	}
	return cmp.Or(err, context.Cause(ctx))
}

// observe takes the step from one state of the set to the next.
func (w *worker) observe(ctx context.Context, list []coord.CacheChange) error {
	var shards []int
	var workersChanged, joined bool
	for _, c := range list {
		change := apply(w.state, c)
		if change.Workers {
			workersChanged, joined = true, joined || c.Old == nil
		}
		if change.Shard >= 0 && change.Shard < w.count {
			shards = append(shards, change.Shard)
		}
	}

	if !w.state.Has(w.self) || w.state.Count() != w.count {
		return errRemoved
	}
	if workersChanged {
		w.settle(joined)
	}
	if w.plan == nil {
		return nil
	}

	for _, shard := range shards {
		if !w.plan.Follow(shard, w.state.Owner(shard).ID) {
			w.plan = nil // a new one for each of many failures would cost quadratic time
			w.settled.Reset(settleTime)
			return nil
		}
	}
	for _, shard := range shards {
		w.reconcile(ctx, shard)
	}
	return nil
}

// settle postpones the next plan after a change of the workers.
func (w *worker) settle(joined bool) {
	if w.changing.IsZero() {
		w.changing = time.Now()
	}

	wait := settleTime
	w.cold = (w.cold || joined) && !w.state.HasOwners()
	if w.cold {
		wait = coldStartTime
	}
	w.plan = nil
	w.settled.Reset(min(wait, time.Until(w.changing.Add(maxSettles*wait))))
}

func (w *worker) replan(ctx context.Context) {
	w.plan = shard.NewPlan(w.state)
	for shard := range w.count {
		w.reconcile(ctx, shard)
	}
}

// reconcile starts or ends the job of a shard. An owner goes on until its successor is a candidate,
// so a shard isn't stopped for a worker that has died, or that a limit delays.
func (w *worker) reconcile(ctx context.Context, shard int) {
	planned, owned := w.plan.Worker(shard) == w.self.ID, w.state.Owner(shard).ID == w.self.ID
	if !planned {
		delete(w.pauses, shard)
	}
	if !planned || owned {
		w.setRefusal(shard, nil)
	}

	switch end := w.jobs[shard]; {
	case end == nil && planned:
		w.start(ctx, shard)
	case end != nil && !planned && (!owned || w.state.HasSuccessor(shard)):
		end()
	}
}

func (w *worker) start(ctx context.Context, shard int) {
	wanted, end := context.WithCancel(ctx)
	w.jobs[shard] = end
	pause := w.pauses[shard]
	go func() {
		defer end()
		w.ended <- w.runJob(ctx, wanted, shard, pause)
	}()
}

// finish records the end of a job, and starts the next one if the plan asks for it.
func (w *worker) finish(ctx context.Context, r result) error {
	delete(w.jobs, r.shard)
	if r.term != nil { // ctx has just ended
		recipe.CleanupFailed(w.session.Conn(), r.term.Resign(ctx))
	}
	if errors.Is(r.refusal, coord.ErrDenied) {
		return r.refusal
	}

	w.pauses[r.shard] = r.pause
	w.setRefusal(r.shard, r.refusal)
	if w.plan != nil {
		w.reconcile(ctx, r.shard)
	}
	return nil
}

// setRefusal records why the worker can't get a shard, or nil. The Keeper reports a gap from the
// first such shard to the last.
func (w *worker) setRefusal(shard int, why error) {
	if w.refused[shard] == (why != nil) {
		return
	}

	hadGap := len(w.refused) > 0
	delete(w.refused, shard)
	if why != nil {
		w.refused[shard] = true
	}
	if hadGap != (len(w.refused) > 0) {
		w.session.Conn().(recipe.GapReporter).ReportGap(why)
	}
}

// leave removes the worker, so that successors wait for its shards while their work stops. It
// returns when all work has stopped. ctx has ended.
//
// The end of the session then gives up all terms in one write. A term is given up before that only
// if other work still stops when the successors have settled.
func (w *worker) leave(ctx context.Context) {
	conn := w.session.Conn()
	recipe.CleanupFailed(conn, background.Finish(ctx, conn, func(ctx context.Context) error { return w.set.Leave(ctx, w.self) }))

	stopping, stopped := context.WithCancel(context.WithoutCancel(ctx))
	idle := make(chan *election.Term, len(w.jobs))
	var resigning sync.WaitGroup
	for range min(len(w.jobs), maxRequests) {
		resigning.Go(func() {
			_ = wakeup.Sleep(stopping, settleTime)
			for term := range idle {
				if stopping.Err() == nil {
					recipe.CleanupFailed(conn, term.Resign(stopping))
				}
			}
		})
	}

	for range w.jobs {
		if r := <-w.ended; r.term != nil {
			idle <- r.term
		}
	}
	stopped()
	close(idle)
	resigning.Wait()
}
