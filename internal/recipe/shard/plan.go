package shard

// Plan says which worker should own each shard. The shares differ by at most one, and as few shards
// as possible have to move.
//
// It is a function of one State, and a planned move doesn't change its value. So all workers agree
// on it although each sees other states on the way, and a move costs no new plan.
type Plan struct {
	planned []string // ids of workers, by shard
	owners  []string // the same for the latest state; "" for none
}

// NewPlan returns the plan for a state.
func NewPlan(s *State) *Plan {
	owners := make([]string, s.Count())
	for shard := range owners {
		owners[shard] = s.Owner(shard).ID
	}

	var workers []string
	for _, w := range s.Workers() {
		workers = append(workers, w.ID)
	}
	return &Plan{assign(workers, owners), owners}
}

// Worker returns the id of the worker that should own a shard, or "" if there are no workers.
func (p *Plan) Worker(shard int) string { return p.planned[shard] }

// Follow records the owner of a shard, or "" for none. It returns false unless that is a step of a
// planned move. The plan is then out of date.
func (p *Plan) Follow(shard int, owner string) bool {
	before, planned := p.owners[shard], p.planned[shard]
	p.owners[shard] = owner
	return owner == before || (before != planned && (owner == "" || owner == planned))
}

// assign returns a worker for each shard. workers is sorted.
func assign(workers, owners []string) []string {
	planned := make([]string, len(owners))
	if len(workers) == 0 {
		return planned
	}

	room := shares(workers, owners)
	for shard, id := range owners {
		if room[id] > 0 {
			planned[shard] = id
			room[id]--
		}
	}

	for shard := range planned {
		if planned[shard] != "" {
			continue
		}
		for room[workers[0]] == 0 {
			workers = workers[1:]
		}
		planned[shard] = workers[0]
		room[workers[0]]--
	}
	return planned
}

// shares returns how many shards each worker should have. The larger shares go first to the workers
// that have them already.
func shares(workers, owners []string) map[string]int {
	has := map[string]int{}
	for _, id := range owners {
		has[id]++
	}

	share, larger := len(owners)/len(workers), len(owners)%len(workers)
	all := map[string]int{}
	for _, hasMore := range []bool{true, false} {
		for _, id := range workers {
			if (has[id] > share) != hasMore {
				continue
			}
			all[id] = share
			if larger > 0 {
				all[id]++
				larger--
			}
		}
	}
	return all
}
