package core

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
	"github.com/coord-kv/coord/session"
)

// KeepAlive is a keep-alive of a session that this member has received.
type KeepAlive struct {
	Session op.SessionID
	Age     time.Duration // time since it was received
	Done    func(error)   // called when a leader has confirmed it, or with an error; may be nil
	Urgent  bool          // a grant waits for it, so it doesn't wait for a tick

	// Timeout is called after Done(nil) with the session's current timeout, as of the confirmation or later. This
	// member's own state may still contain an older, longer timeout. May be nil.
	Timeout func(time.Duration, error)

	at   uint64     // Clock.Mono
	next *KeepAlive // the previous one of the same session
}

// Limits for keep-alives and questions.
const (
	maxReports           = 256     // unconfirmed reports of each kind to the leader
	maxWaitingKeepAlives = 1 << 18 // waiting keep-alives, and also questions
	expiryBatch          = 256     // sessions that expire after one ReadIndex round
	askTicks             = 40      // ticks until a question to the leader fails
)

// errEnded is the response to a keep-alive of a session that has ended.
var errEnded = &op.Error{Code: op.SessionExpired, Outcome: op.Decided, Detail: "the session has ended"}

// keepalives reports keep-alives to the leader's tracker (session.Tracker, which has each session's deadline in ticks)
// and returns their confirmations. On a leader, it also proposes the expiry of sessions.
//
// A keep-alive is confirmed only after a ReadIndex round that began after the leader received it. Otherwise a deposed
// leader could confirm an expired session: it may consider itself the leader for an election timeout after its
// successor has begun to expire sessions. Unconfirmed keep-alives are reported to the current leader on every tick.
type keepalives struct {
	c       *Core
	tracker *session.Tracker // used on a leader

	pending map[op.SessionID]pendingKeepAlives // unconfirmed keep-alives; they outlast a change of the leader
	urgent  []op.SessionID                     // the sessions in pending that are to be reported at once
	waiting int                                // the keep-alives in pending that have a callback
	reports map[uint64][]keepAliveAt           // the keep-alives in each report to this leader, ordered by session
	next    uint64                             // number of the last report or question
	asks    map[uint64]*TimeLeft               // unanswered questions, by number

	// The numbers of the latest reports. Urgent ones can be many, and must not push out those of the ticks on a slow network.
	tickReports, urgentReports []uint64

	follows map[op.SessionID][]*Follow // told of each change of the session, in the order of the log

	deadlines    deadlines
	expiryLog    expiryLog
	pendingRound keepaliveRound // on a leader: received since the current round began, so only the next one confirms it
	nextTick     time.Duration  // when the next tick of the tracker is due, by Clock.Mono
}

// pendingKeepAlives has the unconfirmed keep-alives of a session. Those with a callback are a linked list, the latest
// one first.
type pendingKeepAlives struct {
	at    uint64 // Clock.Mono of the latest keep-alive
	waits *KeepAlive
}

// keepAliveAt is the latest keep-alive of a session.
type keepAliveAt struct {
	session op.SessionID
	at      uint64
}

// keepaliveRound is what a leader does after a ReadIndex round.
type keepaliveRound struct {
	confirms []confirm
	urgent   bool  // it doesn't wait for a tick
	began    int64 // the tracker's tick when the round began
}

type confirm struct {
	to, report uint64
	sessions   []op.SessionID
}

func (l *keepalives) init(c *Core, t *session.Tracker) {
	l.c = c
	l.tracker = t
	l.next = c.firstNumber()
	l.pending = map[op.SessionID]pendingKeepAlives{}
	l.reports = map[uint64][]keepAliveAt{}
	l.asks = map[uint64]*TimeLeft{}
	l.follows = map[op.SessionID][]*Follow{}
	l.deadlines.l = l
}

// KeepAlive takes a keep-alive. A stale member refuses it at once, so that the client has time to find another member. It
// still reports the keep-alive, in case there is no other.
func (c *Core) KeepAlive(k *KeepAlive) {
	l := &c.keepalives
	if err := c.stale(); err != nil {
		l.finish(k, err)
		// The client has its response, so a copy without callbacks goes on.
		k = &KeepAlive{Session: k.Session, Age: k.Age}
	}
	// A halted member's state may be wrong, and must not tell a client that its session has ended.
	if !c.machine.Alive(k.Session) && !c.quarantine.halted() {
		l.finish(k, errEnded)
		return
	}
	if l.waiting >= maxWaitingKeepAlives {
		l.finish(k, op.Errorf(op.Overloaded, "too many keep-alives are waiting for a leader; try again"))
		return
	}
	p := l.pending[k.Session]
	k.at = c.now.Mono - min(uint64(max(k.Age, 0).Milliseconds()), c.now.Mono)
	if p.waits != nil {
		k.at = max(k.at, p.waits.at) // keeps the list in order; this one may be confirmed a little late
	}
	p.at = max(p.at, k.at)
	if k.Done != nil {
		k.next, p.waits = p.waits, k
		l.waiting++
	}
	// It stays here until a leader confirms it or the session ends. keepalives.iterate reports it on each tick until then.
	l.pending[k.Session] = p
	if k.Urgent {
		l.urgent = append(l.urgent, k.Session)
	}
}

