// Package election has leader election: of several candidates, one is the leader.
//
//	err := election.Keep(ctx, client.Keeper(nil), "scheduler", func(ctx context.Context, term *election.Term) error {
//		return schedule(ctx, term.Token()) // ctx ends when the leadership is lost
//	}, election.Candidate("host-1"), election.RetryAfter(10*time.Second))
//
// # Guarantees
//
//   - There is at most one leader at a time. Each term has a higher token than all earlier ones. Once a term is
//     over, the service refuses writes that are coord.Fenced with its token.
//   - Candidates become leader in the order of their priority, and within a priority in the order of arrival. A
//     candidate with a higher priority doesn't depose a leader.
//   - Every client can see the leader with a value such as its address, the candidates, and the recent leaders with the
//     reason why each term ended.
//   - Keep and Run campaign again only after their function has returned, so a process never runs the function twice at
//     the same time.
//
// # Limitations
//
// Like a lock, an election can't stop a process. A leader that was suspended may continue to write to other systems
// while there is already another leader. Let these systems refuse old tokens, for example with package fence.
package election

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/background"
	"github.com/coord-kv/coord/coord/internal/hold"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

// Errors to compare with errors.Is.
var (
	// ErrNotLeader: the term is over. The leader has resigned, its session has ended, or a client has transferred the
	// leadership.
	ErrNotLeader error = &coord.Error{Code: op.NotHolder}
	// ErrNoCandidate: there is no candidate with this id.
	ErrNoCandidate error = &coord.Error{Code: op.NotLeaderCandidate}
	// ErrStands: this session is already the leader, with the same candidate id.
	ErrStands error = &coord.Error{Code: op.LockHeld}
	// ErrMixed: the election has candidates of another client library that are incompatible or don't support
	// priorities.
	ErrMixed error = &coord.Error{Code: op.MixedDialect}
	// ErrNoElection: the election has no candidates and no recent history.
	ErrNoElection error = &coord.Error{Code: op.NoLock}
)

// Option is an option of a candidate.
type Option func(*lock.Candidacy)

// Candidate sets the candidate's id, which people see and which Transfer needs. The default is the session's ID. The
// maximum is 512 bytes.
func Candidate(id string) Option { return func(c *lock.Candidacy) { c.ID = id } }

// Value sets a text that clients can read while the candidate is the leader, such as its address. The maximum is 4 KiB.
func Value(value string) Option { return func(c *lock.Candidacy) { c.Value = value } }

// Priority sets the priority of the candidate, from -1,000,000 to 1,000,000. Higher ones become leader first. The
// default is 0.
func Priority(n int) Option { return func(c *lock.Candidacy) { c.Priority = n } }

// Scheme shares the election with the clients of a ZooKeeper library that use the same directory, whoever comes first:
// "curator-latch" for Curator's LeaderLatch, "curator-mutex" for its LeaderSelector, or "kazoo" for kazoo's Election. A Priority
// is refused. Their leaders have no term, so Leader and Observe don't report them.
func Scheme(name string) Option { return func(c *lock.Candidacy) { c.Scheme = name } }

// OnWait sets a function to call with the number of candidates ahead, whenever it changes. The campaigning goroutine
// calls it.
func OnWait(f func(ahead int)) Option { return func(c *lock.Candidacy) { c.Waiting = f } }

// Election is an election in which a session can be a candidate. It has no resources and needs no closing. It is safe
// for concurrent use.
type Election struct {
	s *coord.Session
	c lock.Candidacy
}

// New returns an election, without starting a candidacy. The name is one path segment below /elections, or the path of
// a directory, which begins with a slash. An invalid name or option is reported by the methods.
func New(s *coord.Session, name string, opts ...Option) *Election {
	e := &Election{s, lock.Candidacy{Name: name}}
	for _, o := range opts {
		o(&e.c)
	}
	return e
}

// Campaign makes the session a candidate, and returns when it is the leader. When ctx ends, Campaign withdraws the
// candidate, in the background if need be, and the error matches ctx's error. If Transfer to another candidate removes
// this one, it enters the wait queue again at the end.
func (e *Election) Campaign(ctx context.Context) (_ *Term, err error) {
	ctx, end := recipe.Trace(ctx, e.s.Conn(), "election", e.c.Name)
	defer func() { end(err) }()

	won, err := background.Obtain(ctx, e.s.Conn(), func(ctx context.Context) (*lock.Term, error) {
		c := e.c
		c.Grace = max(c.Grace, e.s.TTL())
		c.Waiting = background.InCaller(ctx, c.Waiting)
		r, err := lock.NewElection(e.s.Conn(), c)
		if err != nil {
			return nil, err
		}
		return r.Campaign(ctx)
	}, func(ctx context.Context, t *lock.Term) error { return t.Resign(ctx) })
	if err != nil {
		return nil, err
	}
	dir, err := recipe.Dir(recipe.ElectionsDir, e.c.Name)
	token := coord.Token{Dir: dir, Zxid: won.Token, Term: true}
	t := &Term{id: won.ID, token: token, won: won, hold: hold.Begin(e.s, recipe.KindTerm, e.c.Name, won.Lost)}
	background.CountGrant(t.Context())
	return t, err
}

