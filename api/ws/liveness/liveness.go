// Package liveness has the rules for a session that lives on a connection. It has no sockets, goroutines or clock: a front end
// reports what has happened and when, and asks what to do.
//
//   - Every frame proves that the client is alive. The front end passes that on to the leader in keep-alives: one at a time, and
//     at most one in a third of the timeout unless a ping waits.
//   - A ping is answered only after the leader has confirmed a keep-alive that began after the ping.
//   - If no keep-alive is confirmed for half of the timeout, the connection ends, so that the client can try another member.
//   - The connection ends when another connection takes the session over.
//   - The client learns that its session has ended before it sees that the session's nodes are gone.
package liveness

import (
	"errors"
	"math"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// Never is later than any time.
const Never time.Duration = math.MaxInt64

// Session is the session of one connection. The zero value is a connection without a session, for which nothing is ever due.
// All times are durations since an origin that the caller chooses.
//
// It isn't safe for concurrent use, except for ID and Epoch, which only Open changes.
type Session struct {
	id      op.SessionID
	epoch   uint64
	timeout time.Duration

	heard        time.Duration // arrival of the latest frame
	began        time.Duration // start of the latest keep-alive
	waitingSince time.Duration // start of the first keep-alive since the last confirmation; valid if unconfirmed is set
	pings        []Ping        // wait for the next keep-alive
	ended        *op.Error

	inFlight    bool // between Start and Finish
	unconfirmed bool
	leaving     bool
}

// Ping is a client's request for a confirmation.
type Ping struct {
	ID uint64
	At time.Duration
}

// KeepAlive is a keep-alive on its way to the leader. Reusing it avoids allocations.
type KeepAlive struct {
	Age   time.Duration // of the client's latest frame; the leader counts the timeout from that frame
	Pings []Ping
}

// Open records that the session was opened or resumed on this connection. That counts as a confirmed keep-alive.
func (s *Session) Open(id op.SessionID, epoch uint64, timeout, now time.Duration) {
	s.id = id
	s.epoch = epoch
	s.timeout = timeout
	s.began = now
}

// ID returns the session's ID, or 0 before Open.
func (s *Session) ID() op.SessionID { return s.id }

// Epoch returns the number of this connection's attachment to the session.
func (s *Session) Epoch() uint64 { return s.epoch }

// Timeout returns the session's current timeout.
func (s *Session) Timeout() time.Duration { return s.timeout }

// Heard records the arrival of a frame.
func (s *Session) Heard(now time.Duration) { s.heard = now }

// LastHeard returns the arrival time of the latest frame.
func (s *Session) LastHeard() time.Duration { return s.heard }

// Ping adds a ping to the next keep-alive. Call it only after Open.
func (s *Session) Ping(p Ping) { s.pings = append(s.pings, p) }

// Pinged reports whether pings wait for the next keep-alive.
func (s *Session) Pinged() bool { return len(s.pings) > 0 }

// Due reports whether a keep-alive must start.
func (s *Session) Due(now time.Duration) bool { return now >= s.dueAt() }

func (s *Session) dueAt() time.Duration {
	switch {
	case s.id == 0 || s.inFlight:
		return Never
	case s.Pinged():
		return 0
	case s.heard > s.began:
		return s.began + s.timeout/3
	}
	return Never
}

// Start fills k with the keep-alive that is due. The caller sends it, and passes the result to Finish.
func (s *Session) Start(k *KeepAlive, now time.Duration) {
	s.inFlight, s.began = true, now
	if !s.unconfirmed {
		s.unconfirmed, s.waitingSince = true, now
	}
	k.Age = now - s.heard
	k.Pings, s.pings = s.pings, k.Pings[:0]
}

// Finish records the result of k, and leaves in k.Pings those that may now be answered. After a failure, the pings wait for the
// next keep-alive. If the session has expired, they get no response, because the end of the session is reported instead.
func (s *Session) Finish(k *KeepAlive, err error) {
	s.inFlight = false
	switch {
	case err == nil:
		s.unconfirmed = false
	case errors.Is(err, &op.Error{Code: op.SessionExpired}):
		k.Pings = k.Pings[:0]
	default:
		s.pings, k.Pings = append(k.Pings, s.pings...), nil
	}
}

// Lost reports whether the connection must end because no keep-alive was confirmed for half of the timeout.
func (s *Session) Lost(now time.Duration) bool { return now >= s.lostAt() }

func (s *Session) lostAt() time.Duration {
	if !s.unconfirmed {
		return Never
	}
	return s.waitingSince + s.timeout/2 + 1
}

// Next returns the first time at which Due or Lost is true if nothing else happens. It may be in the past, or Never.
func (s *Session) Next() time.Duration { return min(s.dueAt(), s.lostAt()) }

// Leave records that the client is ending the session itself, so that the end is no error.
func (s *Session) Leave() { s.leaving = true }

// Leaving reports whether Leave was called.
func (s *Session) Leaving() bool { return s.leaving }

// Apply records a change of the session in the replicated state. If the connection must end, it returns why: SessionExpired or
// Superseded.
func (s *Session) Apply(change fsm.SessionChange) *op.Error {
	switch {
	case change.Ended && s.leaving:
	case change.Ended:
		s.ended = &op.Error{Code: op.SessionExpired, Outcome: op.Decided, Detail: "the session has ended"}
		return s.ended
	case change.Epoch > s.epoch:
		return op.Errorf(op.Superseded, "the session was resumed on another connection")
	default:
		s.timeout = change.Timeout
	}
	return nil
}

// Ended returns an error if the session has ended without Leave. A member reports the end before states and events show the
// deletion of the session's nodes. So check Ended after taking a state or events, and send them only if it returns nil: then a
// client never sees that its nodes are gone while its session seems to be alive.
func (s *Session) Ended() *op.Error { return s.ended }
