package whole

import (
	"cmp"
	"context"
	"errors"
	"sort"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/test/sick"
	"github.com/coord-kv/coord/watch"
)

const (
	dataDir     = "/data"
	volumeBytes = 48 << 20 // what a disk says of its size, from which the member's reserve follows
)

var errEnded = errors.New("the process has ended")

// storage returns the options with which a process uses the disk of its machine.
func (p *process) storage(segmentBytes int64) storage.Options {
	return storage.Options{
		FS: volume{vfs.Hooked(p.m.fs, p.useDisk)}, SegmentBytes: segmentBytes,
		Manifest: func(dir string, create bool) (storage.Manifest, error) {
			m, err := p.m.manifest.Open(dir, create)
			return manifest{m, p}, err
		},
	}
}

type volume struct{ vfs.FS }

func (v volume) Free(dir string) (free, total int64, err error) {
	free, _, err = v.FS.Free(dir)
	return free, volumeBytes, err
}

// manifest makes a commit take as long as a sync, and fail like one.
type manifest struct {
	storage.Manifest
	p *process
}

func (m manifest) Commit(set map[string][]byte, drop []string) error {
	fault := m.p.useDisk(vfs.Op{Kind: vfs.OpSync})
	if fault.Err != nil && !fault.After {
		return fault.Err
	}
	return cmp.Or(m.Manifest.Commit(set, drop), fault.Err)
}

// useDisk is called before each operation. It takes the time of the operation, and says whether that fails.
func (p *process) useDisk(o vfs.Op) (fault vfs.Fault) {
	syncs := o.Kind == vfs.OpSync || o.Kind == vfs.OpSyncDir
	var slow sick.Slowdown
	goesOn := func() bool {
		slow = p.link.Slowdown
		return p.ended || (p.paused == 0 && !(syncs && slow.Stalled))
	}
	p.n.until(context.Background(), goesOn)
	if syncs {
		time.Sleep(p.m.w.syncTime + slow.Sync)
	} else if o.Kind == vfs.OpWrite {
		time.Sleep(sick.TransferTime(o.Len, slow.DiskRate))
	}
	p.n.until(context.Background(), func() bool {
		if p.ended {
			fault.Err = errEnded
		}
		return goesOn()
	})
	if fault.Err == nil && p.diskFails.Load() && o.Changes() {
		fault.Err = syscall.EIO
	}
	if doom := p.doom.Load(); fault.Err == nil && doom != nil && o.Changes() && doom.after.Add(-1) == 0 {
		return doom.strike()
	}
	return fault
}

// doom is a fault that strikes in the middle of a process's work on its disk.
type doom struct {
	after  atomic.Int64 // operations that change the disk
	strike func() vfs.Fault
}

// logTap passes the entries that a member has stored as committed to the round. It also has the faults of the log alone.
type logTap struct {
	replica.Disk
	p    *process
	m    *machine
	tail []*raftpb.Entry // stored, and not yet passed on; the replica makes one write at a time
}

func (t *logTap) Append(hs *raftpb.HardState, entries []*raftpb.Entry, sync bool) error {
	full := false
	t.p.n.until(context.Background(), func() bool {
		full = t.m.logFull > 0
		return t.m.logStalled == 0 || t.p.ended
	})
	if full && len(entries) > 0 {
		return replica.ErrNoSpace
	}
	if err := t.Disk.Append(hs, entries, sync); err != nil {
		return err
	}
	t.stored(hs, entries)
	return nil
}

// started takes the log of a start. The previous process may have ended between a write and its report.
func (t *logTap) started(s replica.Start) {
	if n := uint64(len(s.Stored)); n > 0 {
		committed, _ := t.Entries(s.Base+1, s.Base+1+n) // an error ends this process too, and the next one tries again
		t.stored(s.HardState, committed)
	}
	t.stored(s.HardState, s.Entries)
}

func (t *logTap) StoreHistory(h *watch.History) (stored bool, err error) {
	if stored, err = t.Disk.StoreHistory(h); stored {
		t.m.w.count("writes of the event history")
	}
	return stored, err
}

func (t *logTap) stored(hs *raftpb.HardState, entries []*raftpb.Entry) {
	for _, e := range entries {
		t.tail = append(t.tail[:t.below(e.GetIndex())], proto.CloneOf(e)) // the member reuses the memory
	}
	n := t.below(hs.GetCommit() + 1)
	t.m.w.Log.Add(t.m.Machine, t.tail[:n])
	t.tail = t.tail[n:]
}

// below returns how many entries of the tail come before an index.
func (t *logTap) below(index uint64) int {
	return sort.Search(len(t.tail), func(i int) bool { return t.tail[i].GetIndex() >= index })
}

func (t *logTap) Install(in *replica.ReceivedSnapshot) error {
	if !in.Keep {
		t.tail = nil
	}
	t.m.w.count("snapshots")
	return t.Disk.Install(in)
}
