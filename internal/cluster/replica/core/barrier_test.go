package core

import (
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
)

// A barrier has changed Raft, but not yet the log that Raft reads. So the end of an earlier write must not make Raft run.
func TestRaftRestsDuringABarrier(t *testing.T) {
	c := newCluster(t, 3)
	c.ticks(3)
	c.syncTime[1] = time.Second
	c.do(1, &op.Create{Path: "/a"})
	leader := c.cores[1]
	acknowledged := func() uint64 { return leader.raft.Status().Progress[1].Match }
	before := acknowledged()
	if before >= leader.lastIndex() {
		t.Fatalf("the leader has acknowledged entry %d to itself, although its write still runs", before)
	}
	leader.writes.addSnapshots(nil, []*ReceivedSnapshot{{}})
	c.disks[1].write(c.taken[1])
	leader.Persisted()
	if got := acknowledged(); got != before {
		t.Errorf("during a barrier, Persisted has raised the leader's own acknowledgement from %d to %d", before, got)
	}
}

// A snapshot drops a checkpoint that still waits for the log. The member goes on making checkpoints.
func TestCheckpointDroppedAtABarrier(t *testing.T) {
	c := &cluster{t: t}
	c.found(3, Config{CheckpointBytes: 16 << 10})
	c.do(1, &op.Create{Path: "/n"})
	c.ticks(3)
	fill := func() {
		for range 3 * CheckpointEvery {
			c.do(1, &op.Set{Path: "/n", Data: make([]byte, 1<<10), If: op.Always})
		}
	}
	c.syncTime[3] = 4 * time.Second
	fill()
	behind := c.cores[3]
	if behind.checkpoints.state != checkpointQueued {
		t.Fatal("the member with the slow disk has no checkpoint that waits for its log")
	}
	c.kill(3)
	fill()
	delete(c.dead, 3) // only its link was down
	c.ticks(20)
	c.syncTime[3] = 0
	c.ticks(3)
	installed := behind.applied
	fill()
	if first := behind.FirstIndex(); first <= installed+1 {
		t.Errorf("after a snapshot up to entry %d and more writes, the log begins at %d: no checkpoint has shortened it", installed, first)
	}
}
