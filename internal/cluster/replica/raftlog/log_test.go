package raftlog

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// raft.MemoryStorage is the model, and also stands for the disk.
func TestAgainstMemoryStorage(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	l := New(nil, nil)
	model := raft.NewMemoryStorage()
	reads := 0
	l.Read = func(lo, hi uint64) ([]*raftpb.Entry, error) { reads++; return model.Entries(lo, hi, math.MaxUint64) }
	between := func(lo, hi uint64) uint64 { return lo + r.Uint64N(hi-lo+1) }
	var applied, last uint64
	var held, copied []*raftpb.Entry
	for term := range uint64(20_000) {
		switch n := r.IntN(100); {
		case n < 70:
			last = between(applied, last)
			entries := make([]*raftpb.Entry, 1+r.IntN(5))
			for i := range entries {
				last++
				entries[i] = &raftpb.Entry{Index: new(last), Term: new(term), Data: make([]byte, r.IntN(200))}
			}
			model.Append(entries)
			if err := l.Append(entries); err != nil {
				t.Fatal(err)
			}
		case n < 95:
			applied = between(applied, last)
			l.Evict(applied, 1000)
			if l.firstCached() > applied+1 || (l.firstCached() <= applied && len(l.cached)*overhead > 1000) {
				t.Fatalf("entries %d to %d are in memory, with %d applied", l.firstCached(), last, applied)
			}
		case n < 99:
			_, want := model.CreateSnapshot(applied, nil, nil)
			if got := l.CreateSnapshot(applied, nil); got != want {
				t.Fatalf("CreateSnapshot(%d) = %v, want %v", applied, got, want)
			}
			i := between(l.base, applied)
			model.Compact(i)
			l.Compact(i)
		default:
			applied = between(applied+1, last+3)
			last = applied
			model.ApplySnapshot(SnapshotAt(last, term, nil))
			l.ApplySnapshot(SnapshotAt(last, term, nil))
		}
		if !slices.Equal(held, copied) {
			t.Fatal("entries have changed after they were returned")
		}
		i := between(max(l.base, 1)-1, last+1)
		want, wantErr := model.Term(i)
		if got, err := l.Term(i); got != want || err != wantErr {
			t.Fatalf("Term(%d) = %d, %v; want %d, %v", i, got, err, want, wantErr)
		}
		if i > last {
			continue
		}
		hi, limit := between(i+1, last+1), []uint64{0, math.MaxUint64}[r.IntN(2)]
		entries, wantErr := model.Entries(i, hi, limit)
		var err error
		if held, err = l.Entries(i, hi, limit); !slices.Equal(held, entries) || err != wantErr {
			t.Fatalf("Entries(%d, %d, %d) = %v, %v; want %v, %v", i, hi, limit, held, err, entries, wantErr)
		}
		copied = slices.Clone(held)
	}
	if reads == 0 {
		t.Error("no entry was read from the disk")
	}
}
