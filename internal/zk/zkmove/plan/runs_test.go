package plan

import (
	"slices"
)

// This file is a model of move.sh, which calls the real Decide and Take.

// seen is a report that a run has received.
type seen struct {
	machine
	sight
	known, failed bool
}

// runner is a move.sh.
type runner struct {
	active        bool
	run           Run
	first, then   Order
	take, report  Set // who is yet to do so in this round
	seen          [size]seen
	carried       data
	inRound       bool // a server has done its part
	signal, dying bool // dying: it is killed, but its steps are under way
}

// state is all that decides what can happen next.
type state struct {
	world
	runs   [2]runner
	late   [size]Step // on its way to a server that the run has lost
	input  [size]data
	hung   hungStep
	advice Advice // of the last line
	ok     bool
	hit    bool // there was an accident
	limits
}

// hungStep is a step that has exceeded its time limit. The run has lost its server, but the step goes on at any later time. It keeps the
// server's lock meanwhile. The server still reports to other runs.
type hungStep struct {
	on    Set // empty if there is none
	step  Step
	input data
	at    string  // the next operation
	then  machine // what the step has read before that
}

// limits say what may still happen.
type limits struct {
	accidents int
	commands  int // after the first accident, besides those that the last lines name
	grain
}

// grain says which orders of steps count.
type grain uint8

const (
	anyOrder       grain = iota
	serversInOrder       // the servers do their parts of a round one after the other
	wholeRounds          // and no other run comes between them
)

func (s *state) settleAll() {
	s.settle(&s.runs[0].carried, &s.runs[1].carried, &s.input[0], &s.input[1], &s.input[2], &s.hung.input)
}

func (s *state) begin(r int, c Command, minority bool) {
	s.runs[r] = runner{active: true, run: Run{Command: c, Minority: minority}, report: everyone}
	s.accepted = s.accepted || minority
	s.advice, s.ok = Advice{Next: c}, false // a run that leaves no last line is run again
}

// take lets a server take a step that fails after so many operations, or not if that is negative. It returns the number of operations.
func (s *state) take(i int, step Step, carried *data, failAfter int) (int, error) {
	on := server{state: s, i: i, carried: carried, left: failAfter}
	err := Take(step, &on)
	return on.used, err
}

// stepOf returns the step that is due on a server.
func (r *runner) stepOf(i int) Step {
	switch {
	case r.take != 0:
		return r.first.Step
	case r.then.On.Has(i):
		return r.then.Step
	}
	return Step{}
}

func (r *runner) due() Set {
	if r.take != 0 {
		return r.take
	}
	return r.report
}

func (r *runner) lose(i int) {
	r.take &^= only(i)
	r.report &^= only(i)
}

// advance lets a server do its part of the round.
func (s *state) advance(run, i, failAfter int) (used int) {
	r := &s.runs[run]
	r.inRound = true
	if s.m[i].dead {
		r.lose(i)
		return 0
	}
	if s.hung.on.Has(i) && r.stepOf(i).Action.NeedsBallot() { // it waits for the lock beyond its own limit
		s.delay(run, i)
		r.lose(i)
		return 0
	}
	used, err := s.take(i, r.stepOf(i), &r.carried, failAfter)
	if r.take != 0 {
		r.take &^= only(i)
		if err != nil {
			r.carried = data{}
		}
		return used
	}
	r.report &^= only(i)
	r.seen[i] = seen{s.m[i], s.sight(i), true, err != nil}
	return used
}

// hang pauses the next step of a server after the given number of operations.
func (s *state) hang(run, i, after int) {
	r := &s.runs[run]
	r.inRound = true
	on := server{state: s, i: i, carried: &r.carried, left: after}
	step := r.stepOf(i)
	Take(step, &on)
	if on.failed != "" {
		s.hung = hungStep{only(i), step, r.carried, on.failed, s.m[i]}
	}
	if r.take != 0 { // the script drops the output of a job that is late
		r.carried = data{}
	}
	r.lose(i)
}

