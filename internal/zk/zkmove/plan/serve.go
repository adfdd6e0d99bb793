package plan

import (
	"cmp"
	"errors"

	"github.com/coord-kv/coord/internal/zk/zkmove"
)

// serveCoord lets coord serve on all servers. It decides nothing once it has tried everything.
func (d *decider) serveCoord() *Decision {
	if d.holding(Coord) == 0 { // the members would found an empty cluster
		return d.refuse(Advice{
			Why: "coord has had the data, but no server that responds has it in COORD_DIR", Repair: Reach | Mount, Next: OpenAgain,
			Or: "or, if it is lost for good, to give up all writes since the move: $0 back --minority",
		})
	}
	return cmp.Or(d.do(StartCoord, d.up), d.do(AwaitCoord, d.succeeded(StartCoord)&d.up&^d.serving(Coord)))
}

func (d *decider) endOnCoord() *Decision {
	rest := d.up&^d.serving(Coord) | d.Failed[StartCoord]&d.up
	if rest == 0 {
		return d.succeed("coord serves", "")
	}
	a := Advice{Why: "coord has the data, but isn't in order on " + d.names(rest), Repair: Fault, Next: OpenAgain, Or: "or, to go back to ZooKeeper: $0 back"}
	if d.serving(Coord) == 0 {
		a.Repair |= Reach
	}
	return d.refuse(a)
}

// behind returns the servers whose ZooKeeper has missed the last export.
func (d *decider) behind() Set {
	return d.where(func(r *Report) bool { return r.Zxid < d.plan.Export })
}

// inQuorum returns the servers on which ZooKeeper serves, and their leader.
func (d *decider) inQuorum() Set {
	serving := d.serving(ZooKeeper)
	if serving == 0 {
		return 0
	}
	return serving | d.where(func(r *Report) bool { return r.Leader })
}

// mayAbandon reports whether a run could still take the last export back: no server shows that ZooKeeper has had a quorum since.
func (d *decider) mayAbandon() bool {
	used := d.where(func(r *Report) bool { return r.ZooKeeper.Serves || r.Use == Written })
	return d.plan.Export != 0 && used&^d.behind() == 0
}

// retire moves coord's data away, once no run can need it again.
func (d *decider) retire() *Decision {
	if d.mayAbandon() {
		return nil
	}
	return d.do(Retire, d.frozen(Coord)&^d.foreign()&d.where(func(r *Report) bool { return r.Occupied }))
}

// serveZooKeeper lets ZooKeeper serve on all servers. It decides nothing once it has tried everything.
func (d *decider) serveZooKeeper() *Decision {
	behind := d.behind()
	// An empty ZooKeeper would serve too.
	current := d.holding(ZooKeeper) &^ behind
	return cmp.Or(
		d.do(StartZooKeeper, current),
		d.do(StopZooKeeper, behind&^d.frozen(ZooKeeper)),
		d.repeatExport(behind&d.frozen(ZooKeeper)),
		d.do(AwaitZooKeeper, d.succeeded(StartZooKeeper)&d.up&^d.inQuorum()),
		d.retire(),
	)
}

// repeatExport gives these servers the last export, if another one has saved it.
func (d *decider) repeatExport(on Set) *Decision {
	source := d.where(func(r *Report) bool { return r.Record.Export == d.plan.Export }).first()
	if source == 0 {
		return nil
	}
	return d.doAfter(GiveSaved, source, Export, on)
}

func (d *decider) goBack() *Decision {
	untouched := d.stored.Ballot == 0 && d.plan == Plan{Members: d.plan.Members} && d.where(func(r *Report) bool { return r.Occupied }) == 0
	switch {
	case d.plan.Side == Standby:
		return d.dropStandby()
	case d.plan.Side == Coord:
		return firstOf(d.checkBack, d.leaveCoord)
	case untouched && d.serving(ZooKeeper) != 0:
		return d.succeed("ZooKeeper serves, and coord has no data", "")
	case untouched: // or its volumes are missing after an import that has left no fence
		return d.refuse(Advice{Why: "no server shows a move to take back", Repair: Mount | StartIfEmpty, Next: Back})
	}
	return firstOf(d.serveZooKeeper, d.endOnZooKeeper)
}

func (d *decider) endOnZooKeeper() *Decision {
	serving := d.serving(ZooKeeper)
	rest := d.up&^d.inQuorum() | (d.Failed[StartZooKeeper]|d.Failed[Retire])&d.up
	a := Advice{Why: "ZooKeeper has the data, but isn't in order on " + d.names(rest), Repair: Fault, Next: Back}
	if d.holding(ZooKeeper) != d.up {
		a.Repair |= Mount
	}
	switch {
	case serving == 0 && d.Served && d.Checked:
		a.Why = "ZooKeeper doesn't serve after START_TIME; its log says why"
		a.Repair |= Reach
		return d.giveUp(abandon, a)
	case rest != 0:
		if serving == 0 || d.behind() != 0 {
			a.Repair |= Reach
		}
		return d.refuse(a)
	case d.foreign() != 0:
		return d.refuseForeign()
	}
	return d.succeed("ZooKeeper serves", "")
}

