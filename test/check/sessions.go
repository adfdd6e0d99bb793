package check

import (
	"fmt"
	"time"

	"github.com/coord-kv/coord/op"
)

// Promise is what the holder of a session was told: that the session doesn't expire before its timeout has passed since
// a keep-alive was sent.
type Promise struct {
	Session op.SessionID
	Sent    Moment
	Told    Moment
	Timeout time.Duration
}

// Life is a session with its last keep-alive.
type Life struct {
	Session op.SessionID
	Last    Moment // last keep-alive, even if it wasn't received
	Timeout time.Duration
}

// Sessions checks that no session expired before the time that its holder was told, including what it was told later.
func Sessions(h *History) error {
	expired := expiries(h)
	for _, p := range h.Promises {
		at, ok := expired[p.Session]
		if safe := p.Sent.At + p.Timeout; ok && at.At < safe {
			return fmt.Errorf("%v was expired at %v, but its holder was told at %v that it is safe until %v", p.Session, at.At, p.Told.At, safe)
		}
	}
	return nil
}

// expiries returns when each expired session ended.
func expiries(h *History) map[op.SessionID]Moment {
	ns, at := NewNamespace(), map[op.SessionID]Moment{}
	before := ns.Alive()
	for d := range h.Replay(ns) {
		if d.Request.Op.Verb() == op.VerbExpire {
			for _, id := range before {
				if ns.sessions[id] == nil {
					at[id] = d.Entry.Applied
				}
			}
		}
		if d.Request.Op.Verb() >= op.VerbOpenSession {
			before = ns.Alive()
		}
	}
	return at
}

// Expiry checks that sessions without keep-alives end within their timeout plus Recovery.Expiry. The time counts from
// the last keep-alive, or from the end of the faults if that is later.
func Expiry(h *History) error {
	if h.Recovery.Healed.Never() {
		return nil
	}
	ns := NewNamespace()
	for range h.Replay(ns) {
	}
	for _, l := range h.Lives {
		due := max(l.Last.At, h.Recovery.Healed.At) + l.Timeout + h.Recovery.Expiry
		if ns.sessions[l.Session] != nil && due < h.Recovery.End.At {
			return fmt.Errorf("%v is still alive at %v, although its last keep-alive was at %v and its timeout is %v", l.Session, h.Recovery.End.At, l.Last.At, l.Timeout)
		}
	}
	return nil
}
