package core

import (
	"slices"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/protocol/support"
	"github.com/coord-kv/coord/op/wire"
)

// contacts is the one table of the other members: what each of them has reported, and when. It tells which members are up,
// and which have left for good.
//
// A member that has just joined, or was away, has an outdated configuration. So the core accepts frames of any member
// that the network admits, and sends its own state to all members that send theirs.
type contacts struct {
	c       *Core
	started uint64 // Clock.Mono
	all     map[uint64]*contact

	removed []uint64 // see Published.Removed
	next    []uint64 // becomes removed when a majority has applied the entry at nextAt
	nextAt  uint64
}

// contact is what this member has received from another one.
type contact struct {
	MemberState        // the latest one
	at          uint64 // Clock.Mono when it arrived; 0 if none has
	behind      uint64 // entries that were committed here at that time, but not applied there

	maxData int64             // its Config.MaxData
	options map[string]string // its Config.SharedOptions
	link    link
	tooOld  bool // see setTooOld
}

// MemberState is what a member sends to the others on every tick.
type MemberState struct {
	Index  uint64 // of an entry that it has applied and stored
	Digest fsm.Digest
	Free   int64  // bytes on its disk
	Speaks uint32 // highest state version that it supports; 0 if the member is down
	Level  uint32 // version of its state
	Halt   StateHealth
	Term   uint64
	Leads  bool   // it is the leader of that term
	End    logEnd // of its log
}

func (b *MemberState) encode() []byte {
	payload := wire.Uint(nil, b.Index)
	payload = wire.Fixed(payload, b.Digest[:])
	payload = wire.Uint(payload, uint64(max(0, b.Free)))
	payload = wire.Uint(payload, uint64(b.Speaks))
	payload = wire.Uint(payload, uint64(b.Level))
	payload = wire.Uint(payload, uint64(b.Halt))
	payload = wire.Bool(wire.Uint(payload, b.Term), b.Leads)
	return wire.Uint(wire.Uint(payload, b.End.term), b.End.index)
}

func decodeMemberState(payload []byte) (MemberState, error) {
	r := wire.NewReader(payload)
	b := MemberState{Index: r.Uint()}
	r.Fixed(b.Digest[:])
	b.Free = int64(r.Uint())
	b.Speaks = uint32(r.Uint())
	b.Level = uint32(r.Uint())
	b.Halt = StateHealth(r.Uint())
	b.Term = r.Uint()
	b.Leads = r.Bool()
	b.End = logEnd{r.Uint(), r.Uint()}
	if b.Halt > Quarantined {
		r.Fail("unknown state health %d", b.Halt)
	}
	return b, r.Done()
}

// maxBehind is how many entries a member may lack when it becomes a voter or the leader.
const maxBehind = 1000

// noContact is the row of a member that has sent nothing. It is never changed.
var noContact contact

// of returns the row of a member for reading.
func (k *contacts) of(id uint64) *contact {
	if x := k.all[id]; x != nil {
		return x
	}
	return &noContact
}

// edit returns the row of a member, and adds it if necessary.
func (k *contacts) edit(id uint64) *contact {
	if k.all[id] == nil {
		k.all[id] = new(contact)
	}
	return k.all[id]
}

// heard reports whether the member has sent its state since this one started.
func (x *contact) heard() bool { return x.at != 0 }

// receive takes the state of another member, and passes it to the parts that react to it.
func (k *contacts) receive(from uint64, payload []byte) error {
	b, err := decodeMemberState(payload)
	if err != nil {
		return err
	}
	c, x := k.c, k.edit(from)
	k.setTooOld(from, b.Speaks < c.cfg.MinLevel)
	if x.tooOld {
		return nil
	}
	if !k.sends(from) {
		x.link = link{at: c.now.Mono} // it may be another process, and it gets some time to answer
	}
	x.MemberState = b
	x.at = c.now.Mono
	x.behind = c.committed - min(c.committed, b.Index)
	c.cfg.OnPeerApplied(from, b.Index)
	c.truncatedLog.receive(from, &b)
	c.digests.receive(from, &b)
	return nil
}

