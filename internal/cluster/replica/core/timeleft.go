package core

import (
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// TimeLeft asks the leader how long a session has left without another keep-alive.
type TimeLeft struct {
	Session op.SessionID
	Done    func(time.Duration, error)

	ticks int
}

// tick ends questions that the leader hasn't answered in time.
func (l *keepalives) tick() {
	for _, n := range sortedKeys(l.asks) {
		a := l.asks[n]
		a.ticks++
		if a.ticks > askTicks {
			delete(l.asks, n)
			l.c.answer(func() { a.Done(0, op.Errorf(op.NoLeader, "the leader didn't answer in time")) })
		}
	}
}

// TimeLeft sends a question to the leader.
func (c *Core) TimeLeft(a *TimeLeft) {
	if len(c.keepalives.asks) >= maxWaitingKeepAlives {
		c.answer(func() { a.Done(0, op.Errorf(op.Overloaded, "too many requests are waiting for a leader; try again")) })
		return
	}
	c.keepalives.next++
	c.askAgain(c.keepalives.next, a)
}

func (c *Core) askAgain(n uint64, a *TimeLeft) {
	c.keepalives.asks[n] = a
	switch {
	case c.leading && !c.quarantine.halted():
		left, ok := c.timeLeft(a.Session)
		c.keepalives.timeLeftReply(n, left, ok)
	case c.lead != 0 && !c.isLeader():
		c.send(c.lead, true, FrameTimeLeft, wire.Uint(wire.Uint(nil, n), uint64(a.Session)))
	}
}

func (c *Core) timeLeft(id op.SessionID) (ms uint64, ok bool) {
	ticks, ok := c.keepalives.tracker.Left(id)
	// A reported time must not be too long. The current tick may be almost over, and padded has added another.
	return uint64(max(ticks-2, 0)) * uint64(c.cfg.Tick.Milliseconds()), ok
}

func (l *keepalives) timeLeftFrame(from uint64, payload []byte) error {
	r := wire.NewReader(payload)
	n, id := r.Uint(), op.SessionID(r.Uint())
	if err := r.Done(); err != nil || !l.c.leading || l.c.quarantine.halted() {
		return err
	}
	left, ok := l.c.timeLeft(id)
	l.c.send(from, true, FrameTimeLeftReply, wire.Bool(wire.Uint(wire.Uint(nil, n), left), ok))
	return nil
}

func (l *keepalives) timeLeftReplyFrame(payload []byte) error {
	r := wire.NewReader(payload)
	n := r.Uint()
	left := r.Uint()
	ok := r.Bool()
	if err := r.Done(); err != nil {
		return err
	}
	l.timeLeftReply(n, left, ok)
	return nil
}

func (l *keepalives) timeLeftReply(n, ms uint64, ok bool) {
	a := l.asks[n]
	if a == nil {
		return
	}
	delete(l.asks, n)
	l.c.answer(func() {
		if !ok {
			a.Done(0, &op.Error{Code: op.NoSession, Outcome: op.Decided, Detail: "there is no such session, or it has ended"})
			return
		}
		a.Done(time.Duration(ms)*time.Millisecond, nil)
	})
}
