package core

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/support"
	"github.com/coord-kv/coord/op"
)

const floor = support.OldestVersion

// clusterAt starts three members of the release with this state version, and writes a node.
func clusterAt(t *testing.T, version uint32) *cluster {
	c := &cluster{t: t}
	c.found(3, Config{MaxLevel: version, MinLevel: version})
	c.do(1, &op.Create{Path: "/old"})
	c.ticks(1)
	return c
}

// install restarts members with the release that has these state versions.
func (c *cluster) install(lowest, highest uint32, ids ...uint64) {
	for _, id := range ids {
		c.kill(id)
	}
	for _, id := range ids {
		c.disks[id].cfg.MinLevel, c.disks[id].cfg.MaxLevel = lowest, highest
		c.start(id)
		delete(c.dead, id)
	}
}

// readVersion starts a read, and returns where the state version of its view will be.
func (c *cluster) readVersion(id uint64, level op.Level) *uint32 {
	version := new(uint32)
	c.cores[id].Read(&Read{Options: op.ReadOptions{Level: level}, Done: func(v *fsm.View, _ op.ReadInfo, err error) {
		if err != nil {
			c.t.Fatalf("a %v read at %d: %v", level, id, err)
		}
		*version = v.Level()
	}})
	return version
}

func (c *cluster) expectReadyAt(version uint32) {
	c.t.Helper()
	for _, id := range c.ids() {
		if s := c.cores[id].Status(); !s.Ready || s.Level != version {
			c.t.Errorf("%d has state version %d, and the reason %q; want it ready with %d", id, s.Level, s.Reason, version)
		}
	}
	c.agree()
}

func TestFirstProposalRaisesOldState(t *testing.T) {
	for version := uint32(1); version < floor; version++ {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			c := clusterAt(t, version)
			c.do(1, &op.Create{Path: "/overdue", Kind: op.TTL, TTL: 1000})
			c.ticks(1)
			old := len(c.disks[1].entries)
			c.install(floor, fsm.MaxLevel, 1, 2, 3)

			var reads []*uint32
			var writes []**op.Result
			for _, id := range c.ids() {
				reads = append(reads, c.readVersion(id, op.Linearizable), c.readVersion(id, op.Eventual))
				writes = append(writes, c.submit(id, &op.Request{Op: &op.Create{Path: fmt.Sprint("/old/", id)}}))
			}
			c.another(0)
			c.ticks(5)

			c.expectReadyAt(floor)
			for _, got := range reads {
				if *got != floor {
					t.Errorf("a read saw state version %d, want %d", *got, floor)
				}
			}
			for _, got := range writes {
				if *got == nil || (*got).Err != nil {
					t.Errorf("a write below the old node got %+v, want success", *got)
				}
			}
			if first := firstOp(t, c.disks[1], old); first.Verb() != op.VerbSetLevel {
				t.Errorf("the first proposal is a %s, want the raise", first.Verb())
			}
		})
	}
}

// firstOp returns the first operation in a log, after skipping some entries.
func firstOp(t *testing.T, d *memDisk, skip int) op.Op {
	for _, e := range d.entries[skip:] {
		if len(e.GetData()) == 0 {
			continue
		}
		b, err := op.DecodeBatch(e.GetData())
		if err != nil {
			t.Fatal(err)
		}
		return b.Requests[0].Op
	}
	t.Fatal("the log has no new operation")
	return nil
}

// For a day after their own upgrade, members of the previous release serve a version below the
// floor.
func TestNewMemberAsksPreviousReleaseForFloor(t *testing.T) {
	c := clusterAt(t, floor-1)
	c.install(floor-1, floor, 1, 2, 3)
	leader := c.another(0)
	newest := leader%3 + 1
	c.drop = func(e envelope) bool { return e.m.Kind == FrameUpgrade }
	c.install(floor, fsm.MaxLevel, newest)
	c.ticks(5)

	read := c.readVersion(newest, op.Linearizable)
	write := c.submit(newest, &op.Request{Op: &op.Create{Path: "/new"}})
	c.ticks(5)
	s := c.cores[newest].Status()
	if s.Ready || s.Readable || !strings.Contains(s.Reason, fmt.Sprint("waiting for state version ", floor)) {
		t.Errorf("below the floor: ready %t, readable %t, reason %q; want it to wait", s.Ready, s.Readable, s.Reason)
	}
	if *read != 0 || *write != nil {
		t.Errorf("below the floor, a read saw version %d, and a write got %+v; want both to wait", *read, *write)
	}
	if err := c.do(leader, &op.Create{Path: "/meanwhile"}).Err; err != nil {
		t.Errorf("a write at the previous release: %v", err)
	}

	c.drop = nil
	c.ticks(5)
	c.expectReadyAt(floor)
	if *read != floor || *write == nil || (*write).Err != nil {
		t.Errorf("the read saw version %d, and the write got %+v; want %d and success", *read, *write, floor)
	}
}

// The raise would stop the writes at all members, although those of the previous release are
// healthy.
func TestNewMemberDoesNotAskForFloorAboveMaxData(t *testing.T) {
	c := clusterAt(t, floor-1)
	c.do(1, &op.Create{Path: "/large", Data: make([]byte, 200_000)})
	c.install(floor-1, floor, 1, 2, 3)
	leader := c.another(0)
	newest := leader%3 + 1
	c.disks[newest].cfg.MaxData = 100_000
	c.install(floor, fsm.MaxLevel, newest)
	c.ticks(10)
	if s := c.cores[newest].Status(); s.Ready || s.Level != floor-1 || !strings.Contains(s.Reason, "--max-data") {
		t.Errorf("ready %t, state version %d, reason %q; want it to wait for a higher max-data", s.Ready, s.Level, s.Reason)
	}

	c.do(leader, &op.Delete{Path: "/large", If: op.Always})
	c.ticks(5)
	c.expectReadyAt(floor)
}

// The way back to the previous release stays open, although a new member starts below the floor.
func TestReplayFromBelowFloorRaisesNothing(t *testing.T) {
	c := clusterAt(t, floor)
	c.fact = func(id uint64, _ LogLevel, what string) {
		if strings.HasPrefix(what, "raising") {
			t.Errorf("%d logs %q", id, what)
		}
	}
	for _, d := range c.disks {
		d.hard.Commit = new(uint64(0)) // a crash may lose the commit index
	}
	c.install(floor, fsm.MaxLevel, 1, 2, 3)
	c.another(0)
	c.ticks(5)
	c.expectReadyAt(floor)
}