// abandon gives the data to coord again, if ZooKeeper can't have acknowledged a write.
func (d *decider) abandon() *Decision {
	if next := d.do(StopZooKeeper, d.up); next != nil && d.mayAbandon() {
		return next
	}
	unused := d.frozen(ZooKeeper) & d.holding(ZooKeeper) & (d.behind() | d.where(func(r *Report) bool { return r.Use == Unused }))
	if d.mayAbandon() && d.isMajority(unused) {
		return d.change(Coord)
	}
	d.Goal = stay
	return d.newBallot() // so that ZooKeeper is started again
}

// working returns the members that can give a backup.
func (d *decider) working() Set {
	return d.where(func(r *Report) bool { return r.Coord.Serves || r.Ready })
}

// checkBack tries the way back while coord goes on serving. It decides nothing once that has passed, or if no member works.
func (d *decider) checkBack() *Decision {
	switch {
	case d.Checked || (d.working() == 0 && d.Tried[CheckBack] == 0):
		return nil
	case !d.isMajority(d.holding(Coord)) && !d.Minority:
		return d.refuse(Advice{Why: "too few servers have data in COORD_DIR; correct it in site.sh if it is wrong", Repair: Reach | Mount, Next: d.Command})
	}
	if next := d.doAfter(GiveLive, d.working().first(), CheckBack, d.up); next != nil {
		return next
	}
	if d.Failed[CheckBack]&d.up != 0 {
		a := d.failure("the check hasn't passed", CheckBack)
		a.Repair |= Reach
		return d.refuse(a)
	}
	d.Checked = true
	return nil
}

func (d *decider) tryBack() *Decision {
	if d.plan.Side == ZooKeeper {
		return d.refuse(Advice{Why: "ZooKeeper has the data, so there is no way back to check"})
	}
	switch next := d.checkBack(); {
	case next != nil:
		return next
	case !d.Checked:
		return d.refuse(Advice{Why: "no member of coord is part of a majority, so only the way back itself can check", Next: Back})
	case d.down != 0:
		return d.refuse(Advice{Why: "the way back would work on " + d.names(d.up) + ", but " + d.names(d.down) + " isn't checked", Repair: Reach, Next: d.Command})
	}
	end := d.succeed("the way back would work", "")
	end.End.Or = "if you need it, run: $0 back"
	return end
}

// leaveCoord gives ZooKeeper the data. It always decides.
func (d *decider) leaveCoord() *Decision {
	if next := d.do(StopCoord, d.up); next != nil {
		return next
	}
	exported := d.succeeded(Export) & d.up
	newest, err := d.newest(Coord)
	switch {
	case !d.isMajority(d.frozen(Coord)):
		return d.giveUp(stay, d.failure("coord hasn't stopped on a majority", StopCoord))
	case d.isMajority(exported):
		d.plan.Export = d.reports[exported.index()].Record.Export
		return d.change(ZooKeeper)
	case d.Tried[Export] != 0:
		a := d.failure("the export has failed on "+d.names(d.Failed[Export]), Export)
		a.Repair |= Reach
		return d.giveUp(stay, a)
	case d.Minority && d.holding(Coord)&^d.marked() == 0: // what is left of coord has no more than ZooKeeper's old files
		d.plan.Export = 0
		return d.change(ZooKeeper)
	case err != nil:
		return d.giveUp(stay, d.lackOfFiles(err))
	}
	return d.doAfter(GiveFiles, newest, Export, d.up)
}

// lackOfFiles is the advice if no server is known to have the newest files.
func (d *decider) lackOfFiles(err error) Advice {
	a := Advice{Why: err.Error(), Repair: Reach | Mount, Next: d.Command}
	if e, ok := errors.AsType[*zkmove.Error](err); ok && e.File == "" {
		a.Why = e.Why
	} else if ok { // a server of another cluster
		return Advice{Why: "COORD_DIR on " + e.File + ": " + e.Why, Repair: Reach | Mount | DropOlder, Next: d.Command}
	}
	if !d.Minority {
		a.Or = "if the files are lost for good, --minority accepts that acknowledged writes may be missing"
	}
	return a
}

// dropStandby gives ZooKeeper the data if the standby hasn't opened.
func (d *decider) dropStandby() *Decision {
	if next := d.do(StopCoord, d.up); next != nil {
		return next
	}
	frozen := d.frozen(Coord)
	newest, err := d.newest(Coord)
	// A standby opens only once a majority is fenced, and those fences stay.
	unfenced := frozen & d.holding(ZooKeeper) &^ d.fenced(ZooKeeper)
	unsure := Advice{
		Why: "coord may have opened", Repair: Reach | Mount, Next: OpenAgain,
		Or: "or, to accept that acknowledged writes may be missing: $0 back --minority",
	}
	if (d.Failed[StartStandby]|d.Failed[AwaitQuorum]|d.Failed[Open])&d.up != 0 { // only members that run can tell
		unsure.Repair |= Fault
	}
	switch {
	case !d.isMajority(frozen):
		return d.refuse(d.failure("the standby hasn't stopped on a majority", StopCoord))
	case d.isMajority(unfenced), err == nil && d.reports[newest.index()].waits(), err != nil && d.Minority:
		return d.change(ZooKeeper)
	case d.Minority:
		return d.change(Coord)
	case err == nil:
		unsure.Repair &^= Mount
	}
	return d.refuse(unsure)
}

func (r *Report) waits() bool { return r.Opening == Waits || r.Opening == Ended }
