package core

import (
	"maps"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// Limits of the log that is kept before a checkpoint.
const (
	maxTailBytes = 32 << 20 // for members that are a little behind
	maxTailCount = 20_000
	cachedPart   = 64 // applied entries stay in memory up to this fraction of minCheckpointBytes

	maxCatchUpBytes = 1 << 30 // for members that are catching up, besides twice the checkpoint; a snapshot also has up to 512 MiB of event history
	heldEntryCost   = 256     // is added for each entry, to limit the memory of the log's index
)

// retention decides how much of the log stays before a checkpoint. CheckpointDone clears surplus, and then calls compact,
// which may set it again. On each tick, checkpoints asks fillsDisk.
type retention struct {
	c          *Core
	maxTail    int   // see maxTailBytes
	maxCatchUp int64 // see maxCatchUpBytes
	surplus    bool  // the disk has log that was kept for catching up
}

// compact gives up the log that no member needs after a new checkpoint at that index.
func (r *retention) compact(index uint64) {
	tail := r.tail(index)
	keep := r.catchUpFrom(tail)
	r.surplus = keep < tail
	if r.lowDisk() {
		keep = r.neededFrom(index, int64(r.maxTail)) // only for members that are up: they may have no space for a snapshot
	}
	if keep > 0 {
		r.c.log.Compact(keep)
	}
}

// fillsDisk reports whether the disk needs the space of the log that was kept for catching up. Only checkpoints free it.
func (r *retention) fillsDisk() bool { return r.surplus && !r.roomy() }

// catchUpFrom returns the index up to which the log can be deleted, at most tail, so that it continues the log of each member that is
// catching up. Without that, a member would need the next snapshot as soon as it has read the first, for as long as clients write.
//
// If the member's link is faster than the writes, the log grows by less than one snapshot during the transfer, and the member's
// lag shrinks from then on. A member that exceeds the limit is therefore too slow to catch up in any way.
func (r *retention) catchUpFrom(tail uint64) uint64 {
	if !r.roomy() {
		return tail
	}
	return r.neededFrom(tail, r.maxCatchUp+2*r.c.checkpoints.last.size)
}

// neededFrom returns the lowest index that a member continues from, among those that are at most limit bytes before tail.
func (r *retention) neededFrom(tail uint64, limit int64) uint64 {
	c := r.c
	needs := slices.Collect(maps.Values(c.snapshots.sending))
	if c.isLeader() {
		c.raft.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
			switch {
			case id == c.cfg.Self || !c.contacts.up(id):
			case pr.State == tracker.StateProbe: // as after a snapshot, which Match doesn't include yet
				needs = append(needs, pr.Next-1)
			case pr.State == tracker.StateReplicate:
				needs = append(needs, pr.Match)
			}
		})
	}
	base := c.FirstIndex() - 1
	if most := uint64(c.cfg.MaxData / heldEntryCost); most > 0 && tail > most {
		base = max(base, tail-most) // the index of the log is in memory
	}
	keep := tail
	at := tail
	slices.Sort(needs)
	for _, need := range slices.Backward(needs) {
		for ; need >= base && at > need && limit >= 0; at-- {
			limit -= int64(c.log.Size(at)) + heldEntryCost
		}
		if need >= base && limit >= 0 {
			keep = min(keep, need)
		}
	}
	return keep
}

// lowDisk reports whether this member has less free space than writes require.
func (r *retention) lowDisk() bool { return !r.c.space.enough(r.c.cfg.Self) }

// roomy reports whether the disk has space for more log than usual. Only the next checkpoint gives that log up, and the log grows
// until it is written.
func (r *retention) roomy() bool {
	c := r.c
	growth := 2 * int64(c.checkpoints.schedule().longest().bytes)
	return c.cfg.MinFreeSpace == 0 || c.space.free-c.cfg.MinFreeSpace >= growth
}

// tail returns the index up to which the log can be deleted. Some of the log before the checkpoint is kept, so that a
// member that is a little behind receives entries instead of a snapshot.
func (r *retention) tail(index uint64) uint64 {
	first, err := r.c.log.FirstIndex()
	r.c.must(err)
	kept, count := 0, 0
	for i := index; i >= first; i-- {
		kept += r.c.log.Size(i) + EntryCost
		count++
		if kept > r.maxTail || count > maxTailCount {
			return i
		}
	}
	return 0
}

// logBytesUpTo returns the size of the log up to an index.
func (c *Core) logBytesUpTo(index uint64) (bytes int64) {
	for i := c.FirstIndex(); i <= index; i++ {
		bytes += int64(c.log.Size(i) + EntryCost)
	}
	return bytes
}

// FirstIndex returns the index of the first log entry that this member keeps for others.
func (c *Core) FirstIndex() uint64 {
	first, err := c.log.FirstIndex()
	c.must(err)
	return first
}
