package member

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// Opening a directory on a volume that is too small for any write fails before anything is stored. The error has both
// sizes and what to do.
func TestSmallVolume(t *testing.T) {
	x := newCluster(t, 1).nodes[0]
	disk := x.cfg.Disk.FS.(*vfs.Mem)
	x.cfg.Replica.MinFreeSpace = 256 << 20
	disk.SetFree(128 << 20)
	var refused *storage.RefusedError
	if _, err := Open(x.cfg); !errors.As(err, &refused) || !strings.Contains(err.Error(), "holds 128 MiB") ||
		!strings.Contains(err.Error(), "require 256 MiB") || !strings.Contains(err.Error(), "--space-mark") {
		t.Errorf("a volume that is too small: %v", err)
	}
	x.cfg.Replica.MinFreeSpace = 16 << 20
	x.c.start()
	if r := x.Do(t.Context(), &op.Request{Op: &op.Create{Path: "/a"}}); r.Err != nil {
		t.Errorf("with a lower mark: %v", r.Err)
	}
}

// If the volume of an existing member is too small, the member still serves reads. Its log and its errors name the option.
func TestFullVolume(t *testing.T) {
	c := newCluster(t, 1).start()
	x := c.nodes[0]
	if r := x.Do(t.Context(), &op.Request{Op: &op.Create{Path: "/a"}}); r.Err != nil {
		t.Fatal(r.Err)
	}
	x.halt()
	x.cfg.Replica.MinFreeSpace = 256 << 20
	x.cfg.Disk.FS.(*vfs.Mem).SetFree(16 << 20)
	x.start()
	c.until("writes are refused", func() bool { return x.Status().ReadOnly })
	r := x.Do(t.Context(), &op.Request{Op: &op.Create{Path: "/b"}})
	if r.Err == nil || r.Err.Code != op.NoSpace || !strings.Contains(r.Err.Detail, "member n1 has") || !strings.Contains(r.Err.Detail, "--space-mark") {
		t.Errorf("a write is answered with %+v", r.Err)
	}
	if !x.log.has("this member can't take writes") || !x.log.has("less free space than writes require") {
		t.Error("the log doesn't say it")
	}
	if r := x.Do(t.Context(), &op.Request{Op: &op.Delete{Path: "/a"}}); r.Err != nil {
		t.Errorf("a deletion is answered with %v", r.Err)
	}
}

// New work stops before it needs the reserve, even if that is larger than the mark. The smallest volume still accepts writes.
func TestNewWorkLeavesReserve(t *testing.T) {
	const mark, segment = 8 << 20, 1 << 20
	for _, volume := range []int64{48 << 20, mark + segment + 1<<20} {
		c := newCluster(t, 1)
		x := c.nodes[0]
		x.cfg.Disk.SegmentBytes = segment
		x.cfg.Replica.CheckpointBytes = 0
		x.cfg.Replica.MinFreeSpace = mark
		x.cfg.Disk.FS.(*vfs.Mem).SetFree(volume)
		c.start()
		// A disk in memory can be full before the first tick, in which the member measures it.
		c.until("it has measured its disk", func() bool {
			members := x.Status().Plan.Members
			return len(members) == 1 && members[0].Free != replica.UnknownSpace
		})

		for i := 0; ; i++ {
			r := x.Do(t.Context(), &op.Request{Op: &op.Create{Path: fmt.Sprint("/n", i), Data: make([]byte, 200_000)}})
			if r.Err != nil && (r.Err.Code != op.NoSpace || i == 0) {
				t.Fatalf("write %d on a volume of %d bytes: %v", i, volume, r.Err)
			}
			if r.Err != nil {
				break
			}
		}
		if volume < 2*mark {
			continue // too small to keep the reserve beside the next file of the log
		}
		if got := x.store.Reserved(); got != volume/3 {
			t.Errorf("%d of %d bytes are reserved, want a third", got, volume)
		}
	}
}

func TestLowMarkWarns(t *testing.T) {
	for mark, want := range map[int64]bool{lowestSafeMark - 1: true, lowestSafeMark: false} {
		x := newCluster(t, 1).nodes[0]
		x.cfg.Replica.MinFreeSpace = mark
		x.c.start()
		if got := x.log.has("set --space-mark to 8"); got != want {
			t.Errorf("a mark of %d bytes: warned is %t, want %t", mark, got, want)
		}
	}
}

