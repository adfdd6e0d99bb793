package maystop

import (
	"cmp"
	"slices"
)

// Decide says whether a member may stop.
func Decide(f *Facts) Verdict {
	if f.Removed { // it is about to exit, and its directory is of no use
		return Verdict{Cause: NoVote}
	}
	v := f.forMajority()
	waitsForOthers := !v.Yes()
	holding, excused := f.splitFaults()
	v.Obstacles = slices.Concat(holding, v.Obstacles, excused)
	v.AllAsk = waitsForOthers && len(holding) == 0 && f.allWish(Ask)
	v.AllLeave = v.AllAsk && f.Hook && f.allWish(Leave) && f.majorityLeaves()
	switch {
	case !waitsForOthers && len(holding) == 0:
		return v
	case f.Force, f.Hook && f.Released:
		return Verdict{Cause: Forced, Outage: v.Outage || waitsForOthers, Obstacles: v.Obstacles}
	case v.AllLeave && f.Shutdown:
		return Verdict{Cause: Shutdown, Outage: true, AllLeave: true}
	}
	v.Cause, v.Outage = v.Obstacles[0].Cause, false
	return v
}

// splitFaults returns the member's own faults that forbid a stop, and those that don't.
//
// Only a pod is excused, because its replacement is the usual repair. The next pod may have other options and more memory, so this
// process can't tell whether it will start. And an empty volume does no harm if a majority has the data.
func (f *Facts) splitFaults() (holding, excused []Obstacle) {
	for _, x := range f.Faults {
		if f.Hook && (x.Cause == NextStart || f.othersHaveData()) {
			excused = append(excused, x)
		} else {
			holding = append(holding, x)
		}
	}
	return holding, excused
}

func (f *Facts) othersHaveData() bool {
	intact := 0
	for _, x := range f.Self.Voters {
		if r := f.peer(x.ID).Report; r != nil && r.Ready && r.Intact {
			intact++
		}
	}
	return f.Self.isMajority(intact)
}

// forMajority returns the verdict for a member without faults of its own.
func (f *Facts) forMajority() Verdict {
	switch {
	case f.Outside, f.Self.Ready && f.Self.Learner:
		return Verdict{Cause: NoVote}
	case f.Broken:
		return f.forBroken()
	}
	if x := f.obstacleOfVoter(); x.Cause != "" {
		return no(x)
	}
	if len(f.Self.Voters) == 1 {
		return Verdict{Cause: OnlyVoter, Outage: true}
	}
	return Verdict{Cause: OthersReady, Outage: !f.Self.isMajority(len(f.Self.Voters) - 1)}
}

func no(x Obstacle) Verdict { return Verdict{Cause: x.Cause, Obstacles: []Obstacle{x}} }

// obstacleOfVoter returns why a voter that isn't broken must wait, or the zero value. It demands more than a majority: all voters
// must be well. A rolling restart thus ends at the first member that doesn't come back.
func (f *Facts) obstacleOfVoter() Obstacle {
	var lasting, passing Obstacle
	if !f.Self.hasVoter(f.ID) { // it is being promoted
		passing = Obstacle{Cause: Changing}
	}
	for _, x := range f.Self.Voters {
		if x.ID == f.ID {
			continue
		}
		switch r := f.peer(x.ID).Report; {
		case r == nil:
			lasting = cmp.Or(lasting, Obstacle{Cause: Unavailable, Member: x.Name, Detail: "doesn't respond"})
		case r.Permit == Asking: // named last, or the reason would change with each call
			passing = r.objection(x.Name)
		default:
			lasting = cmp.Or(lasting, r.objection(x.Name))
			if !r.sameVoters(&f.Self) { // one of the two has missed a change
				passing = Obstacle{Cause: Changing}
			}
		}
	}
	return cmp.Or(f.Self.absentVoter(""), lasting, f.Self.unsettled(f.Name), passing)
}

// objection returns why the member with this report and name can't stand in for a voter, or the zero value.
func (r *Report) objection(name string) Obstacle {
	// An absent voter matters although the asker reaches it: the asker may be the only link between the two.
	return cmp.Or(r.Permit.obstacle(name), r.unsettled(name), r.damage(name), r.absentVoter(name))
}

