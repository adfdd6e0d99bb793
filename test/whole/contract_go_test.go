package whole

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/barrier"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/group"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/once"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/workload"
)

// goSession is a session of the Go client. A holder relies on a grant until its context ends.
type goSession struct {
	*tenant
	client *coord.Client
	s      *coord.Session
}

func openGo(p *tenant) session {
	p.name += "-go"
	client := p.NewClient(p.Machines, coord.WithDialer(p.dialerAt(p.host)))
	ctx, cancel := context.WithTimeout(context.Background(), workload.CallTime)
	defer cancel()
	s, err := client.Session(ctx, coord.TTL(p.ttl))
	if err != nil {
		client.Close()
		return nil
	}
	p.note("%s has the session %s", p.name, s.ID())
	return &goSession{p, client, s}
}

func (s *goSession) offers(*thing) bool { return s.s.Context().Err() == nil }

func (s *goSession) close() {
	s.ends(s.s.Close)()
	s.client.Close()
}

// ends returns a function for grant.release.
func (s *goSession) ends(release func(context.Context) error) func() bool {
	return func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), workload.CallTime)
		defer cancel()
		err := release(ctx)
		return err == nil || errors.Is(err, lock.ErrNotHeld)
	}
}

// handle returns the grant for a handle of the client, whose release may be repeated later.
func (s *goSession) handle(held context.Context, token op.Zxid, release func(context.Context) error) *grant {
	g := &grant{token: token, session: s.s.ID(), held: held, alive: s.s.Context(), valid: time.Now().Add(never), abandon: func() {}}
	if !s.disturbed() && held.Err() == nil { // a healthy cluster tells the client of an end at once
		g.confirmed = time.Now().Add(-time.Second)
	}
	g.release = func() bool {
		if s.oneIn(3) {
			defer s.later(func() { s.ends(release)() })
		}
		return s.ends(release)()
	}
	return g
}

func (s *goSession) acquire(a *attempt) (*grant, error) {
	ctx, cancel := context.WithCancel(context.Background())
	impatience := time.AfterFunc(cmp.Or(a.giveUp, max(a.wait, time.Second)), cancel)
	g, err := s.ask(ctx, a, impatience)
	impatience.Stop()
	s.note("%s returns %v", a.client, err)
	taken := func(target error) bool { return errors.Is(err, target) }
	switch {
	case err == nil:
		return g, nil
	case s.disturbed():
		return nil, errUnknown
	case a.giveUp > 0 && a.giveUp < time.Second: // the client may have had the thing for a moment
		h := s.mayHold(a.thing, a.asked)
		s.record(func() { h.Gone = time.Now() })
		time.Sleep(time.Second)
	case slices.ContainsFunc([]error{lock.ErrHeld, context.Canceled, coord.ErrNodeExists, queue.ErrEmpty}, taken),
		slices.ContainsFunc([]error{once.ErrRunning, once.ErrOverdue, once.ErrDone}, taken):
		return nil, errRefused
	}
	return nil, err
}

// ask calls one of the functions that acquire a thing. impatience cancels ctx.
func (s *goSession) ask(ctx context.Context, a *attempt, impatience *time.Timer) (*grant, error) {
	type work = func(context.Context, op.Zxid) error
	within := func(do func(work) error) (*grant, error) { return s.within(do, impatience) }
	switch a.kind {
	case term:
		e := election.New(s.s, a.name, election.Candidate(a.owner), election.Priority(s.Rand.IntN(2)))
		if s.oneIn(2) {
			return within(func(f work) error {
				ctx, cancel := context.WithCancel(ctx)
				defer cancel()
				return e.Run(ctx, func(ctx context.Context, t *election.Term) error {
					defer cancel() // or Run would campaign again
					return f(ctx, t.Token().Zxid)
				})
			})
		}
		t, err := e.Campaign(ctx)
		if err != nil {
			return nil, err
		}
		return s.handle(t.Context(), t.Token().Zxid, t.Resign), nil
	case groupSeat:
		return s.twice(func() (*grant, error) {
			m, err := group.Join(ctx, s.s, a.name, soleID)
			if err != nil {
				return nil, err
			}
			return s.handle(m.Context(), 0, m.Leave), nil
		}, a)
	case instance:
		return s.twice(func() (*grant, error) {
			r, err := discovery.Register(ctx, s.s, discovery.Instance{Service: a.name, ID: soleID, Address: serviceIP, Port: 80})
			if err != nil {
				return nil, err
			}
			return s.handle(r.Context(), 0, r.Close), nil
		}, a)
	case item:
		x, err := queue.New(s.s, a.name).Receive(ctx)
		if err != nil {
			return nil, err
		}
		return s.handle(x.Context(), x.Token, x.Return), nil
	case onceRun:
		r, err := once.New(s.s, a.name, time.Millisecond).Begin(ctx)
		if err != nil {
			return nil, err
		}
		return s.handle(r.Context(), 0, func(ctx context.Context) error { return r.Fail(ctx, "again") }), nil
	case place:
		return within(func(f work) error {
			return barrier.NewDouble(s.s, a.name, 1).Do(ctx, func(ctx context.Context) error { return f(ctx, 0) })
		})
	}
	m := s.mutex(a)
	take := m.Lock
	switch other := oneOf(s.contract, s.things...); {
	case other != a.thing && other.isLock():
		if b := s.begin(other); b != nil {
			return s.lockBoth(ctx, a, b)
		}
	case a.wait == 0:
		take = m.TryLock
	case s.oneIn(2):
		return within(func(f work) error {
			return m.Do(ctx, func(ctx context.Context, token coord.Token) error {
				if a.kind != semaphore && s.oneIn(2) {
					s.threads.Go(func() { s.nest(ctx, a) })
				}
				return f(ctx, token.Zxid)
			})
		})
	}
	h, err := take(ctx)
	if err != nil {
		return nil, err
	}
	return s.handle(h.Context(), h.Token().Zxid, h.Unlock), nil
}

