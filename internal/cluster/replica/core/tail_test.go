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
	core.retention.maxTail = 100 * EntryCost
	last := core.lastIndex()
	if got := core.retention.tail(last); got != 0 {
		t.Errorf("a log of %d entries is cut at %d", last, got)
	}
	var entries []*raftpb.Entry
	for range maxTailCount + 10 {
		last++
		entries = append(entries, &raftpb.Entry{Index: new(last), Term: new(uint64(1))})
	}
	core.must(core.log.Append(entries))
	if got, want := core.retention.tail(last), last-100; got != want {
		t.Errorf("with room for 100 empty entries the log is cut at %d, want %d", got, want)
	}
	core.retention.maxTail = 1 << 30
	if got, want := core.retention.tail(last), last-maxTailCount; got != want {
		t.Errorf("with room for any number of them it is cut at %d, want %d", got, want)
	}
}

// behind returns a cluster in which member 3 has just installed a snapshot. Its heartbeats arrive, but its entries don't until
// c.drop is cleared. write adds enough for several checkpoints.
func behind(t *testing.T) (c *cluster, write func()) {
	c = &cluster{t: t}
	c.found(3, Config{CheckpointBytes: 16 << 10, MinFreeSpace: 1 << 20})
	c.do(1, &op.Create{Path: "/n"})
	write = func() {
		for i := range 3 * CheckpointEvery {
			c.do(1, &op.Set{Path: "/n", Data: make([]byte, 1<<10), If: op.Always})
			if i%16 == 0 {
				c.ticks(1)
			}
		}
	}
	c.kill(3)
	write()
	c.drop = func(e envelope) bool {
		return e.m.To == 3 && e.m.Kind == FrameRaft && !e.m.Urgent && c.disks[3].base.index > 0
	}
	delete(c.dead, 3)
	c.start(3)
	c.ticks(2 * DefaultElectionTicks)
	if c.disks[3].base.index == 0 {
		t.Fatal("it has received no snapshot")
	}
	return c, write
}

func TestLogIsKeptForAMemberThatCatchesUp(t *testing.T) {
	c, write := behind(t)
	snapshot := c.disks[3].base.index
	write()
	if first := c.cores[1].FirstIndex(); first > snapshot+1 || c.disks[3].base.index != snapshot {
		t.Fatalf("the leader's log begins at %d, and the snapshot was at %d", first, snapshot)
	}
	c.drop = nil
	c.ticks(4)
	c.agree()
	write()
	if first := c.cores[1].FirstIndex(); first <= snapshot+1 {
		t.Errorf("the log still begins at %d", first)
	}
}

// TestLargeEntriesDontDelayCheckpoints: a few of them are enough, although checkpoints are possible only at some indexes.
func TestLargeEntriesDontDelayCheckpoints(t *testing.T) {
	const value = 4 << 10
	c := changing(t, 3)
	c.cores[1].checkpoints.maxGap = 4 * value
	for i := range 4 {
		if c.cores[1].applied >= CheckpointEvery {
			t.Fatalf("the log is padded after %d large entries", i)
		}
		c.do(1, &op.Set{Path: "/n", Data: make([]byte, value), If: op.Always})
		c.ticks(2)
	}
	c.ticks(4)
	for id, core := range c.cores {
		if core.checkpoints.last.index != CheckpointEvery || core.applied != CheckpointEvery {
			t.Errorf("member %d is at index %d, and its checkpoint at %d", id, core.applied, core.checkpoints.last.index)
		}
	}
}

func TestLogForCatchingUpIsBounded(t *testing.T) {
	for name, limit := range map[string]func(leader *Core){
		"bytes":  func(leader *Core) { leader.retention.maxCatchUp = CheckpointEvery << 9 },
		"memory": func(leader *Core) { leader.cfg.MaxData = CheckpointEvery * heldEntryCost },
		"disk":   func(leader *Core) { leader.Free(leader.cfg.MinFreeSpace + 1) },
	} {
		c, write := behind(t)
		snapshot := c.disks[3].base.index
		limit(c.cores[1])
		write()
		if first := c.cores[1].FirstIndex(); first <= snapshot+1 {
			t.Errorf("%s: the log still begins at %d", name, first)
		}
	}
}

// TestFullDiskFreesTheKeptLog: the leader gives the log up although no client writes, and then stops writing checkpoints.
func TestFullDiskFreesTheKeptLog(t *testing.T) {
	c, write := behind(t)
	leader, snapshot := c.cores[1], c.disks[3].base.index
	write()
	leader.Free(leader.cfg.MinFreeSpace + 1)
	c.ticks(4 * DefaultElectionTicks)
	last := leader.checkpoints.last.index
	c.ticks(4 * DefaultElectionTicks)
	if leader.FirstIndex() <= snapshot+1 || leader.checkpoints.last.index != last {
		t.Errorf("the log begins at %d, and checkpoint %d was followed by %d", leader.FirstIndex(), last, leader.checkpoints.last.index)
	}
}

// TestProbesAreSmall: while a probe is on its way, its repetitions don't fill the link.
func TestProbesAreSmall(t *testing.T) {
	c := newCluster(t, 3)
	c.kill(3)
	c.do(1, &op.Create{Path: "/n", Data: make([]byte, 256<<10)})
	delete(c.dead, 3)
	c.start(3)
	sent := 0
	c.drop = func(e envelope) bool {
		late := e.m.To == 3 && !e.m.Urgent
		if late {
			sent += len(e.m.Payload)
		}
		return late
	}
	c.ticks(100)
	if sent == 0 || sent > 256<<10 {
		t.Errorf("member 3, which receives only urgent messages, was sent %d other bytes; want more than 0 and at most 256 KiB", sent)
	}
	c.drop = nil
	c.ticks(2)
	c.agree()
}
