package core

import "github.com/coord-kv/coord/op"

// A member is suspended while its disk keeps nothing for the next start. To clients and to the other members, it is then as if it had
// stopped: it acknowledges nothing, hands over, and exchanges no frames. The only voter goes on answering reads, because its clients have
// no other member.
//
// The core isn't paused by this, because a checkpoint may still save its state.

// errSuspended has the code of a member that has stopped, at which all front ends give up their clients at once.
var errSuspended = op.Errorf(op.Draining, "this member can't write to its data directory")

// SetSuspended begins or ends a suspension. The driver may call it at any time, and must do so before Persisted.
func (c *Core) SetSuspended(suspended bool) {
	if suspended == c.suspended {
		return
	}
	c.suspended = suspended
	if suspended {
		c.HandOver()
	} else {
		c.writes.next.Flush = true // the acknowledgements that were held back wait for the next write
	}
}

// Suspended returns what SetSuspended has set.
func (c *Core) Suspended() bool { return c.suspended }

// CutOff reports whether the core exchanges no frames. The driver must then drop those that arrive, or they would pile up for as long as
// the disk is away. The other members repeat what matters, as after a broken stream.
func (c *Core) CutOff() bool {
	return c.writes.stalled() || (c.suspended && (c.Paused() || !c.handover.active()))
}
