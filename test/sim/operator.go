package sim

import (
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/replica/core"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// operator adds, replaces, promotes and removes members, wipes disks, and starts a machine for each open seat.
type operator struct {
	*client
	busy   bool // it has more to do
	unsure bool // a request with an unknown outcome may still take effect
	count  map[string]int

	members *fsm.Membership // the newest that any member has applied
	index   uint64          // at which it did
}

func (p *Profile) changesMembers() bool { return p.MinVoters > 0 || p.Observers > 0 }

// addresses returns Config.Addr.
func (w *world) addresses() func(uint64) string {
	if !w.profile.changesMembers() {
		return nil
	}
	return func(id uint64) string { return w.memberOf(id).String() }
}

// startOperator starts the operator if the profile has one, and waits until the observers have joined.
func (w *world) startOperator() {
	if !w.profile.changesMembers() {
		return
	}
	o := &w.operator
	*o = operator{busy: true, count: map[string]int{}, members: &fsm.Membership{}}
	for _, m := range w.members {
		w.history.Roles = append(w.history.Roles, check.RoleChange{Member: m.id, Role: op.Voter})
	}
	w.spawn(func(t *task) {
		o.client = w.newClient(t, 2000)
		o.run()
	})
	w.spawn(w.acceptCutTails)
	w.run(time.Minute, func() bool { return len(w.members) == w.profile.Members+w.profile.Observers })
}

func (o *operator) run() {
	w := o.w
	for o.busy {
		o.sleep(w.between(10*time.Millisecond, 500*time.Millisecond))
		o.move()
		list := o.members.Members
		open := slices.IndexFunc(list, func(m op.Member) bool { return m.ID == 0 })
		lost := slices.IndexFunc(list, func(m op.Member) bool { return o.wiped(m) && m.Target != op.NoRole })
		switch {
		case len(list) == 0: // the leader hasn't recorded the members yet
		case open >= 0 && w.chance(80):
			o.join(list[open].Name)
		case lost >= 0:
			o.send("replace", &op.SetMember{Name: list[lost].Name, Action: op.ReplaceMember, IfID: list[lost].ID})
		case w.ending:
			o.busy = !o.flush() || o.members.Changing() != nil || len(w.members) != len(o.members.Members)
		case o.unsure:
			o.flush()
		case w.profile.MinVoters > 0 && !slices.ContainsFunc(list, o.wiped):
			o.act(pick(w, list))
		case w.profile.Observers > 0 && len(list) < w.profile.Members+w.profile.Observers:
			o.add(op.AddLearner)
		}
	}
}

func (o *operator) wiped(m op.Member) bool { return m.ID != 0 && o.w.memberOf(m.ID).gone }

// flush reports whether all earlier requests of the operator are decided or lost for good.
func (o *operator) flush() bool {
	o.unsure = o.unsure && !isDecided(o.send("", &op.RemoveMember{}))
	return !o.unsure
}

// act does something at random, whether a change is in progress or not.
func (o *operator) act(m op.Member) {
	w := o.w
	others := 0 // voters that stay
	for _, x := range o.members.Members {
		if x.Name != m.Name && x.Role == op.Voter && x.Target == op.Voter {
			others++
		}
	}
	switch kind := w.rng.IntN(12); {
	case kind < 3 && len(o.members.Members) < 6:
		o.add(pick(w, []op.MemberAction{op.AddVoter, op.AddLearner}))
	case kind < 6 && others >= w.profile.MinVoters:
		o.send("remove", &op.RemoveMember{Name: m.Name})
	case kind < 8 && m.Target == op.Learner:
		o.send("promote", &op.SetMember{Name: m.Name, Action: op.PromoteMember})
	case kind < 8:
		o.send("replace", &op.SetMember{Name: m.Name, Action: op.ReplaceMember})
	case kind == 8:
		o.send("keep", &op.SetMember{Name: m.Name, Action: op.KeepMember})
	case kind == 9 && o.at.process != nil:
		l := o.at.process
		l.input(func() {
			if done, err := l.core.TransferTo(m.Name); !done && err == nil {
				o.count["transfer"]++
			}
		})
	case m.ID == 0 || w.profile.MinVoters > 1: // a wrong state can be corrected only by a majority
	case kind == 10 && others >= 2 && o.mayWipe(m):
		o.count["wipe"]++
		w.retire(w.memberOf(m.ID))
	case kind == 11 && others >= 2 && w.chance(50):
		o.count["absence"]++
		away := w.memberOf(m.ID)
		away.end(true)
		w.after(w.between(5*time.Second, 20*time.Second), away.start)
	}
}

// mayWipe reports whether the other voters stay, and all members have the current configuration.
func (o *operator) mayWipe(m op.Member) bool {
	changing := o.members.Changing()
	return (changing == nil || changing.Name == m.Name) && !slices.ContainsFunc(o.w.members, func(x *member) bool {
		return x.id != m.ID && (x.process == nil || x.process.core.Applied() < o.index)
	})
}

func (o *operator) add(how op.MemberAction) {
	o.send("add", &op.SetMember{Name: fmt.Sprintf("m%d", len(o.w.all)+1), Action: how})
}

// join starts a member with an empty disk, after it has taken a seat.
func (o *operator) join(name string) {
	w := o.w
	m := w.newMember(w.rng)
	m.name, m.distance = name, w.profile.Distance
	for !isDecided(o.send("join", &op.TakeSeat{Name: name, ID: m.id, Addr: m.String()})) {
		o.sleep(50 * time.Millisecond)
		o.move()
	}
	if o.members.ByID(m.id) != nil {
		w.members = append(w.members, m)
		m.start()
	}
}

// send sends a request once, and counts its success.
func (o *operator) send(what string, x op.Op) *op.Result {
	res := o.attempt(&check.Call{Request: &op.Request{Op: x, Auth: []op.Identity{{Scheme: "super"}, {Scheme: op.MemberScheme}}}})
	if !isKnown(res) {
		o.w.note("operator: %s: unknown", check.Describe(x))
		o.unsure = true
		return res
	}
	o.w.note("operator: %s: %v", check.Describe(x), res.Err)
	if res.Err == nil {
		o.count[what]++
	}
	return res
}

// acceptCutTails restarts members with --accept-cut-tail if their log is truncated, there is no leader, and a voter of
// their configuration is gone for good. The simulated disks never lose synced data, so this is safe.
func (w *world) acceptCutTails(t *task) {
	gone := func(id uint64) bool { return w.memberOf(id).gone }
	for {
		t.sleep(2 * time.Second)
		for _, m := range w.members {
			if l := m.process; l != nil && l.logTruncated && w.leader() == nil && slices.ContainsFunc(l.core.Members().GetVoters(), gone) {
				w.operator.count["accept cut tail"]++
				m.acceptsCut = true
				m.end(false)
				m.start()
			}
		}
	}
}

// membersChanged stops removed members as early as the network could tell them.
func (l *process) membersChanged() {
	w, p := l.w, l.replica.Published()
	if o := &w.operator; l.core.Applied() > o.index {
		o.members, o.index = p.View.Membership(), l.core.Applied()
	}
	for _, id := range p.Removed {
		w.after(0, func() { w.retire(w.memberOf(id)) })
	}
}

// retire ends a member for good.
func (w *world) retire(m *member) {
	if !m.gone {
		w.note("%v is gone", m)
		m.end(false)
		m.gone = true
		w.members = slices.DeleteFunc(slices.Clone(w.members), func(x *member) bool { return x == m })
	}
}

// served counts what learners do for clients.
func (l *process) served(what string) {
	if slices.Contains(l.core.Members().GetLearners(), l.m.id) {
		l.w.operator.count["learner "+what]++
	}
}

// batchOf returns the encoded batch of an entry, or nothing.
func batchOf(e *raftpb.Entry) []byte {
	if e.GetType() != raftpb.EntryNormal {
		return nil
	}
	return e.GetData()
}

// noteChange adds a committed entry to the history if it changes the configuration.
func (w *world) noteChange(e *raftpb.Entry) {
	if x, err := core.DecodeChange(e); err == nil {
		w.operator.count["role "+x.Role.String()]++
		w.history.Roles = append(w.history.Roles, check.RoleChange{Index: e.GetIndex(), Member: x.ID, Role: x.Role})
	}
}

// roles returns the Raft configuration of the process.
func (l *process) roles() map[uint64]op.MemberRole {
	roles := map[uint64]op.MemberRole{}
	for _, id := range l.core.Members().GetVoters() {
		roles[id] = op.Voter
	}
	for _, id := range l.core.Members().GetLearners() {
		roles[id] = op.Learner
	}
	return roles
}
