package session

import (
	"iter"
	"time"

	"github.com/coord-kv/coord/op"
)

// slots is the number of ticks in one revolution of the wheel. The Tracker looks at a session with a longer timeout
// once in each revolution.
const slots = 1024

// Tracker has the deadlines of all sessions. The entries are in a timing wheel (Varghese and Lauck 1987). A keep-alive
// only changes the deadline in the entry; the entry moves when its slot comes up. So a keep-alive costs a map lookup,
// and a tick costs the entries of one slot.
type Tracker struct {
	tick     time.Duration
	now      int64
	sessions map[op.SessionID]*entry
	wheel    [slots]list
	late     list // sessions whose deadline has passed and whose expiry isn't proposed, in the order of their deadlines
	silent   []op.Deadline
}

// entry is a session. It is in the wheel or in late; while its expiry is proposed, it is in neither.
type entry struct {
	id       op.SessionID
	epoch    uint64
	timeout  time.Duration
	heard    int64 // tick of the last keep-alive
	deadline int64 // tick at which the session expires; never before the slot of the entry
	proposed bool  // the log may contain an expiry with this epoch
	silent   bool  // Silent has returned the session since its last keep-alive

	in         *list
	prev, next *entry
}

// NewTracker returns a Tracker without sessions. The length of a tick is only used to convert timeouts to ticks.
func NewTracker(tick time.Duration) *Tracker {
	if tick <= 0 {
		panic("session: a tick without length")
	}
	return &Tracker{tick: tick, sessions: make(map[op.SessionID]*entry)}
}

// Reset replaces all sessions and gives each one its full timeout. A new leader calls it after it has applied the first
// entry of its term, because it doesn't know when the sessions were last kept alive. Now doesn't change.
func (t *Tracker) Reset(sessions iter.Seq[op.Expiry]) {
	now := t.now
	*t = *NewTracker(t.tick)
	t.now = now
	for s := range sessions {
		t.Changed(s.Session, s.Epoch, s.Timeout)
	}
}

// Changed says that a session was opened, attached, or given another timeout. Calls must be in the order of the log.
// The change counts as a keep-alive, but never moves the deadline closer: the client may still rely on the old
// deadline, until a later keep-alive shows that it has received the shorter timeout.
//
// A new epoch makes a proposed expiry ineffective. A new timeout does so too, but the Tracker waits for Unproposed: the
// old timeout may be restored before the expiry is applied. epoch is what an op.Expiry needs: the session's revision.
func (t *Tracker) Changed(id op.SessionID, epoch uint64, timeout time.Duration) {
	e := t.sessions[id]
	if e == nil {
		e = &entry{id: id}
		t.sessions[id] = e
	}
	if e.epoch != epoch {
		e.proposed = false
	}
	e.epoch = epoch
	e.timeout = timeout
	e.heard = t.now
	e.silent = false
	t.setDeadline(e, max(e.deadline, t.deadlineAfter(t.now, timeout)))
}

// Ended says that a session has ended, for whatever reason.
func (t *Tracker) Ended(id op.SessionID) {
	if e := t.sessions[id]; e != nil {
		e.leave()
		delete(t.sessions, id)
	}
}

// Heard says that a member received a keep-alive that many ticks ago, rounded down. It returns whether the session is
// alive. If it returns false, because the session is unknown or its expiry is proposed, the keep-alive must never be
// confirmed. A keep-alive that is older than another one has no effect.
func (t *Tracker) Heard(id op.SessionID, agoTicks uint32) bool {
	e := t.sessions[id]
	if e == nil || e.proposed {
		return false
	}
	if at := t.now - int64(agoTicks); at > e.heard {
		e.heard, e.silent = at, false
		t.setDeadline(e, t.deadlineAfter(at, e.timeout))
	}
	return true
}

// Outdated reports whether a keep-alive from agoTicks ago is older than the last time from which the session's timeout counts.
func (t *Tracker) Outdated(id op.SessionID, agoTicks uint32) bool {
	e := t.sessions[id]
	return e != nil && t.now-int64(agoTicks) < e.heard
}

// Tick advances the time by one tick.
func (t *Tracker) Tick() {
	t.now++
	t.silent = t.silent[:0]
	for e := t.wheel[t.now%slots].takeAll(); e != nil; {
		next := e.next
		e.in = nil
		e.prev = nil
		e.next = nil
		if !e.silent && t.silentAt(e) <= t.now && e.deadline > t.now {
			e.silent = true
			t.silent = append(t.silent, op.Deadline{
				Session: e.id, Epoch: e.epoch, Timeout: e.timeout, Left: time.Duration(e.deadline-t.now) * t.tick,
			})
		}
		t.place(e)
		e = next
	}
}

// Silent returns the sessions that had no keep-alive for half of their timeout, or for five minutes if that is shorter,
// and the time that they have left. It returns each session after one Tick only, until the next keep-alive. The slice
// is valid until the next Tick.
func (t *Tracker) Silent() []op.Deadline { return t.silent }