// setTooOld records whether a member's release is older than the support window. Such a member counts as down, and no frames travel
// to or from it. If an upgrade skips a release, it therefore stops at the first member, while the old ones still have a majority.
// Exiting instead would let one forgotten old member stop all new ones.
func (k *contacts) setTooOld(id uint64, tooOld bool) {
	c, x := k.c, k.edit(id)
	switch {
	case tooOld && !x.tooOld:
		*x = contact{tooOld: true}
		c.cfg.Raise(condition.PeerTooOld, c.Name(id), "it runs a release before "+support.OldestRelease)
	case !tooOld && x.tooOld:
		x.tooOld = false
		c.cfg.Clear(condition.PeerTooOld, c.Name(id))
	}
}

// down says that a member has no connection any more. It may come back with another release.
func (k *contacts) down(id uint64) {
	if x := k.all[id]; x != nil {
		x.Speaks = 0
		k.setTooOld(id, false)
	}
}

// silent returns the time since a member last sent its state, or since this member started.
func (k *contacts) silent(id uint64) time.Duration {
	if id == k.c.cfg.Self {
		return 0
	}
	return time.Duration(k.c.now.Mono-max(k.started, k.of(id).at)) * time.Millisecond
}

// behind returns how many committed entries a member hadn't applied at its last report. This member may be behind itself, so
// the leader's report counts too.
func (k *contacts) behind(id uint64) uint64 {
	c := k.c
	newest, applied := k.of(c.lead).Index, k.of(id).Index
	if id == c.cfg.Self {
		applied = c.applied
	} else if !k.up(id) {
		newest = 0
	}
	return max(k.of(id).behind, newest-min(newest, applied))
}

// sends reports whether a member has sent its state within the longest election timeout.
func (k *contacts) sends(id uint64) bool {
	return k.c.speaks(id) != 0 && k.silent(id) <= 2*k.c.electionTimeout()
}

// up reports whether a member can take part: it supports the state version, and frames travel in both directions.
func (k *contacts) up(id uint64) bool {
	return k.sends(id) && k.c.speaks(id) >= k.c.machine.Level() && k.c.latency.answers(id)
}

// unfit returns what a member has to do before it can become a voter or the leader, or "". It must have applied the
// current configuration. Otherwise it could need a checkpoint that can't be made without its vote.
func (k *contacts) unfit(id uint64) string {
	switch x := k.of(id); {
	case id == k.c.cfg.Self:
	case !k.up(id):
		return "come up"
	case x.Halt != Healthy || x.Index < k.c.confIndex || x.behind > maxBehind:
		return "catch up"
	case !k.c.space.enough(id):
		return "get free disk space"
	}
	return ""
}

// others returns the other members of the configuration, and those outside it that send their state.
func (k *contacts) others() []uint64 {
	ids := slices.Concat(k.c.conf.GetVoters(), k.c.conf.GetLearners())
	known := len(ids)
	for id := range k.all {
		if !k.c.isMember(id) && k.sends(id) && k.c.speaks(id) >= k.c.machine.Level() {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids[known:])
	return slices.DeleteFunc(ids, func(id uint64) bool { return id == k.c.cfg.Self })
}

// sendOthers sends an urgent frame to all other members.
func (c *Core) sendOthers(kind uint8, payload []byte) {
	for _, id := range c.contacts.others() {
		c.send(id, true, kind, payload)
	}
}

func (k *contacts) tick() {
	c := k.c
	own := c.digests.stored()
	b := MemberState{
		Index: own.index, Digest: own.digest, Free: c.space.free,
		Speaks: c.cfg.MaxLevel, Level: c.machine.Level(), Halt: c.quarantine.health,
		Term: c.term, Leads: c.isLeader(), End: c.lastEntry(),
	}
	c.sendOthers(FrameMemberState, b.encode())
	k.confirmRemovals()
}

// confirmRemovals confirms removals that a majority of the voters has applied. Until then, an election may need the vote of
// the removed member.
func (k *contacts) confirmRemovals() {
	c := k.c
	if all := c.machine.Membership().Removed; len(all) > len(k.next) {
		k.next, k.nextAt = all, c.applied
	}
	if len(k.next) == len(k.removed) || c.quarantine.halted() {
		return
	}
	applied := 0
	for _, id := range c.conf.GetVoters() {
		if id == c.cfg.Self || k.of(id).Index >= k.nextAt {
			applied++
		}
	}
	if 2*applied <= len(c.conf.GetVoters()) {
		return
	}
	k.removed = k.next
	for _, id := range k.removed {
		delete(k.all, id)
	}
}
