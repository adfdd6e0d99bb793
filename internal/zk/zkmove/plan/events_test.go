package plan

import (
	"fmt"
	"strings"
)

// The kinds of events. All but the first three are accidents.
const (
	command  = "command"
	step     = "step"
	recovery = "recovery" // a dead server boots, a volume comes back, a late step arrives, or a hung one finishes

	secondRun      = "second-run"
	interrupt      = "interrupt"
	kill           = "kill"
	lostConnection = "lost-connection"
	failure        = "failure"   // of an operation of a step
	powerCut       = "power-cut" // between two operations of a step
	hang           = "hang"      // between two operations of a step, beyond its time limit
	reboot         = "reboot"
	death          = "death"
	missingVolume  = "missing-volume"
	otherOptions   = "other-options"
	brokenService  = "broken-service"
	election       = "election"
	minority       = "minority" // the operator gives the flag without need
)

var (
	accidents = []string{
		secondRun, interrupt, kill, lostConnection, failure, powerCut, hang, reboot, death, missingVolume, otherOptions, brokenService, election,
		minority,
	}
	commands = []Command{MakeStandby, CutOver, PlainImport, Back} // open is like cut-over, and the checks change nothing
)

// event leads from one state to the next.
type event struct {
	kind   string
	detail string
	run    int
	on     Set
	action Action
	change func(*state)
}

func (e *event) isAccident() bool { return e.kind != command && e.kind != step && e.kind != recovery }

// describe returns a line for each event, except that steps share one. Those of the second run have a prime.
func describe(path []event) string {
	var text strings.Builder
	for _, e := range path {
		var on []string
		for i := range e.on.all() {
			on = append(on, names[i])
		}
		where := strings.Join(on, ",") + strings.Repeat("'", e.run)
		switch {
		case e.kind != step:
			fmt.Fprintf(&text, "\n%s\n ", strings.Join(strings.Fields(fmt.Sprint(e.kind, " ", e.detail, " ", where)), " "))
		case e.action != Look:
			fmt.Fprintf(&text, " %s:%s", e.action, where)
		}
	}
	return strings.ReplaceAll(text.String(), "\n \n", "\n")
}

// apply lets an event happen, and all that follows from it.
func (s *state) apply(e *event) {
	switch {
	case e.isAccident():
		s.accidents--
		s.hit = true
	case e.kind == command && s.hit:
		s.commands--
	}
	e.change(s)
	s.settleAll()
	s.finish()
}

// events returns all that can happen next.
func (s *state) events() (all []event) {
	for run := range s.runs {
		all = s.progress(all, run)
	}
	all = s.recoveries(all)
	if s.accidents == 0 {
		return all
	}
	for run := range s.runs {
		all = s.accidentsOfRun(all, run)
	}
	for i := range size {
		all = s.accidentsOfServer(all, i)
	}
	return s.accidentsOfAll(all)
}

func (s *state) isIdle() bool { return !s.runs[0].active && !s.runs[1].active }

func (s *state) progress(all []event, run int) []event {
	if run == 0 && s.isIdle() && (!s.hit || s.commands > 0) {
		for _, c := range commands {
			all = append(all, event{kind: command, detail: string(c), change: func(n *state) { n.begin(0, c, false) }})
		}
	}
	for i := range s.due(run).all() {
		all = append(all, event{kind: step, run: run, on: only(i), action: s.runs[run].stepOf(i).Action, change: func(n *state) { n.advance(run, i, -1) }})
	}
	return all
}

// due returns the servers that may be the next to do their part of a round.
func (s *state) due(run int) Set {
	switch {
	case s.grain == anyOrder:
		return s.runs[run].due()
	case s.grain == wholeRounds && s.runs[1-run].inRound:
		return 0
	}
	return s.runs[run].due().first()
}

func (s *state) recoveries(all []event) []event {
	for i := range size {
		add := func(detail string, change func(*state)) {
			all = append(all, event{kind: recovery, detail: detail, on: only(i), change: change})
		}
		if s.hung.on.Has(i) {
			add("of a hung step", (*state).resume)
		} else if s.late[i] != (Step{}) {
			add("of a late step", func(n *state) { n.arrive(i) })
		}
		if s.m[i].dead {
			add("into ZooKeeper", func(n *state) { n.reboot(i, ZooKeeper) })
			add("into coord", func(n *state) { n.reboot(i, Coord) })
		} else if s.m[i].unmounted {
			add("of the volume", func(n *state) { n.swapVolume(i) })
		}
	}
	return all
}

