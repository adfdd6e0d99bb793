package maystop

import (
	"fmt"
	"math/bits"
)

// The model of a cluster for TestAllOrders. It calls the real Decide and Note.Presence. Where it leaves something out, it allows more
// than a real cluster does:
//
//   - It has no clock. A yes lasts for any time, a member may count as broken at any call, and a member that is cut off may go on
//     counting as ready.
//   - Every voter that is current and reaches a majority may act as the leader. Only that member has a change in its log before the commit.
//   - A member forgets a claim as soon as the claim has ended. It forgets a yes with Outage, or of a member without a vote, also
//     when it is separated from the holder.
//   - A member that stops is back at once, but cut off. It may then do nothing for any time.
//
// It assumes three things about time, each marked with "Timing" below.

const maxMembers = 5

// set is a set of members.
type set uint8

func one(i int) set          { return 1 << i }
func (s set) has(i int) bool { return s&one(i) != 0 }
func (s set) size() int      { return bits.OnesCount8(uint8(s)) }

func (s set) isMajorityOf(voters set) bool { return 2*(s&voters).size() > voters.size() }

type link uint8

const (
	gone link = iota // removed, or not in this cluster
	connected
	cutOff
)

// world is a state of the model.
type world struct {
	members [maxMembers]member
	voters  set

	// The change that is proposed, and not committed yet. Each is empty or one member.
	proposer, changed set

	overlaps uint8 // events since the last moment without a call in progress, besides the reports and verdicts of calls
}

type member struct {
	link    link
	view    set  // the voters, as far as it has applied the log
	learner bool // Notice.Learner
	claim   PermitState
	knownBy set // those that have a note of its claim

	// While it is asking.
	broken  bool
	reports [maxMembers]snapshot // its own, and those that have arrived

	// Only the invariants read these.
	outage    bool // its yes has said so
	disturbed bool // a member has stopped or was cut off during its call
}

// snapshot is a Report that can be compared.
type snapshot struct {
	arrived, ready, changing, learner bool
	claim                             PermitState
	voters                            set
	presence                          [maxMembers]Presence
}

var names = [maxMembers]string{"n1", "n2", "n3", "n4", "n5"}

func newWorld(voters, learners int) (w world) {
	w.voters = one(voters) - 1
	for i := range voters + learners {
		w.members[i] = member{link: connected, view: w.voters, learner: i >= voters}
	}
	return w
}

func (w *world) those(match func(*member) bool) (s set) {
	for i := range w.members {
		if match(&w.members[i]) {
			s |= one(i)
		}
	}
	return s
}

func (w *world) connected() set { return w.those(func(m *member) bool { return m.link == connected }) }
func (w *world) askers() set    { return w.those(func(m *member) bool { return m.claim == Asking }) }
func (w *world) holders() set   { return w.those(func(m *member) bool { return m.claim == Granted }) }
func (w *world) serves() bool   { return w.connected().isMajorityOf(w.voters) }

// note returns the note that member i has on member j.
func (w *world) note(i, j int) Note {
	m := &w.members[j]
	n := Note{Learner: m.learner, Current: i == j || (m.link == connected && w.members[i].link == connected)}
	if i == j || m.knownBy.has(i) {
		n.Permit = m.claim
	}
	return n
}

func (w *world) presence(i, j int) Presence {
	if n := w.note(i, j); n.Current {
		return n.Presence()
	}
	return Down
}

func (w *world) snapshot(i int, ready bool) snapshot {
	m := &w.members[i]
	joining := !m.view.has(i) && !m.learner
	s := snapshot{arrived: true, ready: ready && !joining, changing: w.proposer.has(i), learner: m.learner, claim: m.claim, voters: m.view}
	for j := range maxMembers {
		if m.view.has(j) {
			s.presence[j] = w.presence(i, j)
		}
	}
	return s
}

// scratch is the memory of one Facts. Allocations would take most of the time.
type scratch struct {
	facts   Facts
	peers   [maxMembers]Peer
	reports [maxMembers]Report
	voters  [maxMembers][maxMembers]Voter
}