func (r *Report) damage(name string) Obstacle {
	if r.Intact {
		return Obstacle{}
	}
	return Obstacle{Cause: Unavailable, Member: name, Detail: "can't write, or has lost files"}
}

func (r *Report) unsettled(name string) Obstacle {
	switch {
	case !r.Ready:
		return Obstacle{Cause: Unavailable, Member: name, Detail: "isn't ready: " + r.Reason}
	case r.Changing:
		return Obstacle{Cause: Changing}
	}
	return Obstacle{}
}

// absentVoter returns the first voter that is down or behind, or the zero value.
func (r *Report) absentVoter(witness string) Obstacle {
	for _, x := range r.Voters {
		if x.Presence == Down || x.Presence == Behind {
			return Obstacle{Cause: Unavailable, Member: x.Name, Detail: presenceWords[x.Presence], Witness: witness}
		}
	}
	return Obstacle{}
}

// forBroken returns the verdict for a member that doesn't serve. It needn't wait until the others are well, because its restart may
// be what they need. But it may still vote, or recover before it stops. Its own view can be of any age, so it relies on the views
// of the members that serve.
func (f *Facts) forBroken() Verdict {
	for _, p := range f.Others {
		if n := p.notice(); n.Permit != Unclaimed && !n.Learner {
			x := n.Permit.obstacle(p.Name)
			if p.Report == nil {
				x.Detail = "had claimed the turn to stop when this member last reached it; that counts for 5 minutes"
			}
			return no(x)
		}
	}
	v := Verdict{Cause: NotServing, Outage: true, Detail: f.Self.Reason}
	for _, p := range f.Others {
		r := p.Report
		switch {
		case r == nil, !r.Ready, !r.hasVoter(p.ID):
		case r.Changing:
			return no(Obstacle{Cause: Changing})
		case !r.hasVoter(f.ID), r.isMajority(r.presentWithout(f.ID)):
			v.Outage = v.Outage && !f.allConfirm(r)
		case r.isMajority(len(r.Voters) - 1): // with fewer than three voters, no waiting helps
			return no(r.needs(f.ID, p.Name))
		}
	}
	return v
}

// allConfirm reports whether this member and all voters of the report have the same voters and no change of them. One that
// hasn't responded may be a leader that has begun a change without having seen the claim.
func (f *Facts) allConfirm(r *Report) bool {
	agrees := func(other *Report) bool { return other != nil && !other.Changing && other.sameVoters(r) }
	return agrees(&f.Self) && !slices.ContainsFunc(r.Voters, func(x Voter) bool {
		return x.ID != f.ID && !agrees(f.peer(x.ID).Report)
	})
}

func (r *Report) presentWithout(id uint64) (present int) {
	for _, x := range r.Voters {
		if x.ID != id && x.Presence == Present {
			present++
		}
	}
	return present
}

// needs names a voter for which the member with this id stands in. There must be such a voter.
func (r *Report) needs(id uint64, witness string) Obstacle {
	x := r.Voters[slices.IndexFunc(r.Voters, func(x Voter) bool { return x.ID != id && x.Presence != Present })]
	return Obstacle{Cause: Unavailable, Member: x.Name, Detail: presenceWords[x.Presence] + ", so the majority needs this member", Witness: witness}
}

// allWish reports whether all other voters that are up have at least this wish.
func (f *Facts) allWish(least Wish) bool {
	return !slices.ContainsFunc(f.Self.Voters, func(x Voter) bool {
		r := f.peer(x.ID).Report
		if r == nil {
			return x.ID != f.ID && x.Presence != Down
		}
		return r.Wish < least
	})
}

// majorityLeaves reports whether most voters are leaving, or have just left. Without it, a pod that is cut off would take the
// silence of the others for a shutdown.
func (f *Facts) majorityLeaves() bool {
	leaving := 0
	for _, x := range f.Self.Voters {
		if x.ID == f.ID || f.peer(x.ID).notice().Wish == Leave {
			leaving++
		}
	}
	return f.Self.isMajority(leaving)
}