func (l *keepalives) finish(k *KeepAlive, err error) {
	if k.Done != nil {
		l.c.answer(func() { k.Done(err) })
	}
}

// iterate reports urgent keep-alives. After a tick and all inputs that arrived before it, it reports all keep-alives, and advances
// the tracker.
func (l *keepalives) iterate() {
	reachable := l.c.lead != 0 && (!l.c.isLeader() || l.c.leading) // a new leader has no tracker until it is leading
	if len(l.urgent) > 0 && reachable {
		l.report(slices.Values(l.urgent), true)
	}
	l.urgent = l.urgent[:0]
	if !l.c.ticked {
		return
	}
	// The report comes before the tracker's tick, so that a keep-alive that has arrived in time counts.
	if len(l.pending) > 0 && reachable {
		l.report(maps.Keys(l.pending), false)
	}
	// The tracker of a standby stands still, so every session has its full timeout at the opening.
	if !l.c.leading || l.c.machine.IsStandby() || !l.countTick() {
		return
	}
	l.tracker.Tick()
	if !l.c.quarantine.halted() {
		l.deadlines.tick()
	}
}

// countTick reports whether the tracker may count this tick. Ticks that were held up by a stall follow each other too quickly. The
// counted ones are never more than one tick ahead of the clock, from any moment on.
//
// While the leader's disk hangs, the keep-alives of its own clients may wait behind their writes. Those ticks don't count.
func (l *keepalives) countTick() bool {
	now := time.Duration(l.c.now.Mono) * time.Millisecond
	if now+l.c.cfg.Tick < l.nextTick || l.c.writes.age() > millis(l.c.electionTimeout()) {
		return false
	}
	l.nextTick = max(l.nextTick, now) + l.c.cfg.Tick
	return true
}

func (l *keepalives) report(sessions iter.Seq[op.SessionID], urgent bool) {
	l.next++
	var reported []keepAliveAt
	for id := range sessions {
		if p, ok := l.pending[id]; ok {
			reported = append(reported, keepAliveAt{id, p.at})
		}
	}
	slices.SortFunc(reported, func(a, b keepAliveAt) int { return cmp.Compare(a.session, b.session) })
	reported = slices.Compact(reported)
	// The confirmation names only the report and its sessions. This says which keep-alives it covers: not those that arrive
	// later.
	l.reports[l.next] = reported
	// Forgetting a report loses nothing, because its keep-alives are still pending.
	recent := &l.tickReports
	if urgent {
		recent = &l.urgentReports
	}
	*recent = append(*recent, l.next)
	if len(*recent) > maxReports {
		delete(l.reports, (*recent)[0])
		*recent = (*recent)[1:]
	}
	if l.c.isLeader() {
		// The leader's own clients wait for a round like all others.
		l.receive(l.c.cfg.Self, l.next, l.entries(reported), urgent)
		return
	}
	kind := FrameKeepAlives
	if urgent {
		kind = FrameUrgentKeepAlives
	}
	l.c.send(l.c.lead, true, kind, appendReport(nil, l.next, l.entries(reported)))
}

// keepAliveEntry is a keep-alive in a report.
type keepAliveEntry struct {
	session op.SessionID
	ago     uint64 // milliseconds
}

func (l *keepalives) entries(reported []keepAliveAt) []keepAliveEntry {
	list := make([]keepAliveEntry, len(reported))
	for i, h := range reported {
		// An age, because the members' clocks can't be compared. The frame's travel time only makes the session live longer.
		list[i] = keepAliveEntry{h.session, l.c.now.Mono - h.at}
	}
	return list
}

func appendReport(b []byte, report uint64, list []keepAliveEntry) []byte {
	b = wire.Uint(b, report)
	for _, s := range list {
		b = wire.Uint(wire.Uint(b, uint64(s.session)), s.ago)
	}
	return b
}

func (l *keepalives) reportFrame(from uint64, payload []byte, urgent bool) error {
	r := wire.NewReader(payload)
	report := r.Uint()
	var list []keepAliveEntry
	for r.Len() > 0 && r.Err() == nil {
		list = append(list, keepAliveEntry{op.SessionID(r.Uint()), r.Uint()})
	}
	if r.Err() == nil && l.c.leading {
		l.receive(from, report, list, urgent)
	}
	return r.Err()
}

