package core

import (
	"errors"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

const testMark = 1 << 20

func clusterWithMark(t *testing.T) *cluster {
	c := &cluster{t: t}
	c.found(3, Config{MinFreeSpace: testMark})
	return c
}

// TestFastWriterCausesMeasurement: entries that may have taken the disk below the mark ask for a measurement, and refuse nothing.
func TestFastWriterCausesMeasurement(t *testing.T) {
	c := clusterWithMark(t)
	leader := c.cores[1]
	leader.Free(testMark + 500_000)
	for i, want := range []bool{false, true, true} {
		if err := c.do(1, &op.Create{Path: "/n", Data: make([]byte, 300_000), Replace: true}).Err; err != nil || leader.FreeInDoubt() != want {
			t.Errorf("write %d: %v, and FreeInDoubt() = %t; want no error, and %t", i, err, leader.FreeInDoubt(), want)
		}
	}
	for _, free := range []int64{testMark, testMark - 1} {
		leader.Free(free)
		if leader.FreeInDoubt() {
			t.Errorf("%d free bytes are in doubt just after the measurement", free)
		}
	}
}

// TestPostponedCheckpointFollows: it is written once the disk has room, although no client writes, and not before.
func TestPostponedCheckpointFollows(t *testing.T) {
	c := clusterWithMark(t)
	c.do(1, &op.Create{Path: "/n"})
	follower := c.cores[2]
	var cut *Checkpoint
	c.slowCut = func(begun *Checkpoint) { cut = begun }
	follower.Free(0)
	follower.checkpoints.demand()
	c.ticks(2 * DefaultElectionTicks)
	follower.CheckpointDone(cut.Index, 0, errors.New("no space"))
	cut = nil
	c.ticks(8 * DefaultElectionTicks)
	if cut != nil {
		t.Fatal("the checkpoint was repeated on a full disk")
	}
	c.slowCut = nil
	follower.Free(2 * testMark)
	c.ticks(2 * DefaultElectionTicks)
	if follower.checkpoints.last.index == 0 {
		t.Error("the disk has room again, but no checkpoint has followed")
	}
}

// TestHandOverToFullDisk: every member names the cause, also the one with the full disk.
func TestHandOverToFullDisk(t *testing.T) {
	c := clusterWithMark(t)
	c.cores[2].Free(0)
	c.ticks(DefaultElectionTicks)
	for id, core := range c.cores {
		if _, err := core.TransferTo(core.Name(2)); err == nil || !strings.Contains(err.Error(), "free disk space") {
			t.Errorf("member %d: TransferTo() = %v; want an error about the disk", id, err)
		}
	}
}
