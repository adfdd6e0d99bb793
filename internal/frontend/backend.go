package frontend

import (
	"context"
	"io"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Backend is the member, as the front ends use it. Its methods may be called concurrently.
type Backend interface {
	// Reads.

	// View returns a state that is as fresh as o says. It waits for that until ctx ends. It must be
	// cheap for Eventual.
	View(ctx context.Context, o op.ReadOptions) (*fsm.View, op.ReadInfo, error)
	// ViewLater is View without waiting. For Eventual it must call done before it returns. abandon
	// is nil if done was already called, and otherwise works as for DoLater.
	ViewLater(o op.ReadOptions, done func(*fsm.View, op.ReadInfo, error)) (abandon func() bool)
	// ViewNow is View if no wait is necessary; otherwise ok is false. For Eventual this only
	// happens while the member starts.
	ViewNow(o op.ReadOptions) (v *fsm.View, info op.ReadInfo, err error, ok bool)
	// Watch returns a stream of the changes after from that match f. It never blocks. The stream
	// must obey the rules of the state: see watch.History.SetRules.
	Watch(f watch.Filter, from op.Zxid) (*watch.Stream, error)
	// Access returns the accounts and rules, even while the member doesn't serve. It returns nil
	// while the member loads its data.
	Access() *fsm.Access
	// Journal returns nil if the member has none.
	Journal() history.Journal
	// FurtherJournal returns another member whose journal reaches back further, or "".
	FurtherJournal(ctx context.Context, path string, recursive bool) (member string, horizon history.Moment)
	// WriteBackup writes a backup of a state that View has just returned.
	WriteBackup(w io.Writer, v *fsm.View) error

	// Writes.

	// Do returns once the request is decided and this member has applied it, so that the client can
	// read its own write here. If ctx ends first, the request may still take effect, and Result.Err
	// has the outcome unknown. The Backend sets the Tag.
	Do(ctx context.Context, r *op.Request) *op.Result
	// DoLater submits a request. It calls done once, when the request is decided and this member
	// has applied it, perhaps before it returns; done must not block. abandon stops waiting: if it
	// returns true, the request will never take effect and done won't be called. Requests of one
	// caller enter the log in the order of the calls.
	DoLater(r *op.Request, done func(*op.Result)) (abandon func() bool)
	// NewSubmitter returns a Submitter that passes its results to done.
	NewSubmitter(done func(*op.Result)) Submitter
	// Drive processes what DoLater and ViewLater have queued, on this goroutine if no other does.
	// Without it, that happens with the next request of another caller, or a moment later. The
	// caller must not hold a lock that done takes.
	Drive()

	// Sessions.

	// KeepAlive keeps a session alive and returns once the leader has confirmed that. The session
	// then lives at least for the returned timeout from the time of the call.
	KeepAlive(ctx context.Context, id op.SessionID) (timeout time.Duration, err error)
	// KeepAliveNow is KeepAlive without the wait for a tick, which would limit a client to a few
	// grants a second.
	KeepAliveNow(ctx context.Context, id op.SessionID) (time.Duration, error)
	// KeepAliveLater keeps a session alive, and calls done once the leader has confirmed that,
	// without a limit of time. If done is called without an error, timeout is called as soon as the
	// session's timeout is known. timeout may be nil.
	KeepAliveLater(id op.SessionID, done func(error), timeout func(time.Duration, error))
	// KeepAliveHeard is KeepAliveLater for a keep-alive that arrived some time ago. The session's
	// timeout counts from then.
	KeepAliveHeard(id op.SessionID, ago time.Duration, done func(error), timeout func(time.Duration, error))
	// TimeLeft returns the time until the leader expires the session if no keep-alive arrives.
	TimeLeft(ctx context.Context, id op.SessionID) (time.Duration, error)
	// FollowSession calls told with the state of the session, and again whenever this member
	// applies that it was attached, got another timeout, or ended, until stop is called. told must
	// not block.
	FollowSession(id op.SessionID, told func(fsm.SessionChange)) (stop func())

	// The member and its cluster.

	// Status returns the member's status. It is called a few times a second, and by probes.
	Status() op.Status
	// Stale returns why the member can't serve current data; see [Frontend.Stale].
	Stale() (why *op.Error, changed <-chan struct{})
	// StateMemory returns the bytes that the state takes in memory.
	StateMemory() int64
	// Survey fetches the conditions of the other members.
	Survey(ctx context.Context) (reported map[uint64][]op.MemberCondition, silent []uint64)
	// MayStop decides whether it is the member's turn to stop.
	MayStop(health.StopRequest) health.StopVerdict
	// TransferTo makes the named member the leader, and waits until it leads.
	TransferTo(ctx context.Context, name string) error
	// Upgrade raises the state to the newest version that this member supports, and waits until
	// that is done. If connected members don't support that version, it returns their names and
	// changes nothing.
	Upgrade(ctx context.Context) (older []string, err error)
}
