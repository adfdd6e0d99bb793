package core

import (
	"maps"
	"slices"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// Follow is a callback for the changes of a session.
type Follow struct {
	Session  op.SessionID
	OnChange func(fsm.SessionChange)
}

// Follow calls f.OnChange with the current state of the session, and from now on with every change.
func (c *Core) Follow(f *Follow) {
	c.keepalives.follows[f.Session] = append(c.keepalives.follows[f.Session], f)
	c.quarantine.notify(func() { c.keepalives.notify(f.Session) })
}

// Unfollow ends a Follow.
func (c *Core) Unfollow(f *Follow) {
	left := slices.DeleteFunc(c.keepalives.follows[f.Session], func(g *Follow) bool { return g == f })
	c.keepalives.follows[f.Session] = left
	if len(left) == 0 {
		delete(c.keepalives.follows, f.Session)
	}
}

// notify reports the current state of a session to each Follow.
func (l *keepalives) notify(id op.SessionID) {
	s, alive := l.c.machine.Session(id)
	l.notifyChange(fsm.SessionChange{ID: id, Epoch: s.Epoch, Timeout: s.Timeout, Lease: s.Lease, Ended: !alive})
}

// notifyEnd reports the end of a session to each Follow at once; see announce.
func (l *keepalives) notifyEnd(s fsm.SessionChange) {
	for _, f := range l.follows[s.ID] {
		f.OnChange(s)
	}
}

// notifyChange reports the new state of a session to each Follow, after the view that contains it is published.
func (l *keepalives) notifyChange(s fsm.SessionChange) {
	for _, f := range l.follows[s.ID] {
		l.c.answer(func() { f.OnChange(s) })
	}
}

// notifyAll calls notify for all sessions with a Follow, because the state was replaced.
func (l *keepalives) notifyAll() {
	for _, id := range slices.Sorted(maps.Keys(l.follows)) {
		l.notify(id)
	}
}