func (s *goSession) mutex(a *attempt) *lock.Mutex {
	switch {
	case a.kind == semaphore:
		return lock.NewSemaphore(s.s, a.name, a.limit, lock.Owner(a.owner))
	case a.shared:
		return lock.NewRW(s.s, a.name, lock.Owner(a.owner)).Reader()
	}
	return lock.New(s.s, a.name, lock.Owner(a.owner), lock.Delay(a.delay), lock.AtLeast(a.atLeast))
}

// within returns the grant under which a function such as Do calls its argument. The release lets that argument return.
func (s *goSession) within(do func(func(context.Context, op.Zxid) error) error, impatience *time.Timer) (*grant, error) {
	granted, done := make(chan *grant), make(chan error, 1)
	go func() {
		done <- do(func(ctx context.Context, token op.Zxid) error {
			if !impatience.Stop() {
				return context.Canceled
			}
			over := make(chan struct{})
			g := s.handle(ctx, token, nil)
			g.abandon = nil
			g.release = func() bool {
				close(over)
				<-done
				return !s.disturbed()
			}
			granted <- g
			<-over
			return nil
		})
	}()
	select {
	case g := <-granted:
		return g, nil
	case err := <-done:
		return nil, cmp.Or(err, context.Canceled)
	}
}

// nest calls Do of the exclusive lock with the context of a Do that holds it. That must not wait for itself.
func (s *goSession) nest(held context.Context, a *attempt) {
	ctx, cancel := context.WithTimeout(held, 500*time.Millisecond)
	defer cancel()
	err := lock.New(s.s, a.name, lock.Owner(a.owner)).Do(ctx, func(context.Context, coord.Token) error { return nil })
	if errors.Is(err, context.DeadlineExceeded) && !s.disturbed() {
		s.Violate("nested call: a Do of %s within a Do of %s has waited for itself: %v", a.dir, a.client, err)
	}
}

// lockBoth acquires two locks in one call, and uses the second in another thread.
func (s *goSession) lockBoth(ctx context.Context, a, b *attempt) (*grant, error) {
	first, second := s.mayHold(a.thing, a.asked), s.mayHold(b.thing, b.asked)
	all, err := oneOf(s.contract, lock.LockAll, lock.LockAll, lock.TryLockAll)(ctx, s.mutex(a), s.mutex(b))
	if !s.disturbed() {
		s.record(func() { first.Gone, second.Gone = time.Now(), time.Now() })
	}
	if err != nil {
		s.finish(b, !s.disturbed())
		return nil, errors.New(err.Error()) // no refusal, because it may be about the other lock
	}
	g := s.handle(all[1].Context(), all[1].Token().Zxid, all[1].Unlock)
	s.threads.Go(func() { s.use(b, g) })
	return s.handle(all[0].Context(), all[0].Token().Zxid, all[0].Unlock), nil
}

// twice sometimes joins again, as a program does to change its data, and then closes the older handle.
func (s *goSession) twice(join func() (*grant, error), a *attempt) (*grant, error) {
	older, err := join()
	if err != nil || !s.oneIn(3) {
		return older, err
	}
	s.note("%s joins again", a.client)
	newer, err := join()
	if err != nil {
		s.mayHold(a.thing, a.asked)
		older.release()
		return nil, err
	}
	s.later(func() { older.release() })
	return newer, nil
}
