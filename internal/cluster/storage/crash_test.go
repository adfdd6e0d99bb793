package storage

import (
	"errors"
	"fmt"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/test/testenv"
)

// TestCrashAtEveryOperation ends the process or the power before and after every operation that changes the disk. The
// next start must find everything that was acknowledged, and may find the first part of the rest.
func TestCrashAtEveryOperation(t *testing.T) {
	seeds := 6
	if testenv.Sample(t) {
		seeds = 1
	}

	lives := 0
	for seed := range seeds {
		for n := 1; ; n++ {
			died := false
			for _, after := range []bool{false, true} {
				for _, power := range []bool{false, true} {
					lives++
					died = crashAt(t, seed, n, after, power)
				}
			}
			if !died {
				break
			}
		}
	}
	if lives < 170*seeds {
		t.Errorf("only %d crashes: the workload does too little", lives)
	}
}

func crashAt(t *testing.T, seed, n int, after, power bool) (died bool) {
	what := fmt.Sprintf("seed %d, operation %d, after %v, power loss %v", seed, n, after, power)
	d := newDisk()
	w := newWorkload(t, d, seed)
	d.setHook(dieAt(n, after))
	w.run(25)
	w.crash(power)
	// The start after the crash may crash too.
	d.setHook(dieAt(1+w.rng.IntN(6), after))
	if s, _, err := d.open(); err == nil && w.rng.IntN(2) == 0 {
		s.Close()
	}
	w.crash(power)
	w.recoverAndCheck(what)
	died = w.failed != nil
	w.checkOn(what)
	return died
}

func (w *workload) crash(power bool) {
	if power {
		w.d.crash(w.rng)
	} else {
		w.d.crash(nil)
	}
}

// TestEveryCallCanFail makes every operation fail, including reads, before or after it takes effect. Then either the
// same call succeeds when it is repeated, or the store refuses all writes. In both cases, the next start must
// find what was acknowledged.
func TestEveryCallCanFail(t *testing.T) {
	testenv.Long(t)
	for _, errno := range []syscall.Errno{syscall.EIO, syscall.ENOSPC} {
		for _, after := range []bool{false, true} {
			for seed := range 2 {
				for n := int64(1); failAt(t, seed, n, vfs.Fault{Err: errno, After: after}); n++ {
				}
			}
		}
	}
}

func failAt(t *testing.T, seed int, n int64, fault vfs.Fault) (hit bool) {
	what := fmt.Sprintf("seed %d, operation %d, %v, after %v", seed, n, fault.Err, fault.After)
	d := newDisk()
	w := newWorkload(t, d, seed)
	var op vfs.Op
	d.setHook(vfs.Nth(n, fault, func(o vfs.Op) bool {
		if !hit {
			op = o
		}
		return true
	}))
	inner := d.hook
	d.setHook(func(o vfs.Op) vfs.Fault {
		f := inner(o)
		hit = hit || f.Err != nil
		return f
	})
	w.run(25)
	what += ": " + op.String()
	if w.failed != nil {
		if !errors.Is(w.failed, ErrDisk) {
			t.Fatalf("%s: neither fatal nor harmless: %v", what, w.failed)
		}
		checkPoisoned(t, what, w.s, w.failed)
	} else if hit && op.Kind == vfs.OpSync {
		t.Fatalf("%s: a failed sync went unnoticed", what)
	}
	w.crash(seed%2 == 0)
	w.recoverAndCheck(what)
	w.checkOn(what)
	return hit
}

// TestRepairAfterEveryFailure makes every operation fail, and has Repair and a repeated call follow. The process ends at some operation
// from then on, or lives. The power then fails, and the next start must find what was acknowledged.
func TestRepairAfterEveryFailure(t *testing.T) {
	testenv.Long(t)
	repairs := 0
	for n, hit := int64(1), true; hit; n++ {
		for i := range 4 {
			seed, after := i/2, i%2 == 0
			d := newDisk()
			w := newWorkload(t, d, seed)
			lives := 1 + seeded(int(n)*4+i).IntN(40)
			d.setHook(vfs.Nth(n, vfs.Fault{Err: syscall.EIO, After: after}, vfs.Op.Changes))
			hit = false
			w.repair = func() {
				hit = true
				repairs++
				d.setHook(dieAt(lives, after))
				w.s.Repair()
			}
			w.run(25)
			what := fmt.Sprintf("seed %d, operation %d, after %v, end %d operations later", seed, n, after, lives)
			if w.failed != nil && d.see(vfs.Op{Kind: vfs.OpStat}, "").Err == nil {
				t.Fatalf("%s: the store fails on a disk that works: %v", what, w.failed)
			}
			w.crash(true)
			w.recoverAndCheck(what)
			w.checkOn(what)
		}
		hit = hit || n < 100 // an error of an unfinished file needs no repair
	}
	if repairs < 200 {
		t.Errorf("only %d repairs: the workload does too little", repairs)
	}
}