// resume lets the hung step finish.
func (s *state) resume() {
	h := s.hung
	Take(h.step, &server{state: s, i: h.on.index(), carried: &s.hung.input, left: -1, resumed: &h})
	s.hung = hungStep{}
}

// decide ends the round of a run that has all reports.
func (s *state) decide(run int) {
	r := &s.runs[run]
	if r.dying {
		*r = runner{}
		return
	}
	var reports [size]Report
	for i := range reports {
		reports[i].Name = names[i]
		if x := &r.seen[i]; x.known {
			reports[i] = x.report(i, x.sight)
			reports[i].Failed = x.failed
		}
	}
	r.run.Interrupted = r.signal
	d := Decide(r.run, reports[:])
	switch {
	case d.End != nil:
		*r = runner{}
		if d.End.OK || d.End.Next != "" || !s.runs[1-run].active {
			s.advice, s.ok = d.End.Advice, d.End.OK
		}
	case d.Then.On == 0:
		s.fail("5: a run neither ends nor takes a step")
	default:
		*r = runner{active: true, run: d.Run, first: d.First, then: d.Then, take: d.First.On, report: d.Ask, signal: r.signal}
	}
}

// finish ends the rounds that are complete.
func (s *state) finish() {
	for run := range s.runs {
		for r := &s.runs[run]; r.active && r.due() == 0 && s.wrong == ""; {
			s.decide(run)
		}
	}
}

// delay lets the step that is due on a server arrive at any later time.
func (s *state) delay(run, i int) bool {
	r := &s.runs[run]
	step := r.stepOf(i)
	if !r.due().Has(i) || !step.Action.NeedsBallot() || s.m[i].dead || s.late[i] != (Step{}) {
		return false
	}
	s.late[i], s.input[i] = step, r.carried
	return true
}

// normalize replaces ballots and zxids by their ranks, so that the number of states is finite.
func (s *state) normalize() {
	var zxidRoom [144]*int64
	var ints [48]*int
	zxids, ballots := zxidRoom[:0], ints[:0]
	plan := func(p *Plan) { zxids, ballots = append(zxids, &p.Export, &p.Origin), append(ballots, &p.Ballot) }
	step := func(x *Step) {
		plan(&x.Plan)
		ballots = append(ballots, &x.Ballot)
	}
	machine := func(m *machine) {
		plan(&m.record.Plan)
		ballots = append(ballots, &m.record.Ballot)
		zxids = append(zxids, &m.record.Export, &m.zk.at, &m.saved.at, &m.dir.at, &m.dir.cluster, &m.hidden.at, &m.hidden.cluster)
		zxids = append(zxids, &m.dir.origin, &m.hidden.origin)
	}
	for i := range size {
		machine(&s.m[i])
		if s.late[i].Ballot < s.m[i].record.Ballot { // it would be refused; the other order shows that
			s.late[i], s.input[i] = Step{}, data{}
		}
		step(&s.late[i])
		zxids = append(zxids, &s.input[i].at)
	}
	step(&s.hung.step)
	machine(&s.hung.then)
	zxids = append(zxids, &s.hung.input.at)
	if !s.runs[0].active {
		s.runs[0], s.runs[1] = s.runs[1], runner{}
	}
	for run := range s.runs {
		r := &s.runs[run]
		step(&r.first.Step)
		step(&r.then.Step)
		zxids, ballots = append(zxids, &r.carried.at), append(ballots, &r.run.Ballot)
		for i := range size {
			machine(&r.seen[i].machine)
		}
	}
	rank(ballots, 1)
	rank(zxids, 2) // 1 stands for the data that an import of release 0.5 has left
}

// rank renumbers the values from least on, and keeps their order.
func rank[T int | int64](all []*T, least T) {
	var room [32]T
	values := room[:0]
	for _, p := range all {
		if *p >= least && !slices.Contains(values, *p) {
			values = append(values, *p)
		}
	}
	slices.Sort(values)
	for _, p := range all {
		if *p >= least {
			*p = least + T(slices.Index(values, *p))
		}
	}
}