// Run campaigns, and calls lead whenever the candidate is the leader. lead's context ends with ctx, and as soon as the
// client can't prove any more that it is the leader. lead should then return soon, and Run campaigns again. Run ignores
// what lead returned in this case.
//
// Run also campaigns again after a step-down: a call of Term.Resign by lead or another goroutine.
// It begins at most one such term a second.
//
// Run resigns and returns in these cases:
//
//   - lead returns while it is still the leader: Run returns lead's error.
//   - lead fails, and Resign was called, as in a deferred call: Run returns lead's error.
//     context.Canceled, ErrNotLeader and coord.ErrStaleToken are no failures here.
//   - ctx ends: Run returns its cause.
//   - The session ends: Run returns coord.ErrSessionExpired or coord.ErrClosed.
func (e *Election) Run(ctx context.Context, lead func(ctx context.Context, term *Term) error) error {
	_, err := e.run(ctx, lead)
	return err
}

// outcome says how a term has ended.
type outcome int

const (
	interrupted outcome = iota // the function's result doesn't count
	steppedDown                // the same, because of a call of Resign
	returned                   // the function has returned while it was the leader, or has failed and resigned
)

// run is Run. The outcome is interrupted unless the error is the result of lead.
func (e *Election) run(ctx context.Context, lead func(context.Context, *Term) error) (outcome, error) {
	for {
		t, err := e.Campaign(ctx)
		if err != nil {
			return interrupted, err
		}

		began := time.Now()
		how, err := t.lead(ctx, e.s, lead)
		if how == steppedDown {
			e.pauseAfter(ctx, began)
		}

		switch {
		case e.s.Context().Err() != nil:
			return interrupted, context.Cause(e.s.Context())
		case ctx.Err() != nil:
			return interrupted, context.Cause(ctx)
		case how == returned:
			return how, err
		}
	}
}

// minTermInterval keeps a function that resigns at once from running in a busy loop.
const minTermInterval = time.Second

// pauseAfter follows a step-down from a term.
func (e *Election) pauseAfter(ctx context.Context, began time.Time) {
	if ctx.Err() == nil {
		recipe.Log(e.s.Conn()).Warn("campaigning again after Resign; to stop instead, return without calling Resign",
			"election", e.c.Name)
	}

	ctx, cancel := hold.Within(ctx, e.s.Context())
	defer cancel()
	_ = wakeup.Sleep(ctx, minTermInterval-time.Since(began)) // the caller checks both contexts
}

// isFailure reports whether the result of a leader's function is an error that the end of its term
// doesn't explain.
func isFailure(result error) bool {
	explained := errors.Is(result, context.Canceled) || errors.Is(result, ErrNotLeader) || errors.Is(result, coord.ErrStaleToken)
	return result != nil && !explained
}

// lead calls f, and ends the term, also if f panics.
func (t *Term) lead(ctx context.Context, s *coord.Session, f func(context.Context, *Term) error) (how outcome, err error) {
	within, cancel := t.hold.Within(ctx)
	defer cancel()
	defer func() { how, err = t.finish(ctx, err) }()

	ended, err := background.CountFunction(s.Conn())
	if err != nil {
		return interrupted, err
	}
	defer ended()

	return returned, f(within, t)
}

// finish ends the term after its function has returned this result.
func (t *Term) finish(ctx context.Context, result error) (outcome, error) {
	if r := t.resignation.Load(); r != nil {
		return t.afterResign(ctx, r, result), result
	}

	err := t.Resign(ctx)
	switch {
	case errors.Is(err, ErrNotLeader), t.won.Transferred():
		return interrupted, result
	case err != nil:
		return returned, errors.Join(result, fmt.Errorf("couldn't resign: %w", err))
	}
	return returned, result
}

// afterResign is finish for a term whose Resign was called before the function returned. It waits
// for that call, so that neither the result of the call nor the outcome depends on a race.
func (t *Term) afterResign(ctx context.Context, r *resignation, result error) outcome {
	late, stop := background.Graced(ctx)
	defer stop()
	select {
	case <-r.done:
	case <-late.Done():
		return interrupted
	}

	if r.err != nil {
		_ = t.Resign(ctx) // if the term outlasts this too, the next campaign reports it
		return interrupted
	}

	switch {
	case t.won.Transferred():
		return interrupted
	case isFailure(result):
		return returned
	}
	return steppedDown
}

// Term is the time for which a candidate is the leader, until it resigns or loses the leadership.
type Term struct {
	id    string
	token coord.Token
	won   *lock.Term
	hold  *hold.Hold

	resignation atomic.Pointer[resignation] // nil until Resign is called
}

// resignation is the first call of a term's Resign.
type resignation struct {
	done chan struct{} // closed when err is set
	err  error
}

// Candidate returns the id of the leader.
func (t *Term) Candidate() string { return t.id }

