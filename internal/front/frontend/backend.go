package frontend

import (
	"context"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Backend is the member, as every front end uses it. Its methods may be called concurrently.
type Backend interface {
	// View returns a state that is as fresh as o says. It waits for that until ctx ends. It must be cheap for Eventual.
	View(ctx context.Context, o op.ReadOptions) (*fsm.View, op.ReadInfo, error)
	// Watch returns a stream of the changes after from that match f. It never blocks. The stream must obey the rules of the
	// state: see watch.History.SetRules.
	Watch(f watch.Filter, from op.Zxid) (*watch.Stream, error)
	// DoLater submits a request. It calls done once, when the request is decided and this member has applied it, perhaps before it
	// returns; done must not block. abandon stops waiting: if it returns true, the request will never take effect and done won't be
	// called. Requests of one caller enter the log in the order of the calls.
	DoLater(r *op.Request, done func(*op.Result)) (abandon func() bool)
	// ViewLater is View without waiting. For Eventual it must call done before it returns. abandon is nil if done was already
	// called, and otherwise works as for DoLater.
	ViewLater(o op.ReadOptions, done func(*fsm.View, op.ReadInfo, error)) (abandon func() bool)
	// ViewNow is View if no wait is necessary; otherwise ok is false. For Eventual this only happens while the member starts.
	ViewNow(o op.ReadOptions) (v *fsm.View, info op.ReadInfo, err error, ok bool)
	// Drive processes what DoLater and ViewLater have queued, on this goroutine if no other does. Without it, that happens with
	// the next request of another caller, or a moment later. The caller must not hold a lock that done takes.
	Drive()
	// KeepAliveLater keeps a session alive, and calls done once the leader has confirmed that, without a limit of time. If done is
	// called without an error, timeout is called as soon as the session's timeout is known. timeout may be nil.
	KeepAliveLater(id op.SessionID, done func(error), timeout func(time.Duration, error))
	// FollowSession calls told with the state of the session, and again whenever this member applies that it was attached, got
	// another timeout, or ended, until stop is called. told must not block.
	FollowSession(id op.SessionID, told func(fsm.SessionChange)) (stop func())

	// Stale reports why the member can't serve current data.
	Stale() (why *op.Error, changed <-chan struct{})
	// NewSubmitter returns a Submitter that passes its results to done.
	NewSubmitter(done func(*op.Result)) Submitter
	// KeepAliveHeard is KeepAliveLater for a keep-alive that arrived some time ago. The session's timeout counts from then.
	KeepAliveHeard(id op.SessionID, ago time.Duration, done func(error), timeout func(time.Duration, error))
	// Access returns the accounts and rules, even while the member doesn't serve.
	Access() *fsm.Access
	// StateMemory returns the bytes that the state takes in memory.
	StateMemory() int64
}
