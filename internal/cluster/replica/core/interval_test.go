package core

import (
	"cmp"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/replica/raftlog"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/watch"
)

// TestVotersBeginCheckpointsApart: with the same log, no two voters begin their first checkpoint at the same index.
func TestVotersBeginCheckpointsApart(t *testing.T) {
	const value = 4 << 10
	testenv.Long(t)
	c := &cluster{t: t}
	c.found(3, Config{CheckpointBytes: intervalSteps * CheckpointEvery * (value + 128)})
	c.do(1, &op.Create{Path: "/n"})
	for range (intervalSteps + 2) * CheckpointEvery {
		c.do(1, &op.Set{Path: "/n", Data: make([]byte, value), If: op.Always})
	}
	by := map[uint64]uint64{}
	for id, core := range c.cores {
		index := core.checkpoints.last.index
		if other := by[index]; other != 0 || index == 0 {
			t.Errorf("member %d has its checkpoint at %d like member %d, want one at an index of its own", id, index, other)
		}
		by[index] = id
	}
}

// TestCheckpointAfterStart: the size of the loaded checkpoint decides when the next one is due, and a replay begins only its last one.
func TestCheckpointAfterStart(t *testing.T) {
	const entries = 5*CheckpointEvery + 1
	for size, want := range map[int64]uint64{0: 5 * CheckpointEvery, 2 * entries * EntryCost: 0} {
		core := startWithLog(t, Config{CheckpointBytes: 1}, size, make([][]byte, entries))
		if serves, why := core.serves(); serves || why != "replaying the log" {
			t.Errorf("serves() before the replay = %v, %q; want false, and the replay as the reason", serves, why)
		}
		var got uint64
		if cut := replay(core); cut != nil {
			got = cut.Index
		}
		if got != want || core.Applied() != entries {
			t.Errorf("after a checkpoint of %d bytes, the replay reaches %d with a checkpoint at %d, want %d and %d", size, core.Applied(), got, entries, want)
		}
	}
}

// startWithLog returns the only voter before it replays entries with this data. Its last checkpoint had that size.
func startWithLog(t *testing.T, cfg Config, size int64, entries [][]byte) *Core {
	m := fsm.New()
	start := Start{
		HardState: &raftpb.HardState{Term: new(uint64(1)), Commit: new(uint64(len(entries)))}, ConfState: &raftpb.ConfState{Voters: []uint64{1}},
		Size: size, Machine: m, History: watch.New(watch.Limits{}, nil, 0, m.Zxid()),
	}
	var log []*raftpb.Entry
	for i, data := range entries {
		log = append(log, &raftpb.Entry{Index: new(uint64(i + 1)), Term: new(uint64(1)), Data: data})
		start.Stored = append(start.Stored, raftlog.Summary{Term: 1})
	}
	cfg.Self, cfg.Boot = 1, 1
	cfg.ReadLog = func(lo, hi uint64) ([]*raftpb.Entry, error) { return log[lo-1 : hi-1], nil }
	core, err := New(cfg, start)
	if err != nil {
		t.Fatal(err)
	}
	return core
}

// replay applies the log, and returns the checkpoint that begins meanwhile, or nil.
func replay(core *Core) (cut *Checkpoint) {
	for w, more := core.Ready(Clock{Mono: 1}); more; w, more = core.Ready(Clock{Mono: 1}) {
		cut = cmp.Or(w.Checkpoint, cut)
	}
	return cut
}

// TestCheckpointAfterLongReplay: a start doesn't leave a long replay to the next start, although no checkpoint is due by the interval.
func TestCheckpointAfterLongReplay(t *testing.T) {
	create := (&op.Batch{Requests: []*op.Request{{Op: &op.Create{Path: "/n", Sequence: true}}}}).Append(nil)
	for changes, want := range map[int]bool{CheckpointEvery: false, 2 * CheckpointEvery: true} {
		core := startWithLog(t, Config{}, 0, slices.Repeat([][]byte{create}, changes+1))
		core.checkpoints.shortest.changes = 2 * CheckpointEvery * replayedPart
		cut := replay(core)
		if got := cut != nil && cut.Awaited.Load(); got != want {
			t.Errorf("a replay of %d changes begins the checkpoint %+v; want one at full speed: %v", changes, cut, want)
		}
	}
}