func (s *state) accidentsOfRun(all []event, run int) []event {
	r := &s.runs[run]
	if other := &s.runs[1-run]; !r.active && other.active && (s.grain != wholeRounds || !other.inRound) {
		for _, c := range commands {
			all = append(all, event{kind: secondRun, detail: string(c), change: func(n *state) { n.begin(run, c, false) }})
		}
	}
	if !r.active || r.dying {
		return all
	}
	for i := range s.due(run).all() {
		if s.m[i].dead {
			continue
		}
		action := r.stepOf(i).Action
		add := func(kind, detail string, change func(*state)) {
			all = append(all, event{kind, detail, run, only(i), action, change})
		}
		add(lostConnection, "before "+action.String(), func(n *state) {
			n.delay(run, i)
			n.runs[run].lose(i)
		})
		trial := *s
		for done := range trial.advance(run, i, -1) {
			detail := fmt.Sprintf("after %d operations of %s", done, action)
			add(failure, detail, func(n *state) { n.advance(run, i, done) })
			if action.NeedsBallot() && s.hung.on == 0 { // any other step is as good as a lost connection
				add(hang, detail, func(n *state) { n.hang(run, i, done) })
			}
			add(powerCut, detail, func(n *state) {
				n.advance(run, i, done)
				n.runs[run].seen[i] = seen{}
				n.reboot(i, ZooKeeper, Coord)
			})
		}
	}
	all = append(all, event{kind: kill, run: run, change: func(n *state) { n.kill(run) }})
	if !r.signal {
		all = append(all, event{kind: interrupt, run: run, change: func(n *state) { n.interrupt(run) }})
	}
	return all
}

func (s *state) accidentsOfServer(all []event, i int) []event {
	m := &s.m[i]
	if m.dead {
		return all
	}
	add := func(kind, detail string, change func(*state)) {
		all = append(all, event{kind: kind, detail: detail, on: only(i), change: change})
	}
	add(reboot, "into ZooKeeper", func(n *state) { n.reboot(i, ZooKeeper) })
	add(reboot, "into coord", func(n *state) { n.reboot(i, Coord) })
	if s.where(func(m *machine) bool { return m.dead }) == 0 {
		add(death, "", func(n *state) {
			n.reboot(i)
			n.m[i].dead = true
		})
	}
	// Without both its volume and its list, any member creates a cluster of its own. That has nothing to do with a move.
	if m.unmounted || m.differs {
		return all
	}
	if s.where(func(m *machine) bool { return m.unmounted }) == 0 {
		add(missingVolume, "", func(n *state) { n.swapVolume(i) })
	}
	if s.where(func(m *machine) bool { return m.differs }) == 0 {
		add(otherOptions, "", func(n *state) { n.m[i].differs = true })
	}
	return all
}

func (s *state) accidentsOfAll(all []event) []event {
	for _, service := range []Side{ZooKeeper, Coord} {
		all = append(all, event{kind: reboot, detail: "into " + service.String(), on: everyone, change: func(n *state) {
			for i := range size {
				n.reboot(i, service)
			}
		}})
		if s.isIdle() {
			all = append(all, event{kind: brokenService, detail: service.String(), change: func(n *state) { n.broken[service] = true }})
		}
	}
	if s.isIdle() {
		all = append(all, event{kind: minority, change: func(n *state) { n.begin(0, Back, true) }})
	}
	if members := s.members(); members != 0 && s.m[members.index()].dir.standby && s.zooKeepers() != 0 {
		all = append(all, event{kind: election, change: func(n *state) {
			for i := range members.all() {
				n.m[i].dir.ended = true
			}
		}})
	}
	return all
}

// kill ends a run at once. The steps that it has sent go on.
func (s *state) kill(run int) {
	r := &s.runs[run]
	r.report &= r.then.On
	if r.take != 0 {
		r.report = 0
	}
	r.dying, r.seen = true, [size]seen{}
}

// interrupt ends the connections of a run, which then asks its servers again.
func (s *state) interrupt(run int) {
	r := &s.runs[run]
	ask := r.report
	for i := range size {
		s.delay(run, i)
		if r.seen[i].known {
			ask |= only(i)
		}
	}
	*r = runner{active: true, run: r.run, report: ask, signal: true}
}

func (s *state) arrive(i int) {
	late, input := s.late[i], s.input[i]
	s.late[i], s.input[i] = Step{}, data{}
	s.take(i, late, &input, -1)
}

// reboot starts these services, whichever units are enabled. Nothing can protect servers on which the script hasn't run yet, so
// those start only what has served.
func (s *state) reboot(i int, services ...Side) {
	m := &s.m[i]
	m.zkRuns, m.coordRuns = false, false
	m.follows, m.dead = false, false
	s.late[i], s.input[i] = Step{}, data{}
	if s.hung.on.Has(i) {
		s.hung = hungStep{}
	}
	for _, service := range services {
		if (service == Coord && (m.dir.at != 0 || m.everFenced)) || (service == ZooKeeper && !s.unfencedImport()) {
			s.start(i, service)
		}
	}
}

// swapVolume takes the volume away, or mounts it over what was written meanwhile.
func (s *state) swapVolume(i int) {
	m := &s.m[i]
	m.dir, m.hidden = m.hidden, m.dir
	if m.unmounted {
		s.destroyed = s.destroyed || m.hidden.at != 0
		m.hidden = volume{}
	}
	m.unmounted = !m.unmounted
	m.coordRuns = false
}