// receive takes a report on a leader. Some keep-alives can't be confirmed: those of unknown sessions, of sessions whose
// expiry is proposed, and of sessions with a recorded deadline. The sender reports the last kind again in the next
// tick.
func (l *keepalives) receive(from, report uint64, list []keepAliveEntry, urgent bool) {
	c := confirm{from, report, make([]op.SessionID, 0, len(list))}
	for _, s := range list {
		left, _ := l.tracker.Left(s.session)
		if !l.tracker.Heard(s.session, l.ticks(s.ago)) {
			continue
		}
		if l.c.cfg.OnKeepAlive != nil {
			l.observe(s, left)
		}
		// Usually the session has no record in the log, remove returns false, and the keep-alive may be confirmed. See
		// deadlines for the other cases.
		if (l.tracker.Outdated(s.session, l.ticks(s.ago)) && l.deadlines.onlyFormer(s.session)) || !l.deadlines.remove(s.session) {
			c.sessions = append(c.sessions, s.session)
		}
	}
	l.deadlines.proposeRemovals()
	if len(c.sessions) > 0 {
		// Not the round in progress, which began before the report arrived. reads.iterate begins the next one, and
		// reads.confirmed calls endRound.
		l.pendingRound.confirms = append(l.pendingRound.confirms, c)
		l.pendingRound.urgent = l.pendingRound.urgent || urgent
	}
}

// observe calls OnKeepAlive with the time that the session had left, unless the keep-alive was already reported. The
// additional tick of padded isn't included.
func (l *keepalives) observe(s keepAliveEntry, before int64) {
	if after, _ := l.tracker.Left(s.session); after > before {
		ticks := max(before+int64(l.ticks(s.ago))-1, 0)
		l.c.cfg.OnKeepAlive(time.Duration(ticks) * l.c.cfg.Tick)
	}
}

// ticks converts milliseconds to ticks and rounds down, so that the session lives a little longer rather than shorter.
func (l *keepalives) ticks(ms uint64) uint32 {
	return uint32(min(ms/uint64(l.c.cfg.Tick.Milliseconds()), 1<<31))
}

// wantRound reports whether a leader needs a ReadIndex round now, for keep-alives or expiries.
func (l *keepalives) wantRound() bool {
	waits := len(l.pendingRound.confirms) > 0 || l.tracker.Overdue() > 0
	return l.pendingRound.urgent || (l.c.ticked && waits)
}

func (l *keepalives) beginRound() *keepaliveRound {
	r := l.pendingRound
	r.began = l.tracker.Now()
	l.pendingRound = keepaliveRound{}
	return &r
}

// endRound sends the confirmations after a ReadIndex round, and proposes the expiry of sessions that were due when the
// round began and are still due.
func (l *keepalives) endRound(r *keepaliveRound) {
	if !l.c.leading {
		return
	}
	for _, c := range r.confirms {
		if c.to == l.c.cfg.Self {
			l.confirmed(c.report, c.sessions)
		} else {
			l.c.send(c.to, true, FrameKeepAlivesConfirmed, appendConfirm(nil, c))
		}
	}
	if l.c.quarantine.halted() {
		return // the state may be wrong: a session may have been attached or have another timeout
	}
	if due := l.tracker.Due(r.began, expiryBatch); len(due) > 0 {
		// From now on the tracker refuses their keep-alives, so none is confirmed while the expiry is on its way.
		l.tracker.Proposed(due)
		for _, e := range due {
			// Undoes padded. The state machine ignores an expiry unless it names the session's current timeout.
			e.Timeout -= l.c.cfg.Tick
			l.c.requests.enqueueInternal(&op.Expire{Sessions: []op.Expiry{e}})
		}
	}
}

// expired says that an expiry was applied. If it had no effect on a session, the session continues with its deadline.
func (l *keepalives) expired(x *op.Expire) {
	if l.c.leading {
		padded := slices.Clone(x.Sessions)
		for i := range padded {
			padded[i].Timeout = l.padded(padded[i].Timeout)
		}
		l.tracker.Unproposed(padded)
		l.expiryLog.write(l.c, x)
	}
}

// padded returns the timeout for the tracker: a tick more than the client was promised, because the tracker may be a tick
// ahead of the clock; see countTick.
func (l *keepalives) padded(timeout time.Duration) time.Duration { return timeout + l.c.cfg.Tick }

func appendConfirm(b []byte, c confirm) []byte {
	b = wire.Uint(b, c.report)
	for _, id := range c.sessions {
		b = wire.Uint(b, uint64(id))
	}
	return b
}