const maxSilence = 5 * time.Minute

func (t *Tracker) silentAt(e *entry) int64 {
	return t.deadlineAfter(e.heard, min(e.timeout/2, maxSilence))
}

// Resume gives a session less than its full timeout after Reset, because an earlier leader has recorded its deadline.
// Keep-alives that other members received before the Reset still count.
func (t *Tracker) Resume(id op.SessionID, left time.Duration) {
	if e := t.sessions[id]; e != nil && left < e.timeout {
		deadline := t.deadlineAfter(t.now, left)
		e.heard -= e.deadline - deadline
		e.silent = true
		t.setDeadline(e, deadline)
	}
}

// Extend gives a session at least that much time, until its next keep-alive. A new leader calls it after Reset if the client may
// still rely on a longer timeout.
func (t *Tracker) Extend(id op.SessionID, left time.Duration) {
	if e := t.sessions[id]; e != nil {
		t.setDeadline(e, max(e.deadline, t.deadlineAfter(t.now, left)))
	}
}

// Now returns the number of ticks so far.
func (t *Tracker) Now() int64 { return t.now }

// Due returns at most that many sessions whose deadline was at tick by or earlier, and whose expiry isn't proposed.
// Those that have been overdue for longest come first, except after Unproposed.
func (t *Tracker) Due(by int64, most int) []op.Expiry {
	var due []op.Expiry
	for e := t.late.first; e != nil && len(due) < most; e = e.next {
		if e.deadline <= by {
			due = append(due, op.Expiry{Session: e.id, Epoch: e.epoch, Timeout: e.timeout})
		}
	}
	return due
}

// Overdue returns the number of sessions whose deadline has passed and whose expiry isn't proposed.
func (t *Tracker) Overdue() int { return t.late.len }

// Proposed says that the expiry of these sessions, as returned by Due, has been proposed.
func (t *Tracker) Proposed(due []op.Expiry) {
	for _, x := range due {
		if e := t.sessions[x.Session]; e != nil && e.epoch == x.Epoch {
			e.proposed = true
			e.leave()
		}
	}
}

// Unproposed says that such a proposal was applied, or will certainly never be. Sessions that are still alive keep
// their deadline: the proposal had no effect, or ended only some of its sessions.
func (t *Tracker) Unproposed(due []op.Expiry) {
	for _, x := range due {
		if e := t.sessions[x.Session]; e != nil && e.epoch == x.Epoch && e.proposed {
			e.proposed = false
			t.place(e)
		}
	}
}

// Len returns the number of sessions.
func (t *Tracker) Len() int { return len(t.sessions) }

// Left returns the number of ticks until the session's deadline, 0 if that has passed. ok is false if the session is
// unknown.
func (t *Tracker) Left(id op.SessionID) (ticks int64, ok bool) {
	e := t.sessions[id]
	if e == nil {
		return 0, false
	}
	return max(e.deadline-t.now, 0), true
}

// deadlineAfter returns the first tick that is certainly later than the timeout after any event between the ticks at
// and at+1.
func (t *Tracker) deadlineAfter(at int64, timeout time.Duration) int64 {
	ticks := int64(timeout / t.tick)
	if timeout%t.tick != 0 {
		ticks++
	}
	return at + 1 + ticks
}

// setDeadline changes the deadline of an entry. The entry stays in its slot of the wheel if that comes up early enough.
func (t *Tracker) setDeadline(e *entry, deadline int64) {
	stays := e.in != nil && e.in != &t.late && deadline >= e.deadline
	e.deadline = deadline
	if !stays && !e.proposed {
		t.place(e)
	}
}

// place puts an entry into the list for its deadline.
func (t *Tracker) place(e *entry) {
	e.leave()
	switch {
	case e.deadline <= t.now:
		t.late.push(e)
	case e.silent:
		t.wheel[e.deadline%slots].push(e)
	default:
		t.wheel[min(e.deadline, max(t.silentAt(e), t.now+1))%slots].push(e)
	}
}

// list is a doubly linked list, so that an entry can be removed from the middle.
type list struct {
	first, last *entry
	len         int
}

func (l *list) push(e *entry) {
	e.in = l
	e.prev = l.last
	e.next = nil
	if l.last == nil {
		l.first = e
	} else {
		l.last.next = e
	}
	l.last = e
	l.len++
}

// takeAll empties the list and returns its first entry, which is still linked to the others.
func (l *list) takeAll() *entry {
	first := l.first
	*l = list{}
	return first
}

// leave removes an entry from its list, if it is in one.
func (e *entry) leave() {
	l := e.in
	if l == nil {
		return
	}
	if e.prev == nil {
		l.first = e.next
	} else {
		e.prev.next = e.next
	}
	if e.next == nil {
		l.last = e.prev
	} else {
		e.next.prev = e.prev
	}
	l.len--
	e.in = nil
	e.prev = nil
	e.next = nil
}
