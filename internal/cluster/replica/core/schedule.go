package core

// Defaults for how often a checkpoint is written.
const (
	minCheckpointBytes = 64 << 20 // bytes of log that cause a checkpoint of a small state

	// A start takes about ten times as long to replay a small change as to load a node. So a large tree also gets a checkpoint after a
	// number of changes. By the bytes alone, the replay would take ten times as long as the load.
	minCheckpointChanges = 1 << 20
	nodesPerChange       = 6
	replayedPart         = 16 // this fraction of minCheckpointChanges is too much to replay twice

	// A checkpoint also frees what was deleted. These fractions of minCheckpointBytes are worth it.
	deletedPart    = 8
	lowDeletedPart = 64 // if the disk is nearly full
	lowLoggedPart  = 16 // of log, if the disk is nearly full

	intervalSteps      = 16 // the intervals of two voters differ by at least this fraction
	differentIntervals = 5
)

// EntryCost is the number of bytes that an entry costs in the log besides its data.
const EntryCost = 64

// interval is a stretch of the log: its bytes, with EntryCost for each entry, and its changes of nodes.
type interval struct{ bytes, changes int }

// reclaimable is what a new checkpoint would take off the disk, and off the next start.
type reclaimable struct {
	peak   int64 // largest size that the state has had since the last checkpoint; a start needs that much memory
	logged int64 // bytes of log
}

// schedule has all facts that decide whether a checkpoint is due. checkpoints.schedule collects them; the methods are pure.
type schedule struct {
	since     interval // applied since the last checkpoint began
	shortest  interval // between two checkpoints of a small state
	size      int64    // bytes of the last checkpoint
	paths     int64    // bytes of all paths, if checkpoints have them in a shorter form
	nodes     int64    // in the state
	place     int      // number of voters with a lower id
	requested bool     // see checkpoints.request
	replayed  bool     // the start has found all these changes in the log

	reclaimable reclaimable
	live        int64 // size of the state
	lowDisk     bool  // less than Config.MinFreeSpace is free
}

// plan says whether a checkpoint is due, and at what pace it is written. Checkpoint explains the pace.
type plan struct {
	due     bool
	awaited bool
	within  int
}

func (s schedule) plan() plan {
	longest := s.longest()
	awaited := s.requested || s.frees() || s.shortensStart()
	if !awaited && s.since.bytes < longest.bytes && s.since.changes < longest.changes {
		return plan{}
	}
	// The next interval is probably like this one. But deleted subtrees have many changes in few bytes: by the bytes alone, the
	// next few writes would end all pacing.
	expected := max(s.since.bytes, s.since.changes*EntryCost)
	return plan{due: true, awaited: awaited, within: min(expected, longest.bytes)}
}

// tickFacts has what a tick needs to know besides the schedule.
type tickFacts struct {
	retry  retryState
	fits   bool // the disk has room for a checkpoint
	needed bool // a new member waits for one, or the log that is kept for other members fills the disk
	busy   bool // one is in progress
	paused bool // see checkpoints.paused
}

// tickPlan has the next retry state, and the methods of checkpoints that a tick calls.
type tickPlan struct {
	retry                  retryState
	demand, hurry, request bool
}

// onTick decides about the checkpoints that the writes of clients wouldn't cause in time.
func (s schedule) onTick(f tickFacts) tickPlan {
	p := tickPlan{retry: f.retry}
	if f.retry == retryWhenDue && !f.fits {
		p.retry = retryWithRoom
	}
	p.demand = s.frees() || (f.retry == retryWithRoom && f.fits)
	p.hurry = f.needed && f.busy
	p.request = f.needed && !f.busy && !f.paused
	return p
}

// frees reports whether a checkpoint would free enough to be written now, also if no client writes. The limits grow with the state, so
// that the work stays in proportion to the gain.
func (s schedule) frees() bool {
	deleted, unit := s.reclaimable.peak-s.live, int64(s.shortest.bytes)
	if !s.lowDisk {
		return deleted > max(unit/deletedPart, s.live/2)
	}
	return deleted > max(unit, s.live)/lowDeletedPart || s.reclaimable.logged > max(unit/lowLoggedPart, 2*s.live)
}

// shortensStart reports whether the replay has taken so long that the next start shouldn't repeat it. A member that has crashed may
// well crash again, and at the usual pace a quiet one would need minutes for the checkpoint.
func (s schedule) shortensStart() bool {
	return s.replayed && s.since.changes >= max(s.shortest.changes/replayedPart, int(s.nodes/nodesPerChange))
}

// longest returns the bytes and the changes after which a checkpoint is due. Either is enough.
func (s schedule) longest() interval {
	// Shorter paths make the file smaller, but hardly quicker to write. So they count in full, up to the size of the file.
	work := s.size + min(s.paths, s.size)
	return interval{
		bytes:   s.stagger(max(s.shortest.bytes, int(work/4*3))),
		changes: s.stagger(max(s.shortest.changes, int(s.nodes/nodesPerChange))),
	}
}

// stagger gives each voter an interval of its own, so that a majority isn't slow at once. Different offsets wouldn't last: a member
// that installs a snapshot counts from the index of the sender's checkpoint.
func (s schedule) stagger(n int) int { return n - n/intervalSteps*(s.place%differentIntervals) }
