package coord

import "time"

// sessionDeadline computes the time until which a session is known to be alive. It reads no clock.
//
// A confirmation proves that the leader was still the leader after it had received the keep-alive. The session then stays
// alive for its timeout, counted from a moment after the keep-alive was sent. The client counts from the time of sending, which
// is earlier, and subtracts a reserve for the drift between its clock and the leader's.
type sessionDeadline struct {
	ttl   time.Duration
	until time.Time
	pings []ping // unconfirmed, oldest first; at most maxPings
}

type ping struct {
	id uint64
	at time.Time
}

const (
	// driftShare sets the reserve for clock drift to one hundredth of the timeout. The clocks of real machines drift apart by
	// about a ten-thousandth.
	driftShare = 100
	// maxPings limits the remembered keep-alives. The oldest are dropped first, because newer ones prove more.
	maxPings = 16
	// pingsPerTTL is the number of keep-alives per timeout. Several may be lost.
	pingsPerTTL = 5
	// stopTime is the longest that the work under a grant gets to stop before its session ends.
	stopTime = 3 * time.Second
)

// begun records that the session was opened or resumed by a Hello sent at the time at.
func (l *sessionDeadline) begun(at time.Time, ttl time.Duration) {
	l.ttl = ttl
	l.prove(at)
	l.pings = l.pings[:0]
}

// sent records a keep-alive.
func (l *sessionDeadline) sent(id uint64, at time.Time) {
	if len(l.pings) == maxPings {
		copy(l.pings, l.pings[1:])
		l.pings = l.pings[:maxPings-1]
	}
	l.pings = append(l.pings, ping{id, at})
}

// confirmed records the confirmation of a keep-alive. It ignores an unknown ID.
func (l *sessionDeadline) confirmed(id uint64, ttl time.Duration) {
	for i, p := range l.pings {
		if p.id == id {
			l.ttl = ttl
			l.prove(p.at)
			// The older keep-alives go too: their confirmations would prove less.
			l.pings = append(l.pings[:0], l.pings[i+1:]...)
			return
		}
	}
}

func (l *sessionDeadline) prove(at time.Time) {
	// The deadline never moves back. What the cluster has promised holds even after the timeout is shortened.
	if until := at.Add(l.ttl - l.ttl/driftShare); until.After(l.until) {
		l.until = until
	}
}

// slept moves all recorded times back by d, because the local clock stood still for that long.
func (l *sessionDeadline) slept(d time.Duration) {
	l.until = l.until.Add(-d)
	for i := range l.pings {
		l.pings[i].at = l.pings[i].at.Add(-d)
	}
}

// stopBy returns when the work under a grant must be told to stop. An earlier time would cost
// holders their grants in shorter outages.
func (l *sessionDeadline) stopBy() time.Time { return l.until.Add(-min(l.ttl/6, stopTime)) }

// interval returns the time between two keep-alives.
func (l *sessionDeadline) interval() time.Duration { return l.ttl / pingsPerTTL }

// unconfirmed reports whether a confirmation is overdue at now: about three keep-alives have no response.
func (l *sessionDeadline) unconfirmed(now time.Time) bool {
	return l.until.Sub(now) < l.ttl-3*l.interval()
}
