package core

import (
	"errors"
	"slices"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op/wire"
)

// snapshotCheck asks the other voters for their digest before a snapshot is installed. The sender's own digest proves
// nothing if its disk was damaged. One matching digest confirms the snapshot. If no voter remembers the digest or
// answers within an election timeout, the snapshot is installed too: a member that is behind must not depend on two
// others.
type snapshotCheck struct {
	c     *Core
	cases []*snapshotCase
}

// snapshotCase is a snapshot that is being checked.
type snapshotCase struct {
	in     *ReceivedSnapshot
	from   uint64
	digest fsm.Digest
	open   map[uint64]bool // voters that haven't answered yet
	denied bool            // a voter has a different digest
	ticks  int
}

func (v *snapshotCheck) busy() bool { return len(v.cases) > 0 }

// begin starts the check of a snapshot.
func (v *snapshotCheck) begin(from uint64, in *ReceivedSnapshot) {
	x := &snapshotCase{in: in, from: from, digest: in.digest(), open: map[uint64]bool{}}
	for _, id := range v.c.conf.GetVoters() {
		if id != v.c.cfg.Self && id != from {
			x.open[id] = true
			v.c.send(id, true, FrameDigestRequest, wire.Uint(nil, in.index()))
		}
	}
	v.cases = append(v.cases, x)
	v.settle(x)
}

func (v *snapshotCheck) answered(from, index uint64, known bool, digest fsm.Digest) {
	for _, x := range slices.Clone(v.cases) {
		if x.in.index() != index || !x.open[from] {
			continue
		}
		delete(x.open, from)
		switch {
		case known && digest == x.digest:
			clear(x.open)
			x.denied = false
		case known:
			x.denied = true
		}
		v.settle(x)
	}
}

func (v *snapshotCheck) tick() {
	for _, x := range slices.Clone(v.cases) {
		x.ticks++
		if x.ticks > v.c.cfg.ElectionTicks {
			clear(x.open)
			v.settle(x)
		}
	}
}

// settle installs or refuses a snapshot when all voters have answered or the time is over.
func (v *snapshotCheck) settle(x *snapshotCase) {
	if len(x.open) > 0 {
		return
	}
	v.cases = slices.DeleteFunc(v.cases, func(y *snapshotCase) bool { return y == x })
	if x.denied {
		v.c.cfg.Log(Warn, "refused a snapshot that differs from the state of other members", "peer", v.c.Name(x.from), "index", x.in.index())
		x.in.refused = errors.New("another member remembers a different state at that entry, and none confirms this one")
		v.c.snapshots.incoming = append(v.c.snapshots.incoming, x.in)
		return
	}
	v.c.admit(x.from, x.in)
}
