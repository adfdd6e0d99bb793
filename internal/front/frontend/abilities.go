package frontend

import (
	"context"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/health"
	"github.com/coord-kv/coord/internal/protocol/history"
	"github.com/coord-kv/coord/op"
)

// Abilities is what a member can do beyond api.Backend. That interface is released, and programs outside of coord implement it, so it
// can't grow. A front end therefore finds each ability by a type assertion, and has a fallback.
//
// A failed assertion is silent. So assert only the interfaces of this file, which internal/server checks at compile time.
type Abilities interface {
	StaleReporter
	SubmitterMaker
	KeepAliveHearer
	UrgentKeeper
	AccessProvider
	Surveyor
	StopJudge
	JournalKeeper
	JournalFinder
	StateSizer
}

// StaleReporter reports why it can't serve current data.
type StaleReporter interface {
	Stale() (why *op.Error, changed <-chan struct{})
}

// SubmitterMaker has a Submitter of its own.
type SubmitterMaker interface {
	NewSubmitter(done func(*op.Result)) Submitter
}

// KeepAliveHearer has KeepAliveLater for a keep-alive that arrived some time ago. The session's timeout counts from then.
type KeepAliveHearer interface {
	KeepAliveHeard(id op.SessionID, ago time.Duration, done func(error), timeout func(time.Duration, error))
}

// UrgentKeeper has KeepAlive without the wait for a tick, which would limit a client to a few grants a second.
type UrgentKeeper interface {
	KeepAliveNow(ctx context.Context, id op.SessionID) (time.Duration, error)
}

// AccessProvider has its accounts and rules even while it doesn't serve.
type AccessProvider interface {
	Access() *fsm.Access
}

// Surveyor fetches the conditions of the other members.
type Surveyor interface {
	Survey(ctx context.Context) (reported map[uint64][]op.MemberCondition, silent []uint64)
}

// StopJudge decides whether it is the member's turn to stop.
type StopJudge interface {
	MayStop(health.StopRequest) health.StopVerdict
}

// JournalKeeper returns its journal, or nil if it has none.
type JournalKeeper interface {
	Journal() history.Journal
}

// JournalFinder asks the other members about their journals.
type JournalFinder interface {
	FurtherJournal(ctx context.Context, path string, recursive bool) (member string, horizon history.Moment)
}

// StateSizer returns the bytes that its state takes in memory.
type StateSizer interface {
	StateMemory() int64
}
