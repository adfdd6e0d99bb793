package coord

import (
	"context"
	"errors"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

// A session that isn't confirmed in time is given up, because its locks may have passed on. An instance or a member of a group
// has nothing to stop, and the cluster keeps its session through an outage. Giving that up would remove all instances when the
// outage ends, so such a session endures: the client goes on trying to resume it.

// Endure implements recipe.Endurer. The time in which the session may have expired is a gap for its Keeper.
func (c conn) Endure(ctx context.Context) {
	e := c.t.e
	overdue := make(chan struct{}, 1)
	e.setEnduring(overdue)
	defer e.expire()
	defer e.setEnduring(nil)
	for inGap := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-overdue:
		}
		e.mu.Lock()
		gap := e.overdue()
		e.mu.Unlock()
		if inGap != (gap != nil) && e.onGap != nil {
			inGap = !inGap
			e.onGap(gap)
		}
	}
}

func (e *engine) setEnduring(overdue chan struct{}) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.enduring = overdue
}

// overdueCheck is the interval in which an enduring session checks whether it was confirmed again.
const overdueCheck = 250 * time.Millisecond

// endures reports whether the session goes on after its deadline, and wakes Endure. It doesn't if members refuse the client,
// because only the attempt to open a session reports that. The caller holds e.mu.
func (e *engine) endures() bool {
	if e.enduring == nil {
		return false
	}
	wakeup.Signal(e.enduring)
	return e.link != nil || !refusesClient(e.lastErr)
}

// refusesClient reports whether err means that further attempts to connect are useless.
func refusesClient(err error) bool {
	return errors.Is(err, ErrDenied) || errors.Is(err, ErrUnauthenticated) || errors.Is(err, endpoint.TooOld)
}

// ReportGap implements recipe.GapReporter.
func (c conn) ReportGap(why error) {
	if report := c.t.e.onGap; report != nil {
		report(why)
	}
}
