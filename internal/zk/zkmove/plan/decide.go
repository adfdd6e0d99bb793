package plan

import (
	"fmt"
	"slices"

	"github.com/coord-kv/coord/internal/zk/zkmove"
)

// Command is the first argument of move.sh.
type Command string

const (
	Check       Command = "check"
	MakeStandby Command = "standby"
	CutOver     Command = "cut-over"
	OpenAgain   Command = "open"
	PlainImport Command = "import"
	TryBack     Command = "check-back"
	Back        Command = "back"
)

// goal is what a run works towards after a failure.
type goal uint8

const (
	asked   goal = iota // nothing has failed
	stay                // the service of the plan serves
	revert              // ZooKeeper serves
	abandon             // coord serves, although ZooKeeper has got its data
)

// Run is what the script carries from one round to the next. Losing it is as safe as any other interruption.
type Run struct {
	Command     Command
	Minority    bool // the operator accepts the files of too few servers
	Interrupted bool

	Begun     bool
	Served    bool // a service served when the run began
	Checked   bool
	Rehearsed bool // an import has had its trial
	Created   bool // this run has created the standby
	Changed   bool // a step has gone beyond the records
	Stopping  bool // the run has noticed its interruption

	Ballot  int `json:"Turn"` // 0 until the run prepares one
	Goal    goal
	Failure Advice

	Last   Action
	LastOn Set
	Broken Set // servers that couldn't write their record
	// No server gets an action twice under one plan, so each run ends.
	Tried, Failed [actions]Set
}

// Order is a step for some servers, which take it at the same time.
type Order struct {
	Step Step
	On   Set
}

// Decision is the end of a run, or its next round. In that round, the output of First is the input of Then. The other servers of Ask
// only report.
type Decision struct {
	Run         Run
	End         *Verdict
	First, Then Order
	Ask         Set
	Warning     string

	where Set // the servers that Progress names
}

// decider has the rules. A rule returns the decision, or nil to go on with the next rule. Some rules also note something in the run
// or the plan. cmp.Or evaluates all of its arguments, so those after the first must be rules that note nothing, such as do, agree
// and refuse. firstOf is for the others.
type decider struct {
	Run
	reports  []Report
	up, down Set
	stored   Plan // the newest one in the records
	plan     Plan // as the files show it, or as this round changes it
	warning  string
}

// Decide returns what a run does next, given the reports of all servers after its last round.
func Decide(r Run, reports []Report) Decision {
	d := &decider{Run: r, reports: reports}
	d.absorb()
	next := firstOf(d.yieldToLaterRun, d.requireServers, d.requireBallot, d.heedInterrupt, d.findPlan, d.pursue)
	if next.End == nil {
		d.note(next.Then)
	}
	next.Run, next.Ask = d.Run, d.up
	next.Warning = d.warning
	return *next
}

// firstOf applies the rules until one decides.
func firstOf(rules ...func() *Decision) *Decision {
	for _, rule := range rules {
		if next := rule(); next != nil {
			return next
		}
	}
	return nil
}

// note records the order of the next round in the run.
func (d *decider) note(o Order) {
	a := o.Step.Action
	d.Last, d.LastOn = a, o.On
	if a == Prepare {
		d.Ballot = o.Step.Ballot
	}
	if a == Prepare || a == Assign {
		d.Tried, d.Failed = [actions]Set{}, [actions]Set{}
		return
	}
	d.Tried[a] |= o.On
	d.Changed = d.Changed || a.NeedsBallot()
}

// absorb notes the results of the last round.
func (d *decider) absorb() {
	for i := range d.reports {
		r := &d.reports[i]
		if d.LastOn.Has(i) && (r.Failed || !r.Known) {
			d.Failed[d.Last] |= only(i)
		}
		if r.Known {
			d.up |= only(i)
		}
	}
	d.Broken |= d.Failed[Assign] & d.up
	d.up &^= d.Broken
	d.down = Set(1<<len(d.reports)-1) &^ d.up
	d.Last, d.LastOn = Look, 0
	if !d.Begun {
		d.Begun, d.Served = true, d.serving(Coord)|d.serving(ZooKeeper) != 0
	}
}

func (d *decider) where(is func(*Report) bool) (s Set) {
	for i := range d.up.all() {
		if is(&d.reports[i]) {
			s |= only(i)
		}
	}
	return s
}

func (d *decider) serving(s Side) Set {
	return d.where(func(r *Report) bool { return r.service(s).Serves })
}

func (d *decider) frozen(s Side) Set {
	return d.where(func(r *Report) bool { return r.service(s).Frozen() })
}

func (d *decider) fenced(s Side) Set {
	return d.where(func(r *Report) bool { return r.service(s).Fenced })
}