func (b *scratch) report(i int, s *snapshot) *Report {
	if !s.arrived {
		return nil
	}
	voters := b.voters[i][:0]
	for j := range maxMembers {
		if s.voters.has(j) {
			voters = append(voters, Voter{ID: uint64(j), Name: names[j], Presence: s.presence[j]})
		}
	}
	b.reports[i] = Report{Permit: s.claim, Learner: s.learner, Ready: s.ready, Intact: true, Changing: s.changing, Voters: voters}
	return &b.reports[i]
}

// factsOf returns the facts of a member that is asking.
func (b *scratch) factsOf(w *world, i int) *Facts {
	m := &w.members[i]
	b.facts = Facts{ID: uint64(i), Name: names[i], Self: *b.report(i, &m.reports[i]), Broken: m.broken, Others: b.peers[:0]}
	b.facts.Self.Learner = m.learner
	for j := range maxMembers {
		if j != i {
			b.facts.Others = append(b.facts.Others, Peer{ID: uint64(j), Name: names[j], Note: w.note(i, j), Report: b.report(j, &m.reports[j])})
		}
	}
	return &b.facts
}

// step is an event. Its text has a place for each of the two members.
type step struct {
	text string
	i, j int
}

// The steps that continue a call.
const (
	reportStep  = "%[2]s reports to %[1]s"
	verdictStep = "%[1]s decides"
)

func (s step) String() string { return fmt.Sprintf(s.text+"%.0[2]s", names[s.i], names[s.j]) }

// detail says how finely the model splits calls and changes.
type detail struct {
	maxOverlaps uint8 // events that may happen in the middle of calls; with 0, each call is one step
	lag         bool  // a member may be behind although it reaches a majority
}

// stepper yields the successors of a world. With each, it passes the promise that the step has broken, or "".
type stepper struct {
	scratch
	detail
	yield func(s step, next *world, broken string)
}

func (x *stepper) steps(w *world) {
	for i := range maxMembers {
		switch m := &w.members[i]; {
		case m.link == gone:
		case w.askers() == 0 || w.overlaps < x.maxOverlaps:
			x.calls(w, i)
			x.accidents(w, i)
			x.changes(w, i)
		case m.claim == Asking:
			x.calls(w, i)
		}
	}
}

// try yields the world that results from an edit.
func (x *stepper) try(w *world, s step, edit func(*world) (broken string)) {
	next := *w
	if w.askers() != 0 && s.text != reportStep && s.text != verdictStep {
		next.overlaps++
	}
	broken := edit(&next)
	if next.askers() == 0 {
		next.overlaps = 0
	}
	for i := range next.members {
		m := &next.members[i]
		if !x.lag && m.link == connected && m.view != next.voters && next.serves() {
			next.catchUp(i)
		}
		// Only one voter's yes needs to be remembered across a cut.
		if m.claim == Granted && (m.outage || m.learner || !m.view.has(i)) {
			announced := m.knownBy != 0 || !m.learner || !x.lag
			m.knownBy = 0
			if announced {
				next.announce(i)
			}
		}
	}
	x.yield(s, &next, broken)
}

func (x *stepper) do(w *world, s step, edit func(*world)) {
	x.try(w, s, func(w *world) string {
		edit(w)
		return ""
	})
}

func (x *stepper) calls(w *world, i int) {
	m := &w.members[i]
	switch {
	case m.claim == Unclaimed:
		x.do(w, step{"%[1]s is asked", i, i}, func(w *world) { x.begin(w, i, false) })
		if !w.hasJustStarted(i) {
			x.do(w, step{"%[1]s is asked while it is broken", i, i}, func(w *world) { x.begin(w, i, true) })
		}
	case m.claim == Granted:
		x.do(w, step{"the yes of %[1]s expires", i, i}, func(w *world) { w.release(i) })
		x.do(w, step{"the notice of %[1]s arrives", i, i}, func(w *world) { w.announce(i) })
	default:
		awaits := false
		for j := range maxMembers {
			if m.link == connected && (w.connected() & m.reports[i].voters).has(j) && !m.reports[j].arrived {
				awaits = true
				x.do(w, step{reportStep, i, j}, func(w *world) { x.deliver(w, i, j) })
				if w.overlaps == x.maxOverlaps && w.askers() == one(i) { // the order of the reports can't matter any more
					return
				}
			}
		}
		// Timing: a voter that doesn't report within Reach counts as cut off.
		if !awaits || !m.broken {
			x.try(w, step{verdictStep, i, i}, func(w *world) string { return x.decide(w, i) })
		}
	}
}

