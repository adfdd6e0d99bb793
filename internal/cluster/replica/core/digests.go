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
	told   digestAt            // the latest result of stored
}

type digestAt struct {
	index  uint64
	digest fsm.Digest
	known  bool
}

func (d *digests) init(c *Core) {
	d.c = c
	d.reset()
}

// reset forgets all digests, because the state was replaced.
func (d *digests) reset() {
	d.recent, d.sparse = [recentDigests]digestAt{}, [sparseDigests]digestAt{}
	d.ahead = map[uint64]digestAt{}
	d.same = map[uint64]uint64{}
	d.differ = map[uint64]uint64{}
	d.record(d.c.applied)
	d.told = d.recent[d.c.applied%recentDigests]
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
	for _, id := range sortedKeys(d.ahead) {
		if at := d.ahead[id]; at.index <= c.applied {
			delete(d.ahead, id)
			d.compare(id, at.index, at.digest)
		}
	}
}

// stored returns the digest for the other members: the latest one whose entry is on the disk. They remember its index, and
// refuse a member that comes back with less.
func (d *digests) stored() digestAt {
	index := min(d.c.applied, d.c.writes.durable())
	if at := d.recent[index%recentDigests]; at.known && at.index == index {
		d.told = at
	}
	return d.told
}

// forgetFormerVoters drops the comparisons with members that no longer count towards a majority.
func (d *digests) forgetFormerVoters() {
	former := func(id, _ uint64) bool { return !d.c.isVoter(id) }
	maps.DeleteFunc(d.same, former)
	maps.DeleteFunc(d.differ, former)
}

// receive takes the state of another member. If that member is suspect or quarantined, it gets this member's digest,
// because it needs to compare them.
func (d *digests) receive(from uint64, b *MemberState) {
	if b.Halt == Quarantined { // its state is about to be replaced and says nothing about this one
		delete(d.ahead, from)
		delete(d.same, from)
		delete(d.differ, from)
		d.c.quarantine.judge()
		return
	}
	if b.Halt != Healthy {
		d.sendDigest(from, b.Index)
	}
	if b.Index > d.c.applied {
		if _, waits := d.ahead[from]; !waits { // a newer digest must not replace the waiting one: this member might never reach it
			d.ahead[from] = digestAt{b.Index, b.Digest, true}
		}
		return
	}
	d.compare(from, b.Index, b.Digest)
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