func (d *decider) holding(s Side) Set {
	return d.where(func(r *Report) bool { return r.service(s).HasData })
}

func (d *decider) marked() Set { return d.where(func(r *Report) bool { return r.Marked }) }

func (d *decider) isMajority(s Set) bool { return 2*s.count() > len(d.reports) }

// succeeded returns where an action was tried and hasn't failed.
func (d *decider) succeeded(a Action) Set { return d.Tried[a] &^ d.Failed[a] }

// requireServers refuses unless the reports are of a majority of ZooKeeper's voters.
func (d *decider) requireServers() *Decision {
	if !d.isMajority(d.up) {
		return d.refuse(Advice{Why: "it needs a majority of SERVERS", Repair: Reach, Next: d.Command})
	}
	voters := d.reports[d.up.index()].Voters
	if voters <= len(d.reports) || d.Ballot != 0 || d.Checked {
		return nil
	}
	// A move to coord needs all of SERVERS, so a voter that is lost for good has to be left out there.
	lack := fmt.Sprintf("zoo.cfg has %d voters, but SERVERS only %d", voters, len(d.reports))
	if d.Command == Back || d.Command == TryBack {
		return d.refuse(Advice{Why: lack, Repair: CorrectServers, Next: d.Command})
	}
	d.warning = lack + "; the others are neither checked nor moved"
	return nil
}

// yieldToLaterRun ends a run that another one has replaced. It also looks at the broken servers, because a higher ballot is one reason
// why a server doesn't write its record.
func (d *decider) yieldToLaterRun() *Decision {
	if d.Ballot == 0 || !slices.ContainsFunc(d.reports, func(r Report) bool { return r.Known && r.Record.Ballot > d.Ballot }) {
		return nil
	}
	end := d.refuse(Advice{Why: "another run of move.sh has taken over", Or: "follow the last line of that run"})
	end.End.state = "this run takes no further step" // its reports may be old
	return end
}

// requireBallot ends a run whose ballot a server hasn't accepted.
func (d *decider) requireBallot() *Decision {
	taken := d.where(func(r *Report) bool { return r.Record.Ballot == d.Ballot })
	switch {
	case d.Failed[Prepare]&taken != 0: // each run may have got the ballot on some servers, so the other one may end too
		return d.refuse(Advice{Why: "another run of move.sh has begun at the same time", Repair: AwaitRun, Next: d.Command})
	case d.Failed[Prepare]&d.up != 0:
		return d.refuse(Advice{Why: "it couldn't begin on " + d.names(d.Failed[Prepare]&d.up), Repair: Fault, Next: d.Command})
	}
	return nil
}

// heedInterrupt ends a run that hasn't changed anything, and gives any other one the goal to let a service serve.
func (d *decider) heedInterrupt() *Decision {
	switch {
	case d.Interrupted && !d.Changed:
		return d.refuse(Advice{Next: d.Command})
	case d.Interrupted && !d.Stopping:
		// The steps of the last round may still be under way. A new ballot waits for those that have begun, and refuses the others.
		d.Stopping = true
		if d.Goal == asked {
			d.Goal, d.Failure = stay, Advice{Next: d.Command}
		}
		return d.newBallot()
	}
	return nil
}

// findPlan sets the plan, or refuses if the servers don't show one.
func (d *decider) findPlan() *Decision {
	for i := range d.up.all() {
		if p := d.reports[i].Record.Plan; p.newer(d.stored) {
			d.stored = p
		}
	}
	d.plan = d.stored
	if next := d.inferPlan(); next != nil {
		return next
	}
	if d.plan.Side != ZooKeeper {
		d.overlookEarlierMoves()
	}
	// A cluster that never was a standby reports the same as one that has opened, but has left no fence.
	opened := d.where(func(r *Report) bool { return r.Opening == Opened }) != 0 && d.fenced(ZooKeeper) != 0
	if d.plan.Side == Standby && opened {
		d.plan.Side = Coord
	}
	other := Coord
	if d.plan.Side == Coord {
		other = ZooKeeper
	}
	if d.isMajority(d.serving(other)) {
		return d.refuse(Advice{Why: other.String() + " serves, but not by a move that the servers have recorded", Repair: ForgetRecords, Next: d.Command})
	}
	return nil
}

// overlookEarlierMoves lets a data directory of an earlier move count as an empty one.
func (d *decider) overlookEarlierMoves() {
	for i := range d.where(func(r *Report) bool { return r.predates(d.plan) }).all() {
		d.reports = slices.Clone(d.reports)
		r := &d.reports[i]
		r.Coord = Service{Runs: r.Coord.Runs, Fenced: r.Coord.Fenced}
		r.Marked, r.Ready = false, false
		r.Opening = Unknown
	}
}