// hasJustStarted reports whether a member has restarted during a call that has its report. Timing: a call ends before that member
// can count as broken.
func (w *world) hasJustStarted(i int) bool {
	return w.those(func(m *member) bool { return m.reports[i].arrived && !m.knownBy.has(i) }) != 0
}

func (x *stepper) begin(w *world, i int, broken bool) {
	m := &w.members[i]
	m.claim, m.broken = Asking, broken
	m.reports[i] = w.snapshot(i, !broken)
	x.endIfHopeless(w, i)
}

func (x *stepper) deliver(w *world, i, j int) {
	m := &w.members[i]
	m.knownBy |= one(j)
	m.reports[j] = w.snapshot(j, w.serves())
	x.endIfHopeless(w, i)
}

// endIfHopeless ends a call that gets a no even if all further reports are perfect. Its claim could only hold up others, so no
// violation is missed, and the model has far fewer states.
func (x *stepper) endIfHopeless(w *world, i int) {
	f := x.factsOf(w, i)
	perfect := f.Self
	perfect.Notice = Notice{}
	for k := range f.Others {
		p := &f.Others[k]
		p.Note = Note{}
		if p.Report == nil && !f.Broken {
			p.Report = &perfect
		}
	}
	if v := Decide(f); !v.Yes() {
		w.release(i)
	}
}

func (x *stepper) decide(w *world, i int) (broken string) {
	v := Decide(x.factsOf(w, i))
	if v.Yes() {
		broken = w.checkYes(i, &v)
	}
	knownBy := w.members[i].knownBy
	w.release(i)
	if !v.Yes() {
		return ""
	}
	m := &w.members[i]
	m.claim, m.knownBy = Granted, knownBy
	m.outage = v.Outage
	if v.Cause != NoVote { // a learner waits for nobody, so its notice may come later
		w.announce(i)
	}
	return broken
}

func (w *world) release(i int) {
	m := &w.members[i]
	*m = member{link: m.link, view: m.view, learner: m.learner}
}

func (w *world) announce(i int) {
	if m := &w.members[i]; m.link == connected && m.claim != Unclaimed {
		m.knownBy |= w.connected() &^ one(i)
	}
}

// meet exchanges the notices of a member and all that it reaches. Before that, neither side counts on the other.
func (w *world) meet(i int) {
	w.announce(i)
	for j := range w.members {
		if m := &w.members[j]; j != i && m.claim != Unclaimed && w.note(i, j).Current {
			m.knownBy |= one(i)
		}
	}
}

func (x *stepper) accidents(w *world, i int) {
	x.do(w, step{"%[1]s stops", i, i}, func(w *world) { w.stop(i) })
	if w.members[i].link == connected {
		x.do(w, step{"%[1]s is cut off", i, i}, func(w *world) {
			w.members[i].link = cutOff
			w.disturb()
		})
		return
	}
	x.do(w, step{"%[1]s is connected again", i, i}, func(w *world) {
		w.members[i].link = connected
		w.meet(i)
	})
}

func (w *world) stop(i int) {
	w.release(i)
	w.members[i].link = cutOff
	for j := range w.members {
		w.members[j].knownBy &^= one(i)
	}
	w.disturb()
}

func (w *world) disturb() {
	for i := range w.members {
		w.members[i].disturbed = w.members[i].claim == Asking
	}
}

