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
