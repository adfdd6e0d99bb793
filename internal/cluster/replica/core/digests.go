package core

import (
	"maps"
	"slices"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op/wire"
)

// Number of digests that a member remembers: those of its last entries, and older ones at the indexes where a
// checkpoint is possible.
const (
	recentDigests = 4096
	sparseDigests = 1024
	// checkpoints are made only at multiples of this index, because other members remember their digests there for
	// longer
	CheckpointEvery = 64
)

// digests compares the states of the members while they run. On each tick, a member sends the digest of its state at
// its newest index to the others. They compare it with their own digest at that index, now or when they get there.
// quarantine decides what follows from a difference.
type digests struct {
	c      *Core
	recent [recentDigests]digestAt
	sparse [sparseDigests]digestAt
	ahead  map[uint64]digestAt // received digests at indexes that this member hasn't reached
	same   map[uint64]uint64   // by member: the newest index at which its state was the same as here
	differ map[uint64]uint64   // by member: the first index at which its state was different
	states map[uint64]MemberState
	free   int64 // bytes on this member's disk
}

type digestAt struct {
	index  uint64
	digest fsm.Digest
	known  bool
}

// MemberState is what a member sends to the others on every tick.
type MemberState struct {
	Index  uint64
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
	b.Free, b.Speaks, b.Level, b.Halt = int64(r.Uint()), uint32(r.Uint()), uint32(r.Uint()), StateHealth(r.Uint())
	b.Term, b.Leads, b.End = r.Uint(), r.Bool(), logEnd{r.Uint(), r.Uint()}
	if b.Halt > Quarantined {
		r.Fail("unknown state health %d", b.Halt)
	}
	return b, r.Done()
}

func (d *digests) init(c *Core) {
	d.c = c
	d.states = map[uint64]MemberState{}
	d.free = UnknownSpace
	d.reset()
}

// reset forgets all digests, because the state was replaced.
func (d *digests) reset() {
	d.recent, d.sparse = [recentDigests]digestAt{}, [sparseDigests]digestAt{}
	d.ahead, d.same, d.differ = map[uint64]digestAt{}, map[uint64]uint64{}, map[uint64]uint64{}
	d.record(d.c.applied)
}

func (d *digests) record(index uint64) {
	at := digestAt{index, d.c.machine.Digest(), true}
	d.recent[index%recentDigests] = at
	if index%CheckpointEvery == 0 {
		d.sparse[index/CheckpointEvery%sparseDigests] = at
	}
}

func (d *digests) at(index uint64) (fsm.Digest, bool) {
	if r := d.recent[index%recentDigests]; r.known && r.index == index {
		return r.digest, true
	}
	s := d.sparse[index/CheckpointEvery%sparseDigests]
	return s.digest, s.known && s.index == index
}

func (d *digests) tick() {
	c := d.c
	d.yieldSpace()
	for _, id := range sortedKeys(d.ahead) {
		if at := d.ahead[id]; at.index <= c.applied {
			delete(d.ahead, id)
			d.compare(id, at.index, at.digest)
		}
	}
	own := d.recent[c.applied%recentDigests]
	b := MemberState{
		Index: own.index, Digest: own.digest, Free: d.free,
		Speaks: c.cfg.MaxLevel, Level: c.machine.Level(), Halt: c.quarantine.health,
		Term: c.term, Leads: c.isLeader(), End: c.lastEntry(),
	}
	c.sendOthers(FrameMemberState, b.encode())
}

// forgetFormerVoters drops the comparisons with members that no longer count towards a majority.
func (d *digests) forgetFormerVoters() {
	former := func(id, _ uint64) bool { return !d.c.isVoter(id) }
	maps.DeleteFunc(d.same, former)
	maps.DeleteFunc(d.differ, former)
}

// sendOthers sends an urgent frame to all other members.
func (c *Core) sendOthers(kind uint8, payload []byte) {
	for _, id := range c.contacts.others() {
		c.send(id, true, kind, payload)
	}
}

// receive takes the state of another member. If that member is suspect or quarantined, it gets this member's digest,
// because it needs to compare them.
func (d *digests) receive(from uint64, payload []byte) error {
	b, err := decodeMemberState(payload)
	if err != nil {
		return err
	}
	d.c.contacts.receive(from, &b)
	d.states[from] = b
	d.c.cfg.OnPeerApplied(from, b.Index)
	d.c.truncatedLog.receive(from, &b)
	if b.Halt == Quarantined { // its state is about to be replaced and says nothing about this one
		delete(d.ahead, from)
		delete(d.same, from)
		delete(d.differ, from)
		d.c.quarantine.judge()
		return nil
	}
	if b.Halt != Healthy {
		d.sendDigest(from, b.Index)
	}
	if b.Index > d.c.applied {
		if _, waits := d.ahead[from]; !waits { // a newer digest must not replace the waiting one: this member might never reach it
			d.ahead[from] = digestAt{b.Index, b.Digest, true}
		}
		return nil
	}
	d.compare(from, b.Index, b.Digest)
	return nil
}

// memberDown says that a member has no connection any more. It may come back with another release.
func (d *digests) memberDown(id uint64) {
	b := d.states[id]
	b.Speaks = 0
	d.states[id] = b
}

// sendDigest sends this member's digest at an index, if it remembers that digest and isn't quarantined.
func (d *digests) sendDigest(to, index uint64) {
	own, known := d.at(index)
	known = known && d.c.quarantine.health != Quarantined
	d.c.send(to, true, FrameDigest, wire.Fixed(wire.Bool(wire.Uint(nil, index), known), own[:]))
}

func (d *digests) digestReply(from uint64, payload []byte) error {
	r := wire.NewReader(payload)
	index, known := r.Uint(), r.Bool()
	var digest fsm.Digest
	r.Fixed(digest[:])
	if err := r.Done(); err != nil {
		return err
	}
	d.c.snapshotCheck.answered(from, index, known, digest)
	if known {
		d.compare(from, index, digest)
	}
	return nil
}

func (d *digests) digestRequest(from uint64, payload []byte) error {
	r := wire.NewReader(payload)
	index := r.Uint()
	if err := r.Done(); err != nil {
		return err
	}
	d.sendDigest(from, index)
	return nil
}

// compare compares another member's digest with this member's at the same index.
func (d *digests) compare(from uint64, index uint64, digest fsm.Digest) {
	own, ok := d.at(index)
	if !ok || !slices.Contains(d.c.conf.GetVoters(), from) {
		return
	}
	first, differs := d.differ[from]
	switch {
	case digest != own && !differs:
		d.differ[from] = index
		d.c.cfg.Log(Warn, "the state of another member is different",
			"peer", d.c.Name(from), "index", index, "own", own.String(), "other", digest.String())
	case digest == own:
		d.same[from] = max(index, d.same[from])
		if differs && index >= first {
			delete(d.differ, from)
		}
	}
	d.c.quarantine.judge()
}

// agreeing returns the number of voters, this member among them, that have had the same state as this member since the
// first difference.
func (d *digests) agreeing() int {
	first := ^uint64(0)
	for _, index := range d.differ {
		first = min(first, index)
	}
	n := 0
	if d.c.isVoter(d.c.cfg.Self) {
		n++
	}
	for _, index := range d.same {
		if index >= first {
			n++
		}
	}
	return n
}

// Differ returns the members whose states differ from this one, and the first index with a difference.
func (c *Core) Differ() map[uint64]uint64 { return c.digests.differ }
