package member

import (
	"slices"
	"testing"

	"github.com/coord-kv/coord/watch"
)

// writeAndStore writes like a running member, which stores its history whenever that has a backlog.
func (s *site) writeAndStore(n int) {
	s.t.Helper()
	for range n {
		s.write(1)
		if s.History.Backlog() {
			s.storeHistory(true)
		}
	}
}

func (s *site) storeHistory(want bool) {
	s.t.Helper()
	if stored, err := s.disk.StoreHistory(s.History); stored != want || err != nil {
		s.t.Fatalf("StoreHistory = %t, %v; want %t", stored, err, want)
	}
}

// Without any checkpoint, the history reaches its size, and the disk has no more than that.
func TestHistoryBetweenCheckpoints(t *testing.T) {
	limits := watch.Limits{ChunkBytes: 256, MemoryBytes: 1 << 10, TotalBytes: 8 << 10}
	s := newSite(t, 1, limits)
	s.writeAndStore(100)
	if got := s.events(0); len(got) != 100 {
		t.Errorf("a watch from the start gets %d events, want 100", len(got))
	}
	s.writeAndStore(300)
	stats := s.History.Stats()
	if stats.Lost > 0 || stats.Bytes < limits.TotalBytes-2*limits.ChunkBytes || s.chunks() > stats.Chunks+2 {
		t.Errorf("the history is %+v with %d chunks on the disk, want nearly %d bytes, no loss and no other chunks", stats, s.chunks(), limits.TotalBytes)
	}
}

// Events after the checkpoint are in no snapshot, and don't outlast a start, which makes them again from the log.
func TestHistoryAheadOfCheckpoint(t *testing.T) {
	from, to := newSite(t, 1, small), newSite(t, 2, small)
	from.writeAndStore(100)
	from.checkpoint()
	want, index := from.events(0), from.Index
	from.writeAndStore(100)
	from.Index = index
	snap, head := from.snapshot()
	in, err := to.disk.Receive(head, snap.Size, &parcel{r: snap, size: snap.Size, breaks: -1})
	must(t, err)
	to.install(in)
	from.crash()
	for name, s := range map[string]*site{"the receiver of a snapshot": to, "the restarted member": from} {
		if got := s.events(0); !slices.Equal(got, want) || s.chunks() != snap.Chunks() {
			t.Errorf("%s has %d events in %d chunks, want %d in %d", name, len(got), s.chunks(), len(want), snap.Chunks())
		}
	}
}

// The events of a replaced state, which may be wrong, don't get in among those of the snapshot.
func TestHistoryDuringInstall(t *testing.T) {
	from, to := newSite(t, 1, small), newSite(t, 2, small)
	from.write(60)
	from.checkpoint()
	to.write(50)
	snap, head := from.snapshot()
	in, err := to.disk.Receive(head, snap.Size, &parcel{r: snap, size: snap.Size, breaks: -1})
	must(t, err)
	must(t, to.disk.Install(in))
	to.storeHistory(false)
	if got := to.chunks(); got != snap.Chunks() {
		t.Errorf("the disk has %d chunks, want the snapshot's %d", got, snap.Chunks())
	}
}

// The reserve is for the log, so the history waits until there is other space.
func TestHistoryLeavesReserve(t *testing.T) {
	s := newSite(t, 1, small)
	s.disk.Reserve = 8 << 20
	s.mem.SetFree(4 * s.disk.Reserve)
	must(t, s.disk.KeepReserve())
	s.write(50)
	s.mem.SetFree(1 << 20)
	s.storeHistory(false)
	s.mem.SetFree(s.disk.Reserve)
	s.storeHistory(true)
}
