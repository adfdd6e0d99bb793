package shard

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/op"
)

// Worker is a session that takes shards.
type Worker struct {
	ID     string
	Value  string
	Joined op.Zxid
}

// State is what the nodes of a set say. A change of a node costs the same however many shards
// there are. Only one goroutine at a time may use a State.
type State struct {
	dir       string
	count     int
	workers   map[string]Worker
	elections map[int]*election // at most MaxCount
}

// election has the nodes of one shard.
type election struct {
	last       lock.Leader // has won the latest term, which may be over
	candidates []string    // names of their nodes, with that of the leader
}

// NewState returns the state of the set without any nodes.
func (s *Set) NewState() *State {
	return &State{dir: s.dir, workers: map[string]Worker{}, elections: map[int]*election{}}
}

// Change says what a node belongs to.
type Change struct {
	Workers bool // the workers or the count
	Shard   int  // -1 for none
}

// Apply records the new state of a node in the set's subtree. n is nil if the node is deleted.
func (s *State) Apply(path string, n *op.Node) Change {
	if path == s.dir {
		s.count = 0
		if n != nil {
			s.count = countIn(n.Data)
		}
		return Change{Workers: true, Shard: -1}
	}

	kind, rest, _ := strings.Cut(path[len(s.dir)+1:], "/")
	name, child, below := strings.Cut(rest, "/")
	if kind == workersDir && name != "" && !below {
		delete(s.workers, name)
		if n != nil {
			s.workers[name] = Worker{name, string(n.Data), n.Stat.Mzxid}
		}
		return Change{Workers: true, Shard: -1}
	}

	shard, err := strconv.Atoi(name)
	if kind != ownersDir || err != nil || shard < 0 || shard >= MaxCount || strconv.Itoa(shard) != name {
		return Change{Shard: -1}
	}
	if s.elections[shard] == nil {
		s.elections[shard] = &election{}
	}
	s.elections[shard].apply(child, n)
	return Change{Shard: shard}
}

// apply records the election's child with this name, or its directory if the name is empty.
func (e *election) apply(name string, n *op.Node) {
	switch {
	case name == "" && n == nil:
		e.last = lock.Leader{}
	case name == "":
		e.last = lock.LastLeaderIn(n.Data, &n.Stat)
	case locknode.Family(name) != "":
		e.candidates = slices.DeleteFunc(e.candidates, func(c string) bool { return c == name })
		if n != nil {
			e.candidates = append(e.candidates, name)
		}
	}
}

// Count returns the number of shards, or 0 if the set doesn't exist.
func (s *State) Count() int { return s.count }

// Workers returns the workers, sorted by id. An owner that is leaving isn't among them.
func (s *State) Workers() []Worker {
	return slices.SortedFunc(maps.Values(s.workers), func(a, b Worker) int { return strings.Compare(a.ID, b.ID) })
}

// Has reports whether w is still a worker.
func (s *State) Has(w Worker) bool { return s.workers[w.ID] == w }

// Owner returns the leader of a shard's election, without Zxid. It is zero if there is none.
func (s *State) Owner(shard int) lock.Leader {
	e := s.elections[shard]
	if e == nil || shard >= s.count || !slices.Contains(e.candidates, e.last.Node()) {
		return lock.Leader{}
	}
	return e.last
}

// HasOwners reports whether any shard has an owner.
func (s *State) HasOwners() bool {
	for shard := range s.elections {
		if s.Owner(shard).Token != 0 {
			return true
		}
	}
	return false
}

// HasSuccessor reports whether a candidate waits for the owner of a shard to stop.
func (s *State) HasSuccessor(shard int) bool {
	return s.Owner(shard).Token != 0 && len(s.elections[shard].candidates) > 1
}
