package core

import (
	"testing"

	"github.com/coord-kv/coord/op"
)

// TestSnapshotIsSentOnce: a snapshot is sent only once, even if its receiver waits for a third member that is down.
func TestSnapshotIsSentOnce(t *testing.T) {
	c := &cluster{t: t}
	c.found(3, Config{CheckpointBytes: 1})
	c.do(1, &op.Create{Path: "/n"})
	c.kill(3)
	for range 3 * CheckpointEvery {
		c.do(1, &op.Set{Path: "/n", If: op.Always})
	}
	c.kill(2)
	sent := 0
	c.drop = func(e envelope) bool {
		if e.m.Kind == FrameSnapshot {
			sent++
		}
		return false
	}
	delete(c.dead, 3)
	c.start(3)
	c.ticks(4 * DefaultElectionTicks)
	if sent != 1 {
		t.Errorf("the snapshot was sent %d times", sent)
	}
	c.agree()
}
