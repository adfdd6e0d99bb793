package coord

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
)

// A member whose machine has frozen closes no connection, and looks like a slow one. A short timeout would drop both. So the
// engine has a long timeout, and before that only suspects the member. It leaves if another one completes a whole handshake while
// this one still hasn't answered a ping. A slow link to all members, or a pause of this process, delays both alike.

const (
	// clientSilence is how long a member may send nothing while a Client waits for it. Then the engine sends a ping, and after
	// the same time without a response it closes the connection.
	clientSilence = 5 * time.Second
	// waitingSilence is the time after which the ping is sent if the engine waits for something, and may have another member to go to.
	waitingSilence = 2 * time.Second
	// pingTime is the least time that a ping may take before the engine tries another member.
	pingTime = 500 * time.Millisecond
	// confirmTime is the same for a keep-alive. It outlasts an election, and leaves coord lock time
	// to move with the default ttl.
	confirmTime = 4 * time.Second
	// failoverDelay is the time between the attempts at two other addresses, one of which may belong to the same member.
	failoverDelay = 100 * time.Millisecond
	// largeTransfer is the number of bytes in transit that can hold up a keep-alive on a narrow link.
	largeTransfer = 16 << 10
)

var (
	errSilent      = errors.New("the member doesn't answer pings")
	errUnconfirmed = errors.New("the member is connected, but no leader has confirmed the session for a while")
)

// detector is the failure detector for the member of one connection. It is guarded by engine.mu.
type detector struct {
	others      bool          // a new connection may lead to another member
	patience    time.Duration // pingTime, or the duration of this connection's handshake if that is longer
	probed      time.Time     // when the member was last sent a WebSocket ping
	triedOthers time.Time     // when the engine last began to try other members
	quit        error         // why the engine has closed the connection; may be nil
	better      string        // address of a member with room for the watches; "" for none

	spare     *contact    // on which another member has answered instead; may be nil
	keepSpare func() bool // reports whether spare is still open, and keeps it so
}

// resetDetector is called for a new connection, with the duration of its handshake.
func (e *engine) resetDetector(handshake time.Duration) {
	others := e.cfg.finder.single() || len(e.cfg.finder.configured) > 1
	e.mu.Lock()
	defer e.mu.Unlock()
	e.detector = detector{others: others, patience: max(pingTime, handshake)}
}

// alive records that n bytes have arrived from the member.
func (e *engine) alive(n int) {
	e.heard.Store(int64(time.Since(e.born)))
	e.arriving.Add(int64(n))
}

func (e *engine) lastHeard() time.Time { return e.born.Add(time.Duration(e.heard.Load())) }

// checkSilence reports whether to send a ping, and when to check again. It sets e.quit if the member was silent for too long. The
// caller holds e.mu.
func (e *engine) checkSilence(now time.Time) (probe bool, next time.Time) {
	limit, heard := clientSilence, e.lastHeard()
	if e.open != nil {
		limit = min(limit, e.lease.interval())
	}
	ask := limit
	if e.others && e.p.busy() {
		ask = min(ask, waitingSilence)
	}
	if !e.probed.After(heard) {
		next = heard.Add(ask)
		if now.Before(next) {
			return false, next
		}
		e.probed = now
		return true, now.Add(ask)
	}
	end := later(e.probed.Add(limit), heard.Add(2*limit))
	switch {
	case now.Before(end):
		return false, now.Add(min(end.Sub(now), ask)) // the response doesn't wake the writer
	case now.Sub(end) > pingTime: // this process was paused or idle, and the response may be unread
		e.probed = now
		return true, now.Add(ask)
	}
	e.quit = errSilent
	return false, now
}

// suspicion returns a reason to prefer another member, and from when on it applies. The time is zero if there is no reason. The caller
// holds e.mu.
func (e *engine) suspicion() (from time.Time, why error) {
	silent := e.probed.After(e.lastHeard())
	if !e.others || (!silent && len(e.lease.pings) == 0) {
		return from, nil
	}
	writing := e.p.writing()
	// A write can delay the response to a ping: on a narrow link, or while the member waits for its disk. Leaving could also make
	// its outcome unknown.
	if silent && writing == 0 {
		return e.probed.Add(e.patience), errSilent
	}
	if len(e.lease.pings) > 0 && writing+int(e.arriving.Load()) < largeTransfer {
		return e.lease.pings[0].at.Add(max(confirmTime, e.lease.ttl/4)), errUnconfirmed
	}
	return from, nil
}

// checkSuspicion reports whether to try other members, once for each suspicion. If one applies only
// later, it calls until with that time. The caller holds e.mu.
func (e *engine) checkSuspicion(now time.Time, until func(time.Time)) (due bool) {
	switch from, why := e.suspicion(); {
	case why == nil || !e.triedOthers.Before(from):
	case now.Before(from):
		until(from)
	default:
		e.triedOthers, due = now, true
	}
	return due
}

// suspectedSince returns the suspicion if it has applied since that time. The caller holds e.mu.
func (e *engine) suspectedSince(since time.Time) (why error) {
	if from, why := e.suspicion(); !from.After(since) {
		return why
	}
	return nil
}

// tryOthers closes l if another member answers, and the suspicion remains. The engine then uses the
// new connection, because a balancer could lead a further one to the silent member.
func (e *engine) tryOthers(ctx context.Context, l transport) {
	e.mu.Lock()
	at, since := e.failed, e.triedOthers
	e.mu.Unlock()
	c := e.findOther(ctx, at, l.member(), since)
	if c == nil {
		return
	}

	// After a pause of this process, both responses arrive together. If l breaks meanwhile, c is
	// needed all the more.
	_ = wakeup.Sleep(ctx, failoverDelay)
	e.mu.Lock()
	why := e.suspectedSince(since)
	if why != nil {
		unused, cancel := context.WithCancel(e.life)
		time.AfterFunc(dialTime, cancel)
		e.quit, e.spare = why, c
		e.keepSpare = context.AfterFunc(unused, c.link.close)
	}
	e.mu.Unlock()

	if why == nil {
		c.link.close()
		return
	}
	e.cfg.finder.avoid(at)
	l.close()
}

// findOther returns a connection that doesn't lead to this member at this address, or nil.
func (e *engine) findOther(ctx context.Context, at, member string, since time.Time) *contact {
	d := e.newDials(ctx, e.cfg.finder.round(ctx, at), failoverDelay)
	defer d.close()
	suspicion := func() error {
		e.mu.Lock()
		defer e.mu.Unlock()
		return e.suspectedSince(since)
	}
	d.needed = func() bool { return suspicion() != nil }
	d.reserve = redialReserve
	if d.redial == nil || starved(time.Now()) || !d.budget.take(d.reserve) {
		d.queue = slices.DeleteFunc(d.queue, func(t target) bool { return t.addr == at })
	}

	for c := d.next(); c != nil; c = d.next() {
		if c.err != nil {
			continue
		}
		if c.to.addr != at || c.link.member() != member {
			return c
		}

		// The same member isn't dead. But if it confirms nothing, it may be cut off, and time is short.
		c.link.close()
		d.stopRedials()
		if suspicion() == errUnconfirmed && wakeup.Sleep(ctx, 2*failoverDelay) == nil && d.budget.take(0) {
			d.queue = append(d.queue, c.to)
		}
	}
	return nil
}

// takeSpare returns the connection that tryOthers has found, or nil. The caller holds e.mu.
func (e *engine) takeSpare() *contact {
	c := e.spare
	e.spare = nil
	if c == nil || !e.keepSpare() {
		return nil
	}
	return c
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
