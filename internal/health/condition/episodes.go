package condition

import (
	"slices"
	"time"
)

// A fault that is over at each look still counts if it keeps coming back. The alerts CoordFaultRecurs and CoordMemberRestarts have
// the same numbers.
const (
	// RecurrenceWindow is the time in which episodes are counted.
	RecurrenceWindow = 2 * time.Hour

	recurrences  = 6                // more than an upgrade and its rollback cause
	recurrenceIn = 20 * time.Minute // without another episode in this time, the fault counts as repaired
	maxEpisodes  = 1000
)

// Episodes has the times at which a fault has begun, the oldest first.
type Episodes []time.Time

// With returns the episodes with another one, and without those that no longer count.
func (e Episodes) With(now time.Time) Episodes {
	e = e.recent(now)
	return append(e[max(0, len(e)+1-maxEpisodes):], now)
}

// Recurring returns the number of recent episodes if the fault keeps coming back, and otherwise 0.
func (e Episodes) Recurring(now time.Time) int {
	e = e.recent(now)
	if len(e) < recurrences || now.Sub(e[len(e)-1]) > recurrenceIn {
		return 0
	}
	return len(e)
}

// recent also leaves out episodes from the future, which a wrong clock has left.
func (e Episodes) recent(now time.Time) Episodes {
	return slices.DeleteFunc(slices.Clone(e), func(at time.Time) bool { return at.After(now) || now.Sub(at) > RecurrenceWindow })
}
