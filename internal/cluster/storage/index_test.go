package storage

import (
	"bytes"
	"errors"
	"slices"
	"syscall"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/base/vfs"
)

// Entries returns what was appended last, across replaced entries, new files, snapshots and restarts.
func TestEntries(t *testing.T) {
	same := func(a, b *pb.Entry) bool {
		return a.GetIndex() == b.GetIndex() && a.GetTerm() == b.GetTerm() && bytes.Equal(a.GetData(), b.GetData())
	}
	w := newWorkload(t, newDisk(), 1)
	for step := range 2000 {
		w.run(1)
		if w.failed != nil {
			t.Fatal(w.failed)
		}
		if step%25 == 0 {
			w.s.Close()
			w.recoverAndCheck("restart")
		}
		m := w.now()
		want := m.entries[m.checkpoint.Index-m.base.Index:]
		if len(want) == 0 {
			continue
		}
		want = want[w.rng.IntN(len(want)):]
		want = want[:1+w.rng.IntN(len(want))]
		lo := want[0].GetIndex()
		if got, err := w.s.Entries(lo, lo+uint64(len(want))); err != nil || !slices.EqualFunc(got, want, same) {
			t.Fatalf("step %d: Entries(%d, %d) = %v, %v; want %v", step, lo, lo+uint64(len(want)), got, err, want)
		}
	}
}

func TestEntriesDetectsDamage(t *testing.T) {
	s := newStore(t, newDisk())
	if err := s.Append(nil, []*pb.Entry{{Index: new(uint64(1)), Term: new(uint64(1)), Data: []byte("data")}}, true); err != nil {
		t.Fatal(err)
	}
	s.wal.f.WriteAt([]byte("x"), s.wal.off-1)
	if got, err := s.Entries(1, 2); !errors.As(err, new(*CorruptError)) {
		t.Errorf("Entries(1, 2) of a damaged log = %v, %v; want a CorruptError", got, err)
	}
}

// Without a free file descriptor, a read fails, but the store continues.
func TestEntriesWithoutFiles(t *testing.T) {
	s := newStore(t, newDisk())
	must(t, s.Append(nil, []*pb.Entry{{Index: new(uint64(1)), Term: new(uint64(1)), Data: []byte("data")}}, true))
	fs := s.wal.fs
	s.wal.fs = vfs.Hooked(fs, func(vfs.Op) vfs.Fault { return vfs.Fault{Err: syscall.EMFILE} })
	if _, err := s.Entries(1, 2); !errors.Is(err, ErrNoFiles) {
		t.Errorf("Entries(1, 2) without free file descriptors = %v, want ErrNoFiles", err)
	}
	s.wal.fs = fs
	if got, err := s.Entries(1, 2); len(got) != 1 {
		t.Errorf("Entries(1, 2) with file descriptors free again = %v, %v; want one entry", got, err)
	}
}

// The core reads old entries for a member that is behind, and must not stop while a sync does.
func TestEntriesDuringAppend(t *testing.T) {
	s := newStore(t, newDisk())
	must(t, s.Append(nil, []*pb.Entry{{Index: new(uint64(1)), Term: new(uint64(1)), Data: []byte("data")}}, true))
	must(t, s.withLog(func(*wal) error {
		if got, err := s.Entries(1, 2); len(got) != 1 {
			t.Errorf("while the log is locked, Entries(1, 2) = %v, %v; want one entry", got, err)
		}
		return nil
	}))
}
