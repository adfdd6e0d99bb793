package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/background"
	"github.com/coord-kv/coord/coord/internal/hold"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/internal/recipe/follow"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// ErrGone is the error if the instance was deregistered by another client, or replaced by another instance with the
// same id.
var ErrGone = errors.New("discovery: the instance was deregistered or replaced")

// RegisterOption is an option of Register.
type RegisterOption func(*registering)

type registering struct {
	checks   []Check
	replace  bool
	changed  func(Status, error)
	statuses <-chan Status
	own      *ownStatus
}

// WithChecks adds health checks. The status of the instance is the worst of all checks and of SetStatus. A check counts
// as Critical until it has a result.
func WithChecks(checks ...Check) RegisterOption {
	return func(r *registering) { r.checks = append(r.checks, checks...) }
}

// Replace lets Register replace an instance with the same id that belongs to another session, in one transaction. Use
// it for a program that may find its own old instance after a restart. Two running programs with the same id would
// replace each other endlessly.
func Replace() RegisterOption { return func(r *registering) { r.replace = true } }

// OnStatus sets a function to call when a check changes the status of the instance, with the result of that check. It
// is also called with the first result of each check if that is an error, and when the status can't be written. f is
// called by one goroutine at a time, and must not call methods of the Registration.
func OnStatus(f func(Status, error)) RegisterOption { return func(r *registering) { r.changed = f } }

// StatusFrom sets each status that the channel delivers, like Registration.SetStatus, but in the background. Keep receives from
// the channel until it returns, and registers the instance with the latest status in each session. An invalid status counts as
// Critical.
func StatusFrom(statuses <-chan Status) RegisterOption {
	return func(r *registering) { r.statuses = statuses }
}

// Registration is a registered instance. It is safe for concurrent use.
type Registration struct {
	at      Instance
	czxid   op.Zxid // identifies the instance, whose id and session a later registration may share
	conn    recipe.Conn
	r       *discovery.Registry
	checks  []Check
	changed func(Status, error)
	ctx     context.Context
	end     context.CancelCauseFunc
	tasks   sync.WaitGroup
	own     *ownStatus
	writing chan struct{} // a lock for writing the status, which also protects written; has a capacity of 1
	written health        // zero if the outcome of a write is unknown

	mu       sync.Mutex
	made     discovery.Instance // as it was last written
	verdicts []verdict          // by index of the check
}

// Register registers an instance, and runs its checks until the Registration is closed or the session ends. It returns
// after the instance was registered. With checks, the instance is Critical until they have passed; they start at once.
// ctx applies only to the call. If the call fails because ctx has ended, it leaves no new instance behind, but may have
// ended the one that it was to replace.
//
// If this session has an instance with this id, Register replaces it in one transaction, and the earlier Registration ends
// with ErrGone.
//
// The error is coord.ErrNodeExists if another session has an instance with this id, and a *coord.Error that describes
// the problem if the instance is invalid.
//
// If the instance becomes Critical and that can't be written, clients would continue to use it. The registration then ends, and the
// instance is deregistered. If that is refused too, the session is closed.
func Register(ctx context.Context, s *coord.Session, x Instance, opts ...RegisterOption) (*Registration, error) {
	o := newRegistering(x, opts)
	r, err := o.register(ctx, s, x)
	if err == nil {
		r.tasks.Go(func() { o.own.follow(r.ctx, o.statuses) })
	}
	return r, err
}

func newRegistering(x Instance, opts []RegisterOption) *registering {
	o := &registering{own: newOwnStatus(health{cmp.Or(x.Status, Passing), x.Reason})}
	for _, f := range opts {
		f(o)
	}
	return o
}

