package plan

import (
	"cmp"
	"slices"
	"strings"
)

// pursue takes the next step towards the goal. It always decides.
func (d *decider) pursue() *Decision {
	opens := d.Command == CutOver || d.Command == OpenAgain
	if d.Goal == revert && opens && d.plan.Side == Coord { // it has opened after all
		d.Goal, d.Failure = stay, Advice{}
	}
	switch {
	case d.Goal != asked:
		return d.recover(opens)
	case opens:
		return d.cutOver()
	case d.Command == Back:
		return d.goBack()
	case d.Command == TryBack:
		return d.tryBack()
	case d.plan.Side == Coord:
		return d.finishMove()
	case d.down != 0 && d.Tried[StopZooKeeper] == 0:
		return d.giveUp(stay, Advice{Why: "this step needs every server", Repair: Reach, Next: d.Command})
	case d.Command == Check:
		return cmp.Or(d.checkMove(), d.succeed("the check has passed", MakeStandby))
	case d.Command == MakeStandby:
		return d.makeStandby()
	}
	return d.importWithPause()
}

// giveUp changes the goal. The run ends with this advice once it has reached the new one.
func (d *decider) giveUp(g goal, a Advice) *Decision {
	if !d.Changed {
		return d.refuse(a)
	}
	d.Goal, d.Failure = g, a
	return d.pursue()
}

// failure is the advice after a step that hasn't had its effect on enough servers.
func (d *decider) failure(why string, a Action) Advice {
	advice := Advice{Why: why, Repair: Reach, Next: d.Command}
	if d.Failed[a]&d.up != 0 || d.down == 0 {
		advice.Repair = Fault
	}
	return advice
}

// recover lets a service serve after a failure or an interruption, and ends the run.
func (d *decider) recover(opens bool) *Decision {
	if next := d.restoreService(opens); next != nil {
		return next
	}
	a := d.Failure
	serves := d.serving(Coord)|d.serving(ZooKeeper) != 0
	switch {
	case a == Advice{}:
		d.Goal = asked
		return d.pursue()
	case !serves && (d.Served || opens):
		a.Repair, a.Next = Fault, d.settling()
	case !serves && d.Command != d.settling() && a.Or == "":
		a.Or = "or, to start the service that has the data: $0 " + string(d.settling())
	}
	return d.refuse(a)
}

// restoreService decides nothing once it has tried everything.
func (d *decider) restoreService(opens bool) *Decision {
	side := d.plan.Side
	foundStandby := !d.Created && (opens || d.Command == MakeStandby)
	switch {
	case !d.Served && !opens: // the operator has stopped the service, or knows that it is down
		return nil
	case d.Goal == abandon && side == ZooKeeper:
		return d.abandon()
	case d.Goal == revert && side == Coord:
		return d.leaveCoord()
	case side == Coord:
		return d.serveCoord()
	case side == ZooKeeper:
		return d.serveZooKeeper()
	case d.Goal == stay && opens && d.Checked: // some servers may be about to stop, so the way is forward
		return d.open()
	case d.Goal == stay && foundStandby:
		return nil
	}
	return d.dropStandby()
}

// finishMove is for a command that begins a move, after coord has got the data.
func (d *decider) finishMove() *Decision {
	serving := d.serving(Coord)
	own := d.Command == PlainImport && d.stored.Ballot != 0
	switch {
	case own && (d.Changed || d.Ballot != 0 || serving == 0):
		if next := d.serveCoord(); next != nil {
			return next
		}
		ready := d.where(func(r *Report) bool { return r.Ready })
		if serving|ready == 0 && d.Served && d.Checked {
			return d.giveUp(revert, d.failure("coord has no majority after START_TIME", AwaitCoord))
		}
		return d.endOnCoord()
	case serving == d.up:
		return d.refuse(Advice{Why: "coord serves already"})
	case serving != 0:
		return d.refuse(Advice{Why: "coord serves already, but not on " + d.names(d.up&^serving), Next: OpenAgain})
	}
	return d.refuse(Advice{Why: "coord has the data, and ZooKeeper's files are out of date", Next: OpenAgain, Or: "or, to go back to ZooKeeper: $0 back"})
}

// checkMove makes the checks of a move to coord, which stop nothing. It decides nothing once they have passed.
func (d *decider) checkMove() *Decision {
	serves := d.serving(ZooKeeper) != 0
	switch {
	case d.Checked:
		return nil
	case d.plan.Side == ZooKeeper && (d.behind() != 0 || (!serves && d.mayAbandon())):
		return d.refuse(Advice{Why: "the last way back isn't complete", Next: Back})
	case d.foreign() != 0:
		return d.refuseForeign()
	case d.isUnheard():
		return d.refuseUnheard("")
	}
	if next := d.do(CheckMove, d.up); next != nil {
		return next
	}
	switch {
	case d.Failed[CheckMove] != 0:
		return d.refuse(d.failure("the check hasn't passed", CheckMove))
	case d.misfit() != "":
		return d.refuse(Advice{Why: "the members wouldn't form one cluster: " + d.misfit(), Repair: Options, Next: d.Command})
	}
	d.Checked = true
	return nil
}