// inferPlan finds the plan of servers that have none: they were never moved, or by hand, or have
// the stored files of a move by release 0.5.
func (d *decider) inferPlan() *Decision {
	if d.stored.Ballot != 0 {
		return nil
	}
	data := d.holding(Coord)
	saved := d.where(func(r *Report) bool { return r.Record.Export != 0 })
	used := d.where(func(r *Report) bool { return r.Use != Unused })
	serves := d.serving(ZooKeeper) != 0
	d.plan.Members = d.reports[d.up.index()].Members
	if data != 0 {
		d.plan.Members = d.reports[data.index()].Members
	}
	switch {
	case d.serving(Coord) != 0:
		d.plan.Side = Coord
	case saved&used != 0 || (saved != 0 && data == 0):
		d.plan.Export = d.reports[saved.index()].Record.Export
		for i := range saved.all() {
			d.plan.Export = min(d.plan.Export, d.reports[i].Record.Export)
		}
	case d.marked() != 0:
		d.plan.Side = Standby
	case serves && data != 0:
		return d.refuse(Advice{
			Why: "ZooKeeper serves, but COORD_DIR has data on " + d.names(data), Repair: MoveAway, Next: d.Command,
			Or: "or, if coord has served your clients, stop ZooKeeper, and run: $0 open",
		})
	case serves:
	case data != 0 || d.fenced(ZooKeeper) != 0:
		d.plan.Side = Coord
	case d.down != 0:
		return d.refuse(Advice{Why: "nothing serves, and it is unknown whether " + d.names(d.down) + " has data of coord", Repair: Reach, Next: d.Command})
	}
	return nil
}

func (d *decider) order(s Step, on Set) *Decision {
	next := &Decision{Then: Order{s, on}, where: on}
	runs := d.where(func(r *Report) bool { return r.Coord.Runs })
	switch s.Action { // the operator isn't told of a step that only makes sure
	case StopCoord:
		next.where &= runs
	case StartCoord, StartStandby:
		next.where &^= runs
	case StartZooKeeper:
		next.where &^= d.inQuorum()
	}
	return next
}

func (d *decider) step(a Action) Step {
	if !a.NeedsBallot() {
		return Step{Action: a}
	}
	return Step{a, d.Ballot, d.plan}
}

// newBallot has the servers prepare a ballot above all that they know.
func (d *decider) newBallot() *Decision {
	s := d.step(Prepare)
	for i := range d.up.all() {
		s.Ballot = max(s.Ballot, d.reports[i].Record.Ballot)
	}
	s.Ballot++
	return d.order(s, d.up)
}

// agree gets a ballot, and has all servers record the plan under that ballot.
func (d *decider) agree() *Decision {
	s := d.step(Assign)
	switch {
	case d.Ballot == 0:
		return d.newBallot()
	case d.plan.Ballot != d.Ballot:
		s.Plan.Ballot, s.Plan.Seq = d.Ballot, 0
	case d.plan != d.stored:
		s.Plan.Seq++
	default:
		return nil
	}
	return d.order(s, d.up)
}

// change gives the data to another service. The reports that justify this must be from after the ballot was prepared.
func (d *decider) change(to Side) *Decision {
	d.plan.Side = to
	return d.agree()
}

// do orders an action on those of the servers that haven't had it.
func (d *decider) do(a Action, on Set) *Decision { return d.doAfter(Look, 0, a, on) }

// doAfter is like do, with another action before it in the same round.
func (d *decider) doAfter(first Action, firstOn Set, a Action, on Set) *Decision {
	on &^= d.Tried[a]
	if on == 0 {
		return nil
	}
	if a.NeedsBallot() {
		if next := d.agree(); next != nil {
			return next
		}
	}
	next := d.order(d.step(a), on)
	next.First = Order{d.step(first), firstOn}
	return next
}

// newest returns the server whose frozen files have every acknowledged write of a service.
func (d *decider) newest(service Side) (Set, error) {
	files := func(r *Report) *zkmove.Extent { return r.service(service).Files }
	counted := d.frozen(service) & d.where(func(r *Report) bool { return files(r) != nil })
	// A volume that was missing for a while may have the cluster of an earlier move. Not every move
	// has left an origin.
	for i := range counted.all() {
		id := files(&d.reports[i]).Cluster
		same := counted & d.where(func(r *Report) bool { return files(r) != nil && files(r).Cluster == id })
		if id != 0 && d.isMajority(same) {
			counted = same
		}
	}
	var extents []zkmove.Extent
	servers := slices.Collect(counted.all())
	for _, i := range servers {
		extents = append(extents, *files(&d.reports[i]))
	}
	i, err := zkmove.Newest(extents, d.Minority)
	if err != nil {
		return 0, err
	}
	return only(servers[i]), nil
}
