package core

import (
	"math"

	"github.com/coord-kv/coord/op/wire"
)

// FilesLost says that the disk has lost entries up to an index, which may be 0, and whether the next start needs a new checkpoint. The
// caller repeats it until the result is true: a checkpoint then has these entries, and the core won't read them again.
// Members that lack them get a snapshot.
func (c *Core) FilesLost(upTo uint64, needsCheckpoint bool) (forgotten bool) {
	q := &c.checkpoints
	q.hurry()
	switch {
	case q.busy() || c.snapshots.installing != nil || c.quarantine.halted() || c.quarantine.healing != nil:
		// A new checkpoint is on its way, and the log must continue from it.
	case !needsCheckpoint && upTo <= q.last.index:
		c.log.Compact(upTo)
		return true
	case upTo <= c.applied:
		q.demand()
	// The state doesn't cover the lost entries yet, so a checkpoint wouldn't help. The log may also have to grow, if a leader has
	// replaced them by fewer entries.
	case c.isLeader():
		c.pad()
		c.handover.try(c.handover.best(c.handover.fit), "entries that aren't applied yet are lost on the disk")
	case c.lead != 0 && upTo > c.lastIndex():
		// The leaders of all releases add entries when they are asked for a state that is newer than their checkpoint.
		c.send(c.lead, true, FrameSnapshotRequest, wire.Uint(nil, math.MaxUint64))
	}
	return false
}