// isUnheard reports whether ZooKeeper may serve where the reports don't show it.
func (d *decider) isUnheard() bool {
	return d.serving(ZooKeeper) == 0 && d.isMajority(d.where(func(r *Report) bool { return r.ZooKeeper.Runs }))
}

func (d *decider) refuseUnheard(or string) *Decision {
	return d.refuse(Advice{Why: "ZooKeeper runs, but serves nowhere at CLIENT_PORT", Repair: Quorum, Next: d.Command, Or: or})
}

// misfit returns why the servers aren't the members of one cluster, or "".
func (d *decider) misfit() string {
	first := &d.reports[d.up.index()]
	for i := range d.up.all() {
		r := &d.reports[i]
		namesakes := d.where(func(other *Report) bool { return other.Member == r.Member })
		switch {
		case r.Members != first.Members:
			return first.Name + " lists " + first.Members + ", and " + r.Name + " lists " + r.Members
		case namesakes.count() > 1:
			return d.names(namesakes) + " have the name " + r.Member
		case !slices.Contains(strings.Split(r.Members, ","), r.Member):
			return r.Name + " doesn't list itself"
		}
	}
	return ""
}

// foreign returns the servers with data of coord that no move has put there.
func (d *decider) foreign() Set {
	if d.plan.Side != ZooKeeper {
		return 0
	}
	return d.where(func(r *Report) bool { return r.Coord.HasData && !r.Record.Moved })
}

func (d *decider) refuseForeign() *Decision {
	return d.refuse(Advice{Why: "COORD_DIR has data of no known move on " + d.names(d.foreign()), Repair: MoveAway, Next: d.Command})
}

// emptyMembers decides nothing once all members are fenced and empty, and their list is in the plan.
func (d *decider) emptyMembers() *Decision {
	d.plan.Members = d.reports[d.up.index()].Members
	switch {
	case d.misfit() != "":
		return d.giveUp(stay, Advice{Why: "the members wouldn't form one cluster: " + d.misfit(), Repair: Options, Next: d.Command})
	case d.foreign() != 0:
		return d.refuseForeign()
	}
	if next := cmp.Or(d.agree(), d.do(StopCoord, d.up&^d.frozen(Coord)), d.retire()); next != nil {
		return next
	}
	switch {
	case d.frozen(Coord) != d.up || d.where(func(r *Report) bool { return r.Occupied }) != 0:
		return d.giveUp(stay, Advice{Why: "couldn't empty COORD_DIR", Repair: Fault, Next: d.Command})
	case d.serving(ZooKeeper) != 0:
		return d.do(StartZooKeeper, d.fenced(ZooKeeper))
	}
	return nil
}

// createStandby copies the data of a ZooKeeper that serves. It decides nothing if that fails.
func (d *decider) createStandby() *Decision {
	switch {
	case d.Tried[ImportStandby] == 0:
		return cmp.Or(d.emptyMembers(), d.do(ImportStandby, d.serving(ZooKeeper).first()))
	case d.succeeded(ImportStandby) != 0:
		d.Created = true
		d.plan.Origin = d.reports[d.Tried[ImportStandby].index()].Origin
		return d.change(Standby)
	}
	return nil
}

func (d *decider) makeStandby() *Decision {
	switch {
	case d.isUnheard():
		return d.refuseUnheard("")
	case d.serving(ZooKeeper) == 0 && d.plan.Side == Standby:
		return d.refuse(Advice{Why: "there is a standby, but ZooKeeper doesn't serve", Next: OpenAgain, Or: "or, to let ZooKeeper serve: $0 back"})
	case d.serving(ZooKeeper) == 0 && d.stored.Ballot != 0:
		return d.refuse(Advice{Why: "a standby needs a ZooKeeper that serves", Next: Back, Or: "or, to move with a pause: $0 import"})
	case d.serving(ZooKeeper) == 0:
		return d.refuse(Advice{Why: "a standby needs a ZooKeeper that serves", Repair: RestartByHand, Next: d.Command, Or: "or, to move with a pause: $0 import"})
	case d.plan.Side == ZooKeeper:
		if next := firstOf(d.checkMove, d.createStandby); next != nil {
			return next
		}
		return d.giveUp(stay, d.failure("couldn't copy ZooKeeper's data", ImportStandby))
	}
	if next := cmp.Or(d.resumeStandby(), d.do(AwaitReady, d.up)); next != nil {
		return next
	}
	if d.Failed[AwaitReady] != 0 {
		return d.giveUp(stay, d.beginAgain(d.failure("the standby isn't ready", AwaitReady)))
	}
	return d.succeed("the standby is ready", CutOver)
}

