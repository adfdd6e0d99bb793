package core

import (
	"slices"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

// A snapshot replaces the entries that still wait for a slow disk. Appending them after it would corrupt the log.
func TestSnapshotBehindAWrite(t *testing.T) {
	c := &cluster{t: t}
	c.found(3, Config{CheckpointBytes: 16 << 10})
	c.do(1, &op.Create{Path: "/n"})
	c.ticks(3)
	c.syncTime[3] = 2 * time.Second
	set := func() { c.do(1, &op.Set{Path: "/n", Data: make([]byte, 1<<10), If: op.Always}) }
	set()
	set()
	c.kill(3)
	for range 3 * CheckpointEvery {
		set()
	}
	delete(c.dead, 3) // only its link was down
	c.ticks(100)
	c.syncTime[3] = 0
	c.ticks(3)
	if c.disks[3].base.index == 0 {
		t.Error("the member needed no snapshot")
	}
	c.agree()
}

// Entries that a snapshot has dropped never reach the disk. A checkpoint of one of them would be ahead of the log.
func TestDroppedEntriesArentDurable(t *testing.T) {
	c := newCluster(t, 3)
	c.ticks(3)
	c.syncTime[3] = time.Second
	c.do(1, &op.Create{Path: "/a"})
	c.do(1, &op.Create{Path: "/b"})
	w := &c.cores[3].writes
	c.disks[3].write(c.taken[3])
	c.cores[3].Persisted()
	stored := w.durable()
	if last := c.cores[3].lastIndex(); stored >= last {
		t.Fatalf("durable() = %d, want less than the last index %d, whose write hasn't begun", stored, last)
	}
	w.addSnapshots(&ReceivedSnapshot{}, nil)
	if got := w.durable(); got != stored {
		t.Errorf("after a snapshot has dropped the unwritten entries, durable() = %d, want %d as before", got, stored)
	}
}

// A quarantined member keeps its log, so it can take the majority's state only at an entry that its disk has.
func TestHealingWaitsForTheLog(t *testing.T) {
	c := newCluster(t, 3)
	c.syncTime[3] = 2 * time.Second
	c.cores[3].machine.Apply(&op.Batch{Requests: []*op.Request{{Op: &op.Create{Path: "/wrong"}}}})
	c.do(1, &op.Create{Path: "/a"})
	c.ticks(300)
	if c.cores[3].quarantine.times == 0 {
		t.Error("the member was never quarantined")
	}
	c.agree()
}

// A member with a fast disk is no better leader if it reaches no majority.
func TestNoHandoverToAnIsolatedMember(t *testing.T) {
	c := newCluster(t, 5)
	for id := uint64(1); id <= 4; id++ {
		c.syncTime[id] = 150 * time.Millisecond
	}
	c.drop = func(e envelope) bool { return (e.from == 5 && e.m.To != 1) || (e.m.To == 5 && e.from != 1) }
	for range 80 {
		c.submit(2, &op.Request{Op: &op.Create{Path: "/a", Replace: true}})
		c.ticks(5)
	}
	if term := c.cores[2].term; term != 1 {
		t.Errorf("the cluster is in term %d", term)
	}
}

// Each write spans a pause of the process. That isn't the fault of the disk.
func TestPausesArentSyncs(t *testing.T) {
	c := newCluster(t, 1)
	c.syncTime[1] = time.Millisecond
	var warnings []string
	c.fact = func(_ uint64, level LogLevel, what string) {
		if level == Warn {
			warnings = append(warnings, what)
		}
	}
	for range 30 {
		c.submit(1, &op.Request{Op: &op.Create{Path: "/a", Replace: true}})
		c.run()
		c.pass(300 * time.Millisecond)
		c.ticks(1)
	}
	if want := []string{condition.Starved.Problem}; !slices.Equal(warnings, want) {
		t.Errorf("after 30 pauses of 300 ms during writes, the member has warned %q, want %q", warnings, want)
	}
}
