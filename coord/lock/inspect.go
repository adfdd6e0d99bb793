package lock

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/hold"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/lock"
)

// Via is a *coord.Client or a *coord.Session.
type Via interface{ Conn() recipe.Conn }

// Info is the state of a lock.
type Info struct {
	Name      string
	Mode      string // "exclusive", "shared" or "semaphore"; "" if the lock has no holders and no waiters
	Slots     int    // size of a semaphore, otherwise 0
	Holders   []coord.Contender
	Waiters   []coord.Contender // in order
	Others    int               // number of holders and waiters that aren't listed; a HeldError lists only the first of more than 100
	KeptAfter coord.Zxid        // token of the last holder, if its minimum hold isn't over yet
	Delayed   *Delayed          // nil if there is no lock delay at the moment
	History   []coord.Tenure    // past holders, newest first: up to 64, for up to a week
}

// Delayed describes a lock delay: the last holder's session was lost, and the lock isn't open to others yet. See Delay.
type Delayed struct {
	Owner string     // only a client with this owner can acquire the lock
	Token coord.Zxid // of the lost holder
	Since time.Time  // when the session was lost
	Until time.Time  // an estimate, because the cluster clock decides
}

func infoOf(i *lock.Info) *Info {
	if i == nil {
		return nil
	}
	info := &Info{
		Name: i.Name, Mode: i.Mode, Slots: i.Slots, Holders: hold.Contenders(i.Holders),
		Waiters: hold.Contenders(i.Waiters), Others: i.Others, KeptAfter: i.MinHoldOf, History: hold.History(i.History),
	}
	if d := i.Delayed; d != nil {
		info.Delayed = &Delayed{d.Owner, d.Token, d.Since.Std(), d.Until.Std()}
	}
	return info
}

// Inspect returns the holders, the waiters and the history of a lock. The error is ErrNoLock if there are none.
func Inspect(ctx context.Context, via Via, name string) (*Info, error) {
	i, err := lock.Inspect(ctx, via.Conn(), name)
	return infoOf(i), err
}

// Names yields the names of the locks below /locks that have holders or waiters, or had some a moment ago, in byte
// order. If it yields an error, that is the last element. If the rules don't let the caller read
// /locks, it yields those that the caller may read.
func Names(ctx context.Context, via Via) iter.Seq2[string, error] {
	return recipe.Names(ctx, via.Conn(), recipe.LocksDir)
}

// Break takes a lock away from the holder with this token, or from the first holder if the token is 0. The history then
// names by as the one who broke it. The next waiter gets the lock with a higher token, without a Delay. The old
// holder's context ends when its client notices the loss. Break also opens a lock that only a Delay or AtLeast keeps
// closed. The error is ErrNotHeld if there is no such holder.
func Break(ctx context.Context, via Via, name string, token coord.Zxid, by string) error {
	_, err := lock.Break(ctx, via.Conn(), name, token, by)
	return err
}

// HeldError is the error if a lock couldn't be acquired because of other holders or waiters. It matches ErrHeld and, if
// a context ended the waiting, that context's error.
type HeldError struct {
	Info *Info // state of the lock at that time; nil if unknown
	err  error
}

// Error describes the holder and the number of waiters.
func (e *HeldError) Error() string { return e.err.Error() }

// Unwrap returns the underlying error.
func (e *HeldError) Unwrap() error { return e.err }

// Holder returns the holder, or the first of several. It returns false if the holder is unknown.
func (e *HeldError) Holder() (coord.Contender, bool) {
	if e.Info == nil || len(e.Info.Holders) == 0 {
		return coord.Contender{}, false
	}
	return e.Info.Holders[0], true
}

// explain converts a lock.HeldError to a HeldError.
func explain(err error) error {
	if o, ok := errors.AsType[*lock.HeldError](err); ok {
		return &HeldError{infoOf(o.Info), err}
	}
	return err
}