func (l *keepalives) confirmFrame(payload []byte) error {
	r := wire.NewReader(payload)
	report := r.Uint()
	var ids []op.SessionID
	for r.Len() > 0 && r.Err() == nil {
		ids = append(ids, op.SessionID(r.Uint()))
	}
	if r.Err() == nil {
		l.confirmed(report, ids)
	}
	return r.Err()
}

// confirmed answers the confirmed keep-alives of a report. ids must have the same order as the report.
func (l *keepalives) confirmed(report uint64, ids []op.SessionID) {
	reported := l.reports[report]
	delete(l.reports, report)
	sure := make([]*KeepAlive, 0, len(ids))
	for _, id := range ids {
		for len(reported) > 0 && reported[0].session < id {
			reported = reported[1:]
		}
		if len(reported) == 0 || reported[0].session != id {
			continue
		}
		sure = l.confirm(reported[0], sure)
	}
	if len(sure) == 0 {
		return
	}
	l.c.answer(func() {
		for _, k := range sure {
			k.Done(nil)
		}
	})
	l.answerTimeouts(sure)
}

// confirm removes the keep-alives of a session up to h, and appends those with a callback to sure.
func (l *keepalives) confirm(h keepAliveAt, sure []*KeepAlive) []*KeepAlive {
	p, ok := l.pending[h.session]
	if !ok {
		return sure
	}
	// The list has the latest keep-alive first. Those after h weren't in the report, and stay.
	late := &p.waits
	for *late != nil && (*late).at > h.at {
		late = &(*late).next
	}
	for k := *late; k != nil; k = k.next {
		l.waiting--
		sure = append(sure, k)
	}
	*late = nil
	if p.at <= h.at {
		delete(l.pending, h.session)
	} else {
		l.pending[h.session] = p
	}
	return sure
}

// answerTimeouts calls the Timeout callbacks. All of them share one linearizable read.
func (l *keepalives) answerTimeouts(sure []*KeepAlive) {
	if !slices.ContainsFunc(sure, func(k *KeepAlive) bool { return k.Timeout != nil }) {
		return
	}
	l.c.Read(&Read{Options: op.ReadOptions{Level: op.Linearizable}, Done: func(v *fsm.View, _ op.ReadInfo, err error) {
		for _, k := range sure {
			if k.Timeout != nil {
				k.answerTimeout(v, err)
			}
		}
	}})
}

func (k *KeepAlive) answerTimeout(v *fsm.View, err error) {
	if err != nil {
		k.Timeout(0, err)
	} else if s, alive := v.Session(k.Session); alive {
		k.Timeout(s.Timeout, nil)
	} else {
		k.Timeout(0, errEnded)
	}
}

// lead starts the tracker of a new leader. Every session gets its full timeout, because the leader doesn't know when it
// was last kept alive, except those with a recorded deadline.
func (l *keepalives) lead() {
	l.tracker.Reset(func(yield func(op.Expiry) bool) {
		for s := range l.c.machine.Sessions(0) {
			if !yield(op.Expiry{Session: s.ID, Epoch: s.Revision, Timeout: l.padded(s.Timeout)}) {
				return
			}
		}
	})
	l.deadlines.lead()
}

func (l *keepalives) leaderChanged() {
	l.pendingRound = keepaliveRound{}
	l.reports = map[uint64][]keepAliveAt{}
	for _, n := range sortedKeys(l.asks) {
		l.c.askAgain(n, l.asks[n])
	}
}

// changed takes a change of a session by the state machine. Its Follow has already been told of its end:
// see notifyEnd.
func (l *keepalives) changed(s fsm.SessionChange) {
	if s.Ended {
		l.ended(s.ID)
	} else {
		l.notifyChange(s)
	}
	switch {
	case !l.c.leading:
		// Only a leader has a tracker. lead fills it from the state.
	case s.Ended:
		l.tracker.Ended(s.ID)
		delete(l.deadlines.recorded, s.ID)
	default:
		l.tracker.Changed(s.ID, s.Revision, l.padded(s.Timeout))
		l.deadlines.changed(s.ID)
	}
}

// installed takes a new state: it answers the keep-alives of sessions that have ended, and tells each Follow
// the state of its session.
func (l *keepalives) installed() {
	for id := range l.pending {
		if !l.c.machine.Alive(id) {
			l.ended(id)
		}
	}
	l.notifyAll()
}

func (l *keepalives) ended(id op.SessionID) {
	p := l.pending[id]
	delete(l.pending, id)
	for k := p.waits; k != nil; k = k.next {
		l.waiting--
		l.finish(k, errEnded)
	}
}
