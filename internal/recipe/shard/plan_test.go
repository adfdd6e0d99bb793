package shard

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// randomSet returns sorted workers, and owners that may be missing, uneven or no workers any more.
func randomSet(r *rand.Rand) (workers, owners []string) {
	for i := range 8 {
		if r.IntN(2) == 0 || (i == 7 && workers == nil) {
			workers = append(workers, fmt.Sprint("w", i))
		}
	}
	owners = make([]string, 1+r.IntN(30))
	for shard := range owners {
		if i := r.IntN(1 + r.IntN(9)); i > 0 {
			owners[shard] = fmt.Sprint("w", i-1)
		}
	}
	return workers, owners
}

func tally(ids []string) map[string]int {
	n := map[string]int{}
	for _, id := range ids {
		n[id]++
	}
	return n
}

// mostKept tries every choice of the workers that get a larger share.
func mostKept(workers, owners []string) (most int) {
	has := tally(owners)
	for larger := range 1 << len(workers) {
		total, kept := 0, 0
		for i, id := range workers {
			share := len(owners)/len(workers) + larger>>i&1
			total, kept = total+share, kept+min(share, has[id])
		}
		if total == len(owners) {
			most = max(most, kept)
		}
	}
	return most
}

func TestPlanIsEvenWithFewestMoves(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 2000 {
		workers, owners := randomSet(r)
		planned := assign(workers, owners)

		shares := tally(planned)
		var total, kept int
		for _, id := range workers {
			if more := shares[id] - len(owners)/len(workers); more < 0 || more > 1 {
				t.Fatalf("assign(%q, %q) = %q, want even shares", workers, owners, planned)
			}
			total += shares[id]
		}
		for shard, id := range planned {
			if id == owners[shard] {
				kept++
			}
		}
		if want := mostKept(workers, owners); total != len(owners) || kept != want {
			t.Fatalf("assign(%q, %q) = %q: %d of %d shards stay, want %d", workers, owners, planned, kept, total, want)
		}
	}
}

// Workers see different states, so a plan that Follow keeps must be the one that a new worker gets.
func TestFollowKeepsOnlyValidPlans(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 1))
	for range 2000 {
		workers, owners := randomSet(r)
		p := &Plan{assign(workers, owners), slices.Clone(owners)}
		for range 40 {
			shard := r.IntN(len(owners))
			planned := owners[shard] != p.Worker(shard)
			owners[shard] = []string{"", p.Worker(shard)}[r.IntN(2)]
			if r.IntN(20) == 0 {
				owners[shard], planned = workers[r.IntN(len(workers))], false
			}

			valid, fresh := p.Follow(shard, owners[shard]), assign(workers, owners)
			switch {
			case planned && !valid:
				t.Fatalf("Follow(%d, %q) = false for a step of the plan %q", shard, owners[shard], p.planned)
			case valid && !slices.Equal(p.planned, fresh):
				t.Fatalf("Follow(%d, %q) keeps %q, but assign(%q, %q) = %q", shard, owners[shard], p.planned, workers, owners, fresh)
			}
			p.planned = fresh
		}
	}
}
