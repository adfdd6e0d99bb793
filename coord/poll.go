package coord

import (
	"context"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/op"
)

// roomPolicy says what a watch does while its member has no room for it. A watch that waits is
// requested again at its position, while relocation.go searches for another member. To poll, a
// recipe gets the refusal as a gap in the history, after a pause. It then reads its state, and asks
// again.
type roomPolicy uint8

const (
	waitThenFail roomPolicy = iota // the reader needs every event, so the refusal ends the watch
	waitForEver                    // Client.State shows that the watch is behind
	waitThenPoll
	pollAtOnce

	// roomWait is how long a watch waits before it fails or polls.
	roomWait = 15 * time.Second
)

func (p roomPolicy) polls() bool { return p == waitThenPoll || p == pollAtOnce }

// recipePolicy lets the recipes of a session poll at once. If they waited, a holder wouldn't notice
// its loss, nor a waiter its turn. Giving the lock up instead would let any client that fills the
// member's watches take it away.
func (e *engine) recipePolicy(patient bool) roomPolicy {
	if e.open == nil && patient {
		return waitThenPoll
	}
	return pollAtOnce
}

// errNoWatch ends a watch of a recipe that a member has refused. Every watch that may have missed
// changes ends with history_gone, whatever the cause, because its reader must read the state again.
var errNoWatch = &Error{Code: op.HistoryGone, Detail: "the member had no room for the watch, so changes may have been missed"}

// awaitRoom returns the error with which a watch ends after a temporary refusal, or nil if it is to
// be requested again. The caller holds e.mu.
func (e *engine) awaitRoom(s *subscription, why *Error) error {
	if why.Code != op.Overloaded {
		return nil
	}

	if s.policy != pollAtOnce {
		if s.refused.IsZero() {
			s.refused = time.Now()
			e.cfg.log.Warn("a member has refused a watch; it gets no events until there is room", "path", s.want.Path, "error", why)
		}
		e.wantRoom(s)
		if s.policy == waitForEver || time.Since(s.refused) < roomWait {
			return nil
		}
	}

	if !s.policy.polls() {
		return why
	}
	if !e.polled && e.open != nil {
		e.polled = true
		e.cfg.log.Warn("a member has refused a watch; the session's recipes poll until it has room", "session", e.session, "error", why)
	}
	return errNoWatch
}

// pollPause returns the time between two reads. It leaves most of the session's timeout for the read itself.
func (e *engine) pollPause() time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	most := min(e.lease.ttl/4, backoffCap)
	return most/2 + time.Duration(e.cfg.float()*float64(most/2))
}

// nextOrGap is like next, but pauses before it returns errNoWatch.
func (s *subscription) nextOrGap(ctx context.Context) (item, error) {
	it, err := s.next(ctx)
	if err != errNoWatch {
		return it, err
	}
	if wakeup.Sleep(ctx, s.e.pollPause()) != nil {
		err = ctx.Err()
	}
	return item{}, err
}
