package storage

import (
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
)

// The commit index after a start covers all configuration changes but the last.
func TestCommitCoversEarlierChanges(t *testing.T) {
	for want, changes := range map[uint64][]int{2: {5}, 4: {4, 7}, 6: {3, 6, 8}} {
		d, log := newDisk(), entries(1, 9, 1, 10)
		s := newStore(t, d)
		for _, index := range changes {
			log[index-1].Type = pb.EntryConfChangeV2.Enum()
		}
		must(t, s.Append(hardState(1, 0, 2), log, true))
		must(t, s.Close())
		s, r := reopened(t, d)
		if got := r.HardState.GetCommit(); got != want {
			t.Errorf("with changes at %v, the commit index is %d, want %d", changes, got, want)
		}
		must(t, s.Close())
	}
}

// Equal directories get different boot numbers, which are durable.
func TestRandomBoot(t *testing.T) {
	seen := map[uint64]bool{}
	for range 8 {
		d := newDisk()
		s := newStore(t, d)
		s.opt.RandomBoot = true
		n, err := s.NextBoot()
		must(t, err)
		must(t, s.Close())
		s, r := reopened(t, d)
		seen[n] = true
		if n == 0 || r.Boot != n {
			t.Errorf("boot %d is stored as %d", n, r.Boot)
		}
		must(t, s.Close())
	}
	if len(seen) == 1 {
		t.Error("all directories have the same boot number")
	}
}