// TestCheckpointAfterManyChanges: small changes cause a checkpoint long before their bytes would, but only in proportion to the tree.
func TestCheckpointAfterManyChanges(t *testing.T) {
	const nodes = 3 * CheckpointEvery * nodesPerChange
	c := &cluster{t: t}
	c.found(1, Config{})
	c.do(1, &op.Create{Path: "/n"})
	for range nodes / CheckpointEvery {
		c.do(1, &op.Txn{Then: slices.Repeat([]op.Op{&op.Create{Path: "/n/", Sequence: true}}, CheckpointEvery)})
	}
	q := &c.cores[1].checkpoints
	q.shortest.changes = 1
	c.writes(CheckpointEvery)
	first := q.last.index
	var next *Checkpoint
	c.slowCut = func(cut *Checkpoint) { next = cut }
	c.writes(3 * CheckpointEvery)
	if first == 0 || next == nil || next.Index != first+3*CheckpointEvery {
		t.Fatalf("the checkpoint at %d is followed by %+v, want one %d entries later", first, next, 3*CheckpointEvery)
	}
	if most := int64(3 * CheckpointEvery * 4 * EntryCost); next.Within > most {
		t.Errorf("it is paced for %d bytes of log, want at most the %d of such an interval", next.Within, most)
	}
}

// TestCheckpointAfterDeletedSubtree: many changes in few bytes don't make the next few writes end the pacing.
func TestCheckpointAfterDeletedSubtree(t *testing.T) {
	const nodes = 16 * CheckpointEvery
	c := &cluster{t: t}
	c.found(1, Config{})
	c.do(1, &op.Create{Path: "/n"})
	c.do(1, &op.Create{Path: "/gone"})
	for range nodes / CheckpointEvery {
		c.do(1, &op.Txn{Then: slices.Repeat([]op.Op{&op.Create{Path: "/gone/", Sequence: true}}, CheckpointEvery)})
	}
	c.cores[1].checkpoints.shortest.changes = nodes
	c.writes(CheckpointEvery)
	var next *Checkpoint
	c.slowCut = func(cut *Checkpoint) { next = cut }
	c.do(1, &op.Delete{Path: "/gone", If: op.Always, Recursive: true})
	c.writes(CheckpointEvery)
	if next == nil || next.Within < nodes*EntryCost {
		t.Errorf("after a deletion of %d nodes, the checkpoint is %+v, want one that is paced for at least %d bytes", nodes, next, nodes*EntryCost)
	}
}

// TestWhoAwaitsACheckpoint: each repair that a running checkpoint delays ends its pacing.
func TestWhoAwaitsACheckpoint(t *testing.T) {
	for name, wait := range map[string]func(*testing.T, *Core){
		"lost files": func(_ *testing.T, core *Core) { core.FilesLost(0, true) },
		"its own quarantine": func(_ *testing.T, core *Core) {
			core.quarantine.ticks = DefaultElectionTicks
			core.quarantine.fetch()
		},
		"another member's quarantine": func(t *testing.T, core *Core) {
			if err := core.quarantine.stateRequest(2, wire.Uint(nil, 0)); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := changing(t, 3)
			c.slowCut = func(*Checkpoint) {}
			c.writes(CheckpointEvery)
			slow := c.cores[1].checkpoints.current
			before := slow.Awaited.Load()
			wait(t, c.cores[1])
			if after := slow.Awaited.Load(); before || !after {
				t.Errorf("Awaited is %v before and %v after, want false and true", before, after)
			}
		})
	}
}
