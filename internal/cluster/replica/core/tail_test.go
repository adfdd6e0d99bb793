package core

import (
	"bytes"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/op"
)

// TestLogForSlowMembersIsBounded: only a limited amount of log is kept for a member that is down. After that, it
// receives a snapshot.
func TestLogForSlowMembersIsBounded(t *testing.T) {
	const cutBytes, value = 64 << 10, 4 << 10
	c := &cluster{t: t}
	c.found(3, Config{CheckpointBytes: cutBytes})
	c.do(1, &op.Create{Path: "/n"})
	c.kill(3)
	core, had := c.cores[1], c.cores[3].lastIndex()
	for i := range 6 * CheckpointEvery {
		c.do(1, &op.Set{Path: "/n", Data: bytes.Repeat([]byte("x"), value), If: op.Always})
		entries, err := core.log.Entries(core.FirstIndex(), core.lastIndex()+1, 1<<30)
		if err != nil {
			t.Fatal(err)
		}
		kept := 0
		for _, e := range entries {
			kept += len(e.GetData()) + EntryCost
		}
		// The log before a checkpoint, the log until the next one is due, and the log until an index where it is
		// possible.
		if most := cutBytes/4 + cutBytes + (CheckpointEvery+2)*(value+1024); kept > most {
			t.Fatalf("after %d writes %d bytes of log are kept, at most %d should be", i+1, kept, most)
		}
	}
	if first := core.FirstIndex(); first <= had+1 {
		t.Fatalf("the log still begins at %d, and the member that is away has it up to %d", first, had)
	}
	delete(c.dead, 3)
	c.start(3)
	c.ticks(4 * DefaultElectionTicks)
	if base := c.disks[3].base.index; base <= had {
		t.Errorf("it came up without a snapshot: its log begins at %d", base)
	}
	c.agree()
}

// TestTail: the log before a checkpoint is limited by bytes and by the number of entries.
func TestTail(t *testing.T) {
	core := newCluster(t, 1).cores[1]
	core.checkpoints.tailMax = 100 * EntryCost
	last := core.lastIndex()
	if got := core.checkpoints.tail(last); got != 0 {
		t.Errorf("a log of %d entries is cut at %d", last, got)
	}
	var entries []*raftpb.Entry
	for range maxTailCount + 10 {
		last++
		entries = append(entries, &raftpb.Entry{Index: new(last), Term: new(uint64(1))})
	}
	core.must(core.log.Append(entries))
	if got, want := core.checkpoints.tail(last), last-100; got != want {
		t.Errorf("with room for 100 empty entries the log is cut at %d, want %d", got, want)
	}
	core.checkpoints.tailMax = 1 << 30
	if got, want := core.checkpoints.tail(last), last-maxTailCount; got != want {
		t.Errorf("with room for any number of them it is cut at %d, want %d", got, want)
	}
}