func TestStartOnFullDisk(t *testing.T) {
	x := newCluster(t, 1).start().nodes[0]
	x.halt()
	must(t, x.cfg.Disk.FS.Remove(x.cfg.Dir+"/reserve"))
	x.cfg.Disk.FS.(*vfs.Mem).SetFree(0)
	if _, err := Open(x.cfg); !errors.Is(err, storage.ErrNoSpace) || !strings.Contains(err.Error(), "enlarge the volume") {
		t.Errorf("Open() = %v; want an error with the next step", err)
	}
}

// TestAnswersAreSynced checks that the log is synced between the arrival of a write and its response.
func TestAnswersAreSynced(t *testing.T) {
	x := newCluster(t, 1).nodes[0]
	var syncs atomic.Int64
	x.cfg.Disk.FS = vfs.Hooked(x.cfg.Disk.FS, func(o vfs.Op) vfs.Fault {
		if o.Kind == vfs.OpSync && strings.Contains(o.Name, "/wal-") {
			syncs.Add(1)
		}
		return vfs.Fault{}
	})
	x.c.start()
	for i := range 20 {
		before := syncs.Load()
		if r := x.Do(t.Context(), &op.Request{Op: &op.Create{Path: fmt.Sprintf("/n%d", i)}}); r.Err != nil {
			t.Fatal(r.Err)
		}
		if syncs.Load() == before {
			t.Fatalf("write %d was answered before it was synced", i)
		}
	}
}

// A member whose disk is completely full keeps running. When the log has no space for another entry, the member refuses
// all writes but serves reads. It continues when there is space again.
func TestFullDisk(t *testing.T) {
	testenv.Long(t)
	c := newCluster(t, 1).start()
	x := c.nodes[0]
	do := func(o op.Op) *op.Result { return x.Do(t.Context(), &op.Request{Op: o}) }
	if r := do(&op.Create{Path: "/a", Data: []byte("x")}); r.Err != nil {
		t.Fatal(r.Err)
	}
	disk := x.cfg.Disk.FS.(*vfs.Mem)
	c.until("deletes are refused", func() bool {
		disk.SetFree(0) // the member has released its reserve, and another program has taken that space
		r := do(&op.Delete{Path: "/none", If: op.Always})
		if r.Err == nil || (r.Err.Code != op.NoNode && r.Err.Code != op.NoSpace) {
			t.Fatalf("a deletion is answered with %+v", r.Err)
		}
		return r.Err.Code == op.NoSpace
	})
	v, _, err := x.View(t.Context(), op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		t.Fatal(err)
	}
	if r := v.Read(&op.Get{Path: "/a"}, nil); string(r.Data) != "x" {
		t.Errorf("a read is answered with %q, %v", r.Data, r.Err)
	}
	disk.SetFree(-1)
	c.until("writes are accepted again", func() bool { return do(&op.Set{Path: "/a", Data: []byte("y"), If: op.Always}).Err == nil })
}

// A small volume has a reserve too. When another program has filled the volume, the log continues there, in a shorter
// file if need be.
func TestReserveOfSmallVolume(t *testing.T) {
	c := newCluster(t, 1)
	x := c.nodes[0]
	disk := x.cfg.Disk.FS.(*vfs.Mem)
	x.cfg.Disk.SegmentBytes, x.cfg.Replica.CheckpointBytes = 6<<20, 0
	disk.SetFree(30 << 20)
	c.start()
	if got := x.store.Reserved(); got != 10<<20 {
		t.Fatalf("%d bytes are reserved", got)
	}
	disk.SetFree(0)
	if free := x.disk.Free(); free > 0 {
		t.Errorf("a full disk has %d bytes free, so its member would keep leading", free)
	}
	x.halt()
	x.start() // the start gives up the reserve
	c.until("it is ready", func() bool { return x.Status().Ready && !x.Status().ReadOnly })
	written, value := 0, make([]byte, 200<<10)
	for ; ; written += len(value) {
		r := x.Do(t.Context(), &op.Request{Op: &op.Create{Path: "/a", Data: value, Replace: true}})
		if r.Err != nil && r.Err.Code != op.NoSpace {
			t.Fatal(r.Err)
		}
		if r.Err != nil {
			break
		}
	}
	if written < 12<<20 {
		t.Errorf("only %d bytes were written", written)
	}
	if r := x.Do(t.Context(), &op.Request{Op: &op.Delete{Path: "/a", If: op.Always}}); r.Err != nil {
		t.Errorf("a deletion is answered with %v", r.Err)
	}
}