func (d *decider) beginAgain(a Advice) Advice {
	if !d.Created {
		a.Or = "or, to begin again: $0 back; $0 standby"
	}
	return a
}

// resumeStandby starts the members and followers that don't run, and gives up if ZooKeeper serves and one of them can't.
func (d *decider) resumeStandby() *Decision {
	serves := d.serving(ZooKeeper) != 0
	switch {
	case serves && d.where(func(r *Report) bool { return r.Opening == Ended }) != 0:
		return d.refuse(Advice{Why: "the standby has ended, as after an election in ZooKeeper", Next: Back, Or: "then begin again: $0 standby"})
	case d.holding(Coord) == 0: // the members would found an empty cluster
		return d.refuse(Advice{Why: "no member has the standby's data", Next: Back, Or: "if a volume isn't mounted, mount it first"})
	}
	if next := d.do(StartStandby, d.up); next != nil {
		return next
	}
	if serves && d.Goal == asked && d.Failed[StartStandby]&d.up != 0 {
		return d.giveUp(stay, d.beginAgain(d.failure("the standby doesn't start on "+d.names(d.Failed[StartStandby]), StartStandby)))
	}
	return nil
}

func (d *decider) cutOver() *Decision {
	serves := d.serving(ZooKeeper) != 0
	switch {
	case d.plan.Side == Coord:
		return firstOf(d.serveCoord, d.endOnCoord)
	case d.Command == CutOver && !d.Checked && d.isUnheard():
		return d.refuseUnheard("or, if a cut-over was cut short: $0 open")
	case d.plan.Side == ZooKeeper && !serves:
		return d.refuse(Advice{Why: "there is no standby, and ZooKeeper doesn't serve", Next: Back, Or: "or, to move with a pause: $0 import"})
	case d.plan.Side == ZooKeeper:
		return d.refuse(Advice{Why: "there is no standby", Next: MakeStandby})
	case d.Checked || !serves:
		return d.open()
	}
	if next := cmp.Or(d.resumeStandby(), d.awaitQuorum(), d.do(CheckStandby, d.up)); next != nil {
		return next
	}
	if d.Failed[CheckStandby]&d.up != 0 {
		return d.refuse(d.beginAgain(d.failure("the standby isn't ready", CheckStandby)))
	}
	return d.open()
}

func (d *decider) awaitQuorum() *Decision {
	return d.do(AwaitQuorum, d.succeeded(StartStandby)&d.where(func(r *Report) bool { return !r.Ready }))
}

// open stops ZooKeeper for the standby. The leader stops last, because an election would end the standby.
func (d *decider) open() *Decision {
	d.Checked = true
	if d.Tried[Open] != 0 {
		a := d.failure("coord hasn't opened", Open)
		a.Next = MakeStandby
		return d.giveUp(revert, a)
	}
	followers := d.where(func(r *Report) bool { return r.Follower })
	return cmp.Or(d.resumeStandby(), d.awaitQuorum(), d.doAfter(Halt, followers, Open, d.up))
}

func (d *decider) importWithPause() *Decision {
	switch {
	case d.plan.Side == Standby && d.Created && !d.Rehearsed:
		return d.rehearse()
	case d.plan.Side == Standby:
		return d.dropStandby()
	case d.Tried[StopZooKeeper] != 0:
		return d.importFiles()
	}
	if next := d.checkMove(); next != nil {
		return next
	}
	if !d.Rehearsed && d.serving(ZooKeeper) != 0 {
		if next := d.createStandby(); next != nil {
			return next
		}
	}
	d.Rehearsed, d.Created = true, false
	return cmp.Or(d.emptyMembers(), d.do(StopZooKeeper, d.up))
}

// rehearse starts the members as a standby, and removes it. Only that shows the limits of the unit, and a firewall between members.
func (d *decider) rehearse() *Decision {
	if next := cmp.Or(d.resumeStandby(), d.do(AwaitQuorum, d.up)); next != nil {
		return next
	}
	if d.Failed[AwaitQuorum] != 0 {
		return d.giveUp(stay, d.failure("the members must reach each other at the addresses of their option cluster, and have room for the data", AwaitQuorum))
	}
	d.Rehearsed = true
	return d.dropStandby()
}

// importFiles is for a ZooKeeper that was told to stop.
func (d *decider) importFiles() *Decision {
	newest, err := d.newest(ZooKeeper)
	switch {
	case !d.isMajority(d.frozen(ZooKeeper)):
		return d.giveUp(stay, d.failure("ZooKeeper hasn't stopped on a majority", StopZooKeeper))
	case d.Failed[Import] != 0:
		return d.giveUp(stay, d.failure("the import has failed", Import))
	case d.Tried[Import] != 0:
		d.plan.Origin = d.reports[d.Tried[Import].index()].Origin
		return d.change(Coord)
	case err != nil:
		return d.giveUp(stay, d.lackOfFiles(err))
	}
	return d.do(Import, newest)
}
