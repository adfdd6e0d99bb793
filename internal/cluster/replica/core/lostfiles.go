package core

import (
	"math"

	"github.com/coord-kv/coord/op/wire"
)

// FilesLost says that the disk has lost entries up to an index, which may be 0, and whether the next start needs a new checkpoint. The
// caller repeats it every few seconds, until the result is true: a checkpoint then has these entries, and the core won't read them again.
// Members that lack them get a snapshot.
func (c *Core) FilesLost(upTo uint64, needsCheckpoint bool) (forgotten bool) {
	q := &c.checkpoints
	q.hurry()
	if q.busy() || c.snapshots.installing != nil || c.quarantine.halted() || c.quarantine.healing != nil {
		return false // a new checkpoint is on its way, and the log must continue from it
	}
	if !needsCheckpoint && upTo <= q.last.index {
		c.log.Compact(upTo)
		return true
	}
	q.request()
	// An idle log never reaches an index at which a checkpoint is possible, and only the leader can add entries. The leaders of all
	// releases do that when they are asked for a state that is newer than their checkpoint.
	if !c.isLeader() && c.lead != 0 {
		c.send(c.lead, true, FrameSnapshotRequest, wire.Uint(nil, math.MaxUint64))
	}
	return false
}