func (x *stepper) changes(w *world, i int) {
	m := &w.members[i]
	if w.proposer.has(i) {
		x.do(w, step{"the change of %[1]s is lost", i, i}, func(w *world) { w.proposer, w.changed = 0, 0 })
		for quorum := range one(maxMembers) {
			if quorum&^(w.connected()&w.voters) == 0 && quorum.size() == w.voters.size()/2+1 {
				x.do(w, step{"the change of %[1]s is committed", i, i}, func(w *world) { w.commit(quorum) })
			}
		}
	}
	switch {
	case m.link != connected, !w.serves():
		return
	case m.view != w.voters:
		x.do(w, step{"%[1]s catches up", i, i}, func(w *world) { w.catchUp(i) })
		return
	case m.learner:
		x.do(w, step{"%[1]s learns that it is to be promoted", i, i}, func(w *world) {
			w.members[i].learner = false
			w.announce(i)
		})
	}
	if w.proposer != 0 || !w.voters.has(i) {
		return
	}
	for j, other := range w.members {
		switch {
		case j == i, !w.mayChange(i, w.voters^one(j)):
		case w.voters.has(j):
			x.try(w, step{"%[1]s proposes to remove %[2]s", i, j}, func(w *world) string { return w.propose(i, j) })
		case other.link == connected && other.view == w.voters:
			x.try(w, step{"%[1]s proposes to promote %[2]s", i, j}, func(w *world) string { return w.propose(i, j) })
		}
	}
}

// mayChange is the leader's rule in core.membership.awaited.
func (w *world) mayChange(leader int, voters set) bool {
	var present set
	for j := range maxMembers {
		if w.presence(leader, j) == Present {
			present |= one(j)
		}
	}
	return present.isMajorityOf(voters)
}

func (w *world) propose(leader, j int) (broken string) {
	w.proposer, w.changed = one(leader), one(j)
	if !(w.connected() &^ w.holders()).isMajorityOf(w.voters ^ w.changed) {
		return "the new voters have no majority without those that have a yes"
	}
	return ""
}

// commit lets the members that have stored the change apply it at once. Until then, real ones report Changing, which allows less.
func (w *world) commit(quorum set) {
	j := bits.TrailingZeros8(uint8(w.changed))
	w.voters ^= w.changed
	for i := range w.members {
		if (quorum | w.proposer).has(i) {
			w.catchUp(i)
		}
	}
	w.proposer, w.changed = 0, 0
	if !w.voters.has(j) {
		w.stop(j)
		w.members[j] = member{}
	}
}

func (w *world) catchUp(i int) {
	m := &w.members[i]
	m.view = w.voters
	if m.learner && w.voters.has(i) {
		m.learner = false
		w.announce(i)
	}
	w.meet(i) // Timing: a notice takes less time than a change of the members
}

// check returns the promise that the world breaks, or "".
func (w *world) check() string {
	promised := w.those(func(m *member) bool { return m.claim == Granted && !m.outage })
	if !(^promised).isMajorityOf(w.voters) || !(^promised).isMajorityOf(w.voters^w.changed) {
		return "no majority remains if all stop whose yes didn't mention an outage"
	}
	return ""
}

// checkYes returns the promise that a yes breaks, or "".
func (w *world) checkYes(i int, v *Verdict) string {
	m := &w.members[i]
	witnessed := false
	for j, r := range m.reports {
		witnessed = witnessed || (r.ready && r.voters == w.voters && w.voters.has(j))
	}
	needed := !m.disturbed && !(w.connected() &^ w.holders() &^ one(i)).isMajorityOf(w.voters)
	seen := w.those(func(x *member) bool { return x.claim == Granted && !x.outage && !x.learner && x.knownBy.has(i) })
	switch {
	case m.learner, !w.voters.has(i): // check covers these
	case needed && witnessed && w.voters.size() > 2:
		return "the cluster serves, and needs this member for its majority"
	case needed && !v.Outage:
		return "the voters that run and have no yes are no majority"
	case !v.Outage && !m.broken && !m.disturbed && w.voters&^m.knownBy != one(i):
		return "a voter hasn't seen the claim, and so wouldn't respect it if it were cut off"
	case m.broken && seen != 0 && w.overlaps == 0:
		return "a broken member gets a yes, although it has seen that of another voter"
	}
	return ""
}
