package plan

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// This file is an operator who does what the last line says.

// complete lets a run end without further accidents.
func (s *state) complete(run int) {
	for steps := 0; s.runs[run].active && s.wrong == ""; steps++ {
		if steps > 1000 {
			s.fail("5: a run doesn't end")
		}
		s.advance(run, s.runs[run].due().index(), -1)
		s.finish()
	}
}

// repair does what a last line says, and nothing else.
func (s *state) repair(what Repair) {
	var plan Plan
	for i := range s.m {
		if p := s.m[i].record.Plan; p.newer(plan) {
			plan = p
		}
	}
	for i := range s.m {
		m := &s.m[i]
		if what&Reach != 0 && m.dead {
			s.reboot(i)
		}
		if what&Reach != 0 && s.hung.on.Has(i) {
			s.resume()
		}
		if what&(Mount|Fault) != 0 && m.unmounted { // the member's log says that its seat is taken
			s.swapVolume(i)
		}
		if r := m.report(i, sight{}); what&Fault != 0 && r.predates(plan) { // the step says so
			m.dir, m.coordRuns = volume{fenced: m.dir.fenced}, false
		}
		if what&(Options|Fault) != 0 {
			m.differs = false
		}
		if what&Fault != 0 && s.serving(Coord) != 0 { // the check of the way back says so
			m.zkRuns = false
		}
		if what&MoveAway != 0 && m.dir.at != 0 && !m.record.Moved {
			if m.dir.served && s.coordIsNewer() {
				s.fail("4: the advice is to move the newest data away")
			}
			m.dir, m.coordRuns = volume{fenced: m.dir.fenced}, false
		}
	}
	for i := range s.m {
		m := &s.m[i]
		if what&DropOlder != 0 && s.where(func(other *machine) bool { return other.dir.cluster > m.dir.cluster }) != 0 {
			m.dir = volume{fenced: m.dir.fenced}
		}
	}
	if members := s.serving(Coord); what&Fault != 0 && members != 0 {
		for i := range s.m { // a member's log says that it must be replaced
			if cluster := s.m[members.index()].dir; s.m[i].dir.cluster != cluster.cluster {
				s.m[i].dir.copy(cluster)
				s.m[i].dir.origin = 0
			}
		}
	}
	if what&(Fault|RestartByHand|StartIfEmpty) != 0 {
		s.broken = [2]bool{}
	}
	for i := range s.m {
		empty := s.where(func(m *machine) bool { return m.dir.at != 0 }) == 0
		if start := what&RestartByHand != 0 || (what&StartIfEmpty != 0 && empty); start && !s.m[i].dead {
			s.start(i, ZooKeeper)
		}
	}
	s.settleAll()
}

// attempt is a command of the operator, and its last line.
type attempt struct {
	command  Command
	minority bool
	ok       bool
	advice   Advice
}

var otherCommand = regexp.MustCompile(`\$0 ([a-z-]+)`)

// follow checks the fifth invariant, and returns what the operator has done. After a success, whatever has stopped the service since
// is mended by the command last. The operator takes the other way that a line names once its first one has failed, but gives
// --minority only if data was destroyed.
func (s *state) follow(last Command) (lines []attempt) {
	var tried []Advice
	for s.wrong == "" {
		a := s.advice
		next, minority := a.Next, false
		switch done := s.ok || next == ""; {
		case done && s.serving(ZooKeeper)|s.serving(Coord) != 0:
			return lines
		case done && len(lines) > 0:
			s.fail("5: nothing serves, and the last line has no advice")
		case len(lines) == 10:
			s.fail("5: the advice leads in a circle")
		case done:
			next = last
		case slices.Contains(tried, a):
			minority = s.destroyed && strings.Contains(a.Or, "--minority")
			if other := otherCommand.FindStringSubmatch(a.Or); other != nil && (minority || !strings.Contains(a.Or, "--minority")) {
				next = Command(other[1])
			}
		}
		if s.wrong != "" {
			break
		}
		tried = append(tried, a)
		s.repair(a.Repair)
		s.begin(0, next, minority)
		s.complete(0)
		lines = append(lines, attempt{next, minority, s.ok, s.advice})
	}
	return lines
}

func TestAdviceToTheEarlierOfTwoRuns(t *testing.T) {
	for overtaken, want := range map[Action]string{
		Prepare: "another run of move.sh has begun at the same time",
		Assign:  "another run of move.sh has taken over",
	} {
		s := beginnings()["new"]
		s.begin(0, MakeStandby, false)
		for s.runs[0].then.Step.Action != overtaken {
			s.advance(0, s.runs[0].due().index(), -1)
			s.finish()
		}
		s.begin(1, MakeStandby, false)
		s.complete(1)
		s.complete(0)
		if s.advice.Why != want {
			t.Errorf("a second run before %s: the first one ends with %+v, want %q", overtaken, s.advice, want)
		}
	}
}

func TestCheckBackDoesNotAdviseToGoBack(t *testing.T) {
	s := beginnings()["old cut-over"]
	s.begin(0, TryBack, false)
	s.complete(0)
	if !s.ok || s.advice.Next != "" {
		t.Errorf("check-back succeeds: %t, with %+v; want success without a next command", s.ok, s.advice)
	}
}

// untilDue lets the first run go on until an action is due on a server.
func (s *state) untilDue(a Action, i int) {
	for r := &s.runs[0]; r.due().index() != i || r.stepOf(i).Action != a; s.finish() {
		s.advance(0, r.due().index(), -1)
	}
}

func TestWayBackLeavesAHungServerBehind(t *testing.T) {
	s := beginnings()["old cut-over"]
	s.begin(0, Back, false)
	s.untilDue(StopCoord, 2)
	s.hang(0, 2, 0)
	s.finish()
	s.complete(0)
	if got := s.serving(ZooKeeper); !s.ok || got != everyone&^only(2) || s.advice.Or != "when c is back, run: $0 back" {
		t.Fatalf("back succeeds: %t, with %+v, and ZooKeeper serves on %03b; want success on a and b, and advice for c", s.ok, s.advice, got)
	}
	s.resume()
	if c := s.m[2]; c.coordRuns || !c.dir.fenced {
		t.Fatalf("after the late end of its step, c is %+v; want a member that is stopped and fenced", c)
	}
	s.begin(0, Back, false)
	s.complete(0)
	if got := s.serving(ZooKeeper); !s.ok || got != everyone || s.wrong != "" {
		t.Errorf("back succeeds again: %t, ZooKeeper serves on %03b, and the broken invariant is %q", s.ok, got, s.wrong)
	}
}

func TestLeaderNeedNotServe(t *testing.T) {
	for name, c := range map[string]struct {
		serving, leader Set
		ok              bool
	}{
		"the leader takes no clients": {0b011, 0b100, true},
		"a follower doesn't serve":    {0b011, 0b001, false},
		"the leader has no quorum":    {0, 0b100, false},
	} {
		p := Plan{Ballot: 1}
		var reports []Report
		for i := range size {
			zooKeeper := Service{Runs: true, HasData: true, Serves: c.serving.Has(i)}
			reports = append(reports, Report{Name: names[i], Known: true, Record: Record{Ballot: 1, Plan: p}, ZooKeeper: zooKeeper, Leader: c.leader.Has(i)})
		}
		run := Run{Command: Back, Ballot: 1}
		run.Tried[StartZooKeeper], run.Tried[AwaitZooKeeper] = everyone, everyone
		if end := Decide(run, reports).End; end == nil || end.OK != c.ok {
			t.Errorf("%s: the run ends with %+v; want success: %t", name, end, c.ok)
		}
	}
}