// Token returns the fencing token. It is higher than the tokens of all earlier terms.
func (t *Term) Token() coord.Token { return t.token }

// Context returns a context that ends with the term, and as soon as the client can't prove any more that it is the
// leader. Its cause is context.Canceled after Resign, otherwise ErrNotLeader or coord.ErrSessionExpired.
func (t *Term) Context() context.Context { return t.hold.Context() }

// Resign ends the context and the term, and withdraws the candidate. If the term was already lost, the error is
// ErrNotLeader or coord.ErrSessionExpired. If ctx ends before the response arrives, the error is ctx's. The client then
// goes on trying to resign, and the term ends with the session at the latest.
//
// Call Resign also after the context has ended, once the work has stopped: after a Transfer, the next leader waits for it.
// Resign doesn't wait for the function of Run or Keep, so a call from another goroutine lets the
// next leader begin while that function is still stopping.
func (t *Term) Resign(ctx context.Context) error {
	// The call is recorded before the context ends, so Run knows why its function has returned.
	r := &resignation{done: make(chan struct{})}
	t.resignation.CompareAndSwap(nil, r)
	defer close(r.done)

	r.err = t.hold.Release(ctx, t.won.Resign)
	return r.err
}

// Via is a *coord.Client or a *coord.Session.
type Via interface{ Conn() recipe.Conn }

// Leader describes the leader. Its zero value means that there is none.
type Leader struct {
	Candidate string
	Value     string
	Token     coord.Zxid // of the term
	Session   string
	Since     time.Time // by the cluster clock
}

func leaderOf(l lock.Leader) Leader {
	if l.Token == 0 {
		return Leader{}
	}
	return Leader{l.ID, l.Value, l.Token, l.Session.String(), l.Since.Std()}
}

// Leader returns the leader, or the zero Leader if there is none.
func (e *Election) Leader(ctx context.Context) (Leader, error) { return LeaderOf(ctx, e.s, e.c.Name) }

// LeaderOf returns the leader of an election, or the zero Leader if there is none.
func LeaderOf(ctx context.Context, via Via, name string) (Leader, error) {
	l, err := lock.LeaderOf(ctx, via.Conn(), name)
	return leaderOf(l), err
}

// Observe follows the leader. See the function Observe.
func (e *Election) Observe(ctx context.Context) iter.Seq2[Leader, error] {
	return Observe(ctx, e.s, e.c.Name)
}

// Observe yields the current leader, and then each new one. Between two leaders it may yield the zero Leader, which
// means that there is none. A leader that was replaced quickly may be left out. If it yields an error, that is the last
// element: ctx's error, or the reason why the Client or Session has ended.
func Observe(ctx context.Context, via Via, name string) iter.Seq2[Leader, error] {
	return func(yield func(Leader, error) bool) {
		o, err := lock.Observe(via.Conn(), name)
		for err == nil {
			var l lock.Leader
			if l, err = o.Next(ctx); err == nil && !yield(leaderOf(l), nil) {
				return
			}
		}
		yield(Leader{}, err)
	}
}

// Info is the state of an election.
type Info struct {
	Name       string
	Leader     Leader
	Candidates []coord.Contender // without the leader, in the order of the wait queue
	History    []coord.Tenure    // past leaders, newest first: up to 64, for up to a week
}

// Inspect returns the leader, the candidates and the history. See the function Inspect.
func (e *Election) Inspect(ctx context.Context) (*Info, error) { return Inspect(ctx, e.s, e.c.Name) }

// Inspect returns the leader, the candidates and the history of an election. The error is ErrNoElection if there are
// none.
func Inspect(ctx context.Context, via Via, name string) (*Info, error) {
	i, err := lock.InspectElection(ctx, via.Conn(), name)
	if err != nil {
		return nil, err
	}
	return &Info{i.Name, leaderOf(i.Leader), hold.Contenders(i.Waiters), hold.History(i.History)}, nil
}

// Names yields the names of the elections below /elections that have candidates, or had some a moment ago, in byte
// order. If it yields an error, that is the last element. If the rules don't let the caller read
// /elections, it yields those that the caller may read.
func Names(ctx context.Context, via Via) iter.Seq2[string, error] {
	return recipe.Names(ctx, via.Conn(), recipe.ElectionsDir)
}

// Transfer makes another candidate the next leader, whatever its priority: the one whose id is to. The history names by as
// the one who did this. The error is ErrNoCandidate if there is no such candidate.
//
// Transfer doesn't wait. It ends the old leader's context, and the new term begins when that leader has resigned, as Run
// does after its function has returned. A leader that hasn't resigned after its session's TTL, but at least 15 seconds, is
// removed. With Run, the old leader becomes a candidate again, behind the others.
//
// The transfer is forced if the caller may not create nodes in the election. The new term then
// begins while the old leader is still stopping.
func Transfer(ctx context.Context, via Via, name, to, by string) error {
	_, err := lock.Transfer(ctx, via.Conn(), name, to, by)
	return err
}