// A commit that returns an error may have taken effect, so the checkpoint that it names must stay.
func TestUncertainCommitKeepsCheckpoint(t *testing.T) {
	d := newDisk()
	s := newStore(t, d)
	must(t, s.Append(hardState(1, 0, 2), entries(1, 2, 1, 10), true))
	info, err := checkpointAt(s, 2, 1)
	must(t, err)
	d.setHook(vfs.Nth(1, vfs.Fault{Err: syscall.EIO, After: true}, func(op vfs.Op) bool { return op.Kind == opCommit }))
	if err := s.CommitCheckpoint(info, 0, ChunkChange{}); !errors.Is(err, ErrDisk) {
		t.Fatalf("CommitCheckpoint returns %v, want ErrDisk", err)
	}
	must(t, s.Discard(info, nil))
	d.crash(nil)
	reopened(t, d)
}

func checkPoisoned(t *testing.T, what string, s *Store, first error) {
	t.Helper()
	calls := map[string]func() error{
		"Append":           func() error { return s.Append(nil, nil, true) },
		"Quiet":            s.Flush,
		"NextBoot":         func() error { _, err := s.NextBoot(); return err },
		"SavePeers":        func() error { return s.SavePeers(nil) },
		"CommitChunks":     func() error { return s.CommitChunks(ChunkChange{}) },
		"WriteCheckpoint":  func() error { _, err := checkpointAt(s, 1, 1); return err },
		"CommitCheckpoint": func() error { return s.CommitCheckpoint(&Info{}, 0, ChunkChange{}) },
		"Receive":          func() error { _, err := s.Receive(&Info{ClusterID: testCluster}); return err },
		"InstallSnapshot": func() error {
			return s.InstallSnapshot(&Info{Position: Position{1 << 40, 1}}, nil)
		},
		"Reserve": func() error { return s.Reserve(1) },
	}
	for name, call := range calls {
		if err := call(); !errors.Is(err, ErrDisk) {
			t.Errorf("%s: %s after the fatal error returns %v", what, name, err)
		}
	}
	if err := s.Flush(); err.Error() != first.Error() {
		t.Errorf("%s: the first error was %q, a later call says %q", what, first, err)
	}
}

// TestFailedSyncIsWrittenAnew simulates a failed sync, after which the data is only in the kernel's cache. The next
// start finds it there and must write it again, so that it survives a later power failure.
func TestFailedSyncIsWrittenAnew(t *testing.T) {
	for seed := range 200 {
		d := newDisk()
		s := newStore(t, d)
		must(t, s.Append(hardState(1, 0, 0), entries(1, 1, 1, 10), true))
		d.setHook(vfs.Nth(1, vfs.Fault{Err: syscall.EIO}, func(op vfs.Op) bool { return op.Kind == vfs.OpSync }))
		if err := s.Append(nil, entries(2, 9, 1, 60), true); !errors.Is(err, ErrDisk) {
			t.Fatal(err)
		}
		d.crash(nil)
		_, r := reopened(t, d)
		found := len(r.Entries)
		d.crash(seeded(seed))
		_, r = reopened(t, d)
		if len(r.Entries) < found {
			t.Fatalf("seed %d: %d entries were served, and %d of them survived", seed, found, len(r.Entries))
		}
	}
}

// TestNameIsSyncedLater ends the process after it has created a log file but before the name is durable. The next start
// uses the file, and what it acknowledges must survive a later power failure.
func TestNameIsSyncedLater(t *testing.T) {
	for seed := range 50 {
		d := newDisk()
		d.segment = 1024
		s := newStore(t, d)
		d.setHook(vfs.Nth(1, vfs.Fault{Err: syscall.EIO}, func(op vfs.Op) bool { return op.Kind == vfs.OpSyncDir }))
		var err error
		index := uint64(0)
		for err == nil {
			index++
			err = s.Append(hardState(1, 0, 0), entries(index, index, 1, 100), true)
		}
		if !errors.Is(err, ErrDisk) {
			t.Fatal(err)
		}
		d.crash(nil)
		s, r := reopened(t, d)
		next := r.Base.Index + uint64(len(r.Entries)) + 1
		must(t, s.Append(nil, entries(next, next, 1, 100), true))
		must(t, s.Flush())
		d.crash(seeded(seed))
		_, r = reopened(t, d)
		if r.Base.Index+uint64(len(r.Entries)) != next {
			t.Fatalf("seed %d: entry %d was acknowledged, and the log ends with %d", seed, next, r.Base.Index+uint64(len(r.Entries)))
		}
	}
}