func (o *registering) register(ctx context.Context, s *coord.Session, x Instance) (*Registration, error) {
	for i := range o.checks {
		var err error
		if o.checks[i], err = o.checks[i].complete(); err != nil {
			return nil, err
		}
	}
	x.Status = cmp.Or(x.Status, Passing)
	rec, err := x.clone().record()
	if err = cmp.Or(err, x.Status.check()); err != nil {
		return nil, err
	}
	r := &Registration{
		conn: s.Conn(), r: discovery.New(s.Conn()), checks: o.checks, changed: o.changed, own: o.own,
		writing: make(chan struct{}, 1),
	}
	for range r.checks {
		r.verdicts = append(r.verdicts, verdict{status: Critical})
	}
	now := r.healthLocked()
	rec.Status, rec.Reason = discovery.Status(now.status), now.reason
	made, err := background.Obtain(ctx, r.conn, func(ctx context.Context) (discovery.Instance, error) {
		return discovery.New(background.Steady(r.conn)).RegisterAnew(ctx, rec, o.replace)
	}, r.r.Quit)
	if err != nil {
		return nil, err
	}
	r.at = instance(made)
	r.czxid = made.Czxid()
	r.made = made
	r.written = now
	r.ctx, r.end = context.WithCancelCause(s.Context())
	report := r.conn.(recipe.LossReporter).Holding(recipe.KindRegistration, r.at.Service+"/"+r.at.ID)
	r.tasks.Go(func() {
		r.oversee(s)
		if why := context.Cause(r.ctx); why != coord.ErrClosed {
			report(why)
		} else {
			report(nil)
		}
	})
	r.tasks.Go(func() { r.writeAll(s) })
	for i := range r.checks {
		r.tasks.Go(func() { r.check(i) })
	}
	return r, nil
}

// Keep keeps an instance registered until ctx ends, in one session after the other. Then it deregisters the instance, and
// returns the cause of ctx. While another session has an instance with this id, such as that of a run that has crashed, Keep
// waits, and k reports coord.ErrNodeExists. Keep returns ErrGone if another client deregisters or replaces the instance, and
// otherwise the errors of Register and coord.Keeper.Run. If the instance has left because its status couldn't be written, k
// reports that, and Keep registers it again.
//
// In an outage, k reports a gap, but the checks go on, and Keep resumes the session unless the cluster has ended it. A healthy
// instance therefore stays usable when the outage ends.
func Keep(ctx context.Context, k *coord.Keeper, x Instance, opts ...RegisterOption) error {
	o := newRegistering(x, opts)
	following, stop := context.WithCancel(ctx)
	var follower sync.WaitGroup
	defer follower.Wait()
	defer stop()
	follower.Go(func() { o.own.follow(following, o.statuses) })
	return k.Run(ctx, func(ctx context.Context, s *coord.Session, ready func()) error {
		r, err := o.register(ctx, s, x)
		if errors.Is(err, coord.ErrNodeExists) {
			return fmt.Errorf("%w; to take the place of an earlier run at once, use discovery.Replace", err)
		}
		if err != nil {
			return err
		}
		defer r.tasks.Wait()
		defer r.end(coord.ErrClosed) // the end of the session deregisters it
		ready()
		registered, cancel := hold.Within(ctx, r.ctx)
		defer cancel()
		r.conn.(recipe.Endurer).Endure(registered)
		err = context.Cause(r.ctx)
		if errors.Is(err, errUnwritten) {
			_ = s.Close(following) // Run begins again, and the next session ends this one if necessary
		}
		return err
	})
}

// Instance returns the instance as it was registered. It doesn't include later changes of the status.
func (r *Registration) Instance() Instance { return r.at.clone() }

// Context returns a context that ends when the registration ends. Its cause is coord.ErrClosed, ErrGone, the reason why
// the session has ended, or the error with which the status Critical couldn't be written.
func (r *Registration) Context() context.Context { return r.ctx }

// Status returns the instance's own status. Other clients may not see it yet, or may see one that an operator has set.
func (r *Registration) Status() Status { return r.health().status }

func (r *Registration) health() health {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.healthLocked()
}

func (r *Registration) healthLocked() health {
	h := *r.own.now.Load()
	for i := range r.verdicts {
		h = worse(h, r.verdicts[i].health)
	}
	return h
}

// SetStatus sets the status that the program itself reports, in addition to its checks, and returns after it was
// written. Set Critical before a shutdown, so that clients stop using the instance. SetStatus gives no reason; if a
// check has the same status, its reason is shown. If ctx ends first, the status is written in the background.
func (r *Registration) SetStatus(ctx context.Context, s Status) error {
	if err := s.check(); err != nil {
		return err
	}
	r.own.now.Store(&health{status: s})
	if r.ctx.Err() != nil {
		return context.Cause(r.ctx)
	}
	_, err := r.write(ctx)
	if err != nil {
		r.own.wakeWriter()
	}
	return err
}

// Close stops the checks and deregisters the instance. If ctx ends before the response arrives, the client goes on
// trying. Later calls do nothing.
func (r *Registration) Close(ctx context.Context) error {
	first := r.ctx.Err() == nil
	r.end(coord.ErrClosed)
	r.tasks.Wait()
	if !first {
		return nil
	}
	return background.Finish(ctx, r.conn, r.quit)
}

// quit removes the instance, unless it is gone already.
func (r *Registration) quit(ctx context.Context) error {
	if err := r.r.Quit(ctx, r.lastWritten()); !gone(err) {
		return err
	}
	return nil
}

func (r *Registration) lastWritten() discovery.Instance {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.made
}

// gone reports whether an error means that the instance doesn't exist, or was replaced.
func gone(err error) bool {
	return errors.Is(err, &op.Error{Code: op.NoNode}) || errors.Is(err, &op.Error{Code: op.NotHolder})
}

// check runs one check until the registration ends. While the program is starting, it runs the check more often, so
// that clients can use the instance soon after it is ready.
func (r *Registration) check(i int) {
	c := &r.checks[i]
	wait := min(startingPause, c.Interval)
	pause := time.NewTimer(0)
	defer pause.Stop()
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-pause.C:
		}
		err := c.run(r.ctx)
		if r.ctx.Err() != nil {
			return // the check may have failed only for that reason
		}
		if r.note(i, err) != Critical {
			wait = c.Interval
		}
		pause.Reset(wait)
		wait = min(2*wait, c.Interval)
	}
}

// note processes the result of a check, and returns the status of that check.
func (r *Registration) note(i int, err error) Status {
	r.mu.Lock()
	v, before := &r.verdicts[i], r.healthLocked().status
	first := v.note(&r.checks[i], err)
	found, status := v.status, r.healthLocked().status
	if r.changed != nil && (status != before || (first && err != nil)) {
		r.changed(status, err)
	}
	r.mu.Unlock()
	r.own.wakeWriter()
	return found
}

// oversee ends the registration when the instance is deleted or replaced. Without permission to read the instance, it
// polls with isFree, which notices only a deletion.
func (r *Registration) oversee(s *coord.Session) {
	path := op.Join(op.Join(discovery.Dir, r.at.Service), r.at.ID)
	conn := s.Conn()
	read := func(ctx context.Context, o op.ReadOptions) (mine bool, at op.Zxid, err error) {
		res, err := conn.Read(ctx, &op.Get{Path: path}, o)
		if e, ok := errors.AsType[*op.Error](err); ok && e.Code == op.NoNode {
			return false, e.Zxid, nil
		}
		if err != nil {
			return false, 0, err
		}
		return res.Stat.Czxid == r.czxid, res.Zxid, nil
	}
	deleted := watch.Filter{Path: path, Types: watch.TypesOf(op.Deleted)}
	for logged := false; r.ctx.Err() == nil; logged = true {
		_, err := follow.Until(r.ctx, conn, deleted, read, func(mine bool) bool { return !mine })
		if err == nil || (errors.Is(err, coord.ErrDenied) && isFree(r.ctx, conn, path)) {
			r.end(ErrGone)
		} else if !logged && r.ctx.Err() == nil {
			recipe.Log(conn).Warn("couldn't watch an instance, so its replacement may go unnoticed", "path", path, "error", err)
		}
		wakeup.Sleep(r.ctx, s.TTL()/2)
	}
}

// isFree reports whether there is no node at path, for a caller that may only create one. It sends a transaction that creates the
// node and then fails at the root.
func isFree(ctx context.Context, conn recipe.Conn, path string) bool {
	_, err := conn.Do(recipe.Acquiring(ctx), &op.Txn{Then: []op.Op{
		&op.Create{Path: path, Kind: op.Ephemeral, Parents: true}, &op.Check{Path: op.Root, If: op.Cond{Absent: true}},
	}})
	e, ok := errors.AsType[*op.Error](err)
	return ok && e.Outcome == op.Decided && e.Path == op.Root
}
