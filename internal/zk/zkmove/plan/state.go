package plan

import (
	"cmp"
	"iter"
	"math/bits"

	"github.com/coord-kv/coord/internal/zk/zkmove"
)

// Side says which service has the data.
type Side uint8

const (
	ZooKeeper Side = iota
	Coord
	// Standby stands for ZooKeeper until coord's cluster has opened.
	Standby
)

func (s Side) String() string { return [...]string{"ZooKeeper", "coord", "standby"}[s] }

// Plan says how far the move has come.
type Plan struct {
	Ballot int  `json:"turn"` // under which it was written; 0 if no run has written one
	Seq    int  `json:"seq"`  // orders the plans of one ballot
	Side   Side `json:"side"`
	// Export is the zxid of the last export. ZooKeeper's files with a lower one are from before coord had the data.
	Export int64 `json:"export"`
	// Origin identifies the import from which coord has its data. It is 0 if that is unknown.
	Origin int64 `json:"origin"`
	// Members are the names in coord's option cluster.
	Members string `json:"members"`
}

func (p Plan) newer(than Plan) bool {
	return cmp.Or(cmp.Compare(p.Ballot, than.Ballot), cmp.Compare(p.Seq, than.Seq)) > 0
}

// Record is what a server stores. For a server without one, its files give Export and Moved.
type Record struct {
	Ballot int  `json:"turn"` // the highest one that a run has prepared
	Plan   Plan `json:"plan"`
	// Export is the zxid that an export of the saved backup has, or 0. The backup is for the servers that have missed the way back.
	Export int64 `json:"export"`
	// Moved says that coord's data directory belongs to a move. Other data isn't the script's to move away.
	Moved bool `json:"moved"`
}

// Service describes ZooKeeper or coord on one server.
type Service struct {
	Runs    bool
	Serves  bool // ZooKeeper's clients, as part of a quorum
	Fenced  bool
	HasData bool
	// Files is nil unless the service is frozen, the plan may take the data from it, and its files can be read.
	Files *zkmove.Extent `json:",omitempty"`
}

// Frozen reports whether the service's files can't change before a run removes the fence.
func (s *Service) Frozen() bool { return s.Fenced && !s.Runs }

// Use says what ZooKeeper's files show of its work since they were exported.
type Use uint8

const (
	Unused  Use = iota // the server has had no leader
	Elected            // it may have had one
	Written            // it has logged a write, so a majority has had a leader
)

// Opening is what a member shows of a standby.
type Opening uint8

const (
	Unknown Opening = iota // also if its log ends with an opening that may not be committed
	Waits
	Ended
	Opened // or the cluster never was a standby
)

// Report describes a server. The zero value stands for a server that gives none: nothing is known of it.
type Report struct {
	Name   string
	Known  bool
	Failed bool // the step before the report
	Record Record

	ZooKeeper Service
	Follower  bool  // ZooKeeper's role
	Leader    bool  // the same; with leaderServes=no, it doesn't serve
	Zxid      int64 // the highest one in the names of ZooKeeper's files
	Use       Use
	Voters    int // in zoo.cfg

	Coord    Service
	Occupied bool  // the data directory has files, if only those of a member that waits to join
	Origin   int64 // of the data, as in Plan
	Marked   bool  // the data directory has the mark of a standby
	Ready    bool  // the member is part of a majority
	Opening  Opening
	Member   string // its option name
	Members  string // the names in its option cluster, sorted and with commas between them
}

// predates reports whether coord's data is of an earlier move, as on a volume that was missing during a later one.
func (r *Report) predates(p Plan) bool {
	return r.Coord.HasData && r.Origin != 0 && p.Origin != 0 && r.Origin != p.Origin
}

// Set is a set of servers, by their positions among the reports.
type Set uint16

// MaxServers is the capacity of a Set.
const MaxServers = 16

func only(i int) Set { return 1 << i }

// Has reports whether a server is in the set.
func (s Set) Has(i int) bool { return s&only(i) != 0 }

func (s Set) count() int { return bits.OnesCount16(uint16(s)) }

// first returns the set without all but its first server.
func (s Set) first() Set { return s & -s }

func (s Set) index() int { return bits.TrailingZeros16(uint16(s)) }

func (s Set) all() iter.Seq[int] {
	return func(yield func(int) bool) {
		for s != 0 && yield(s.index()) {
			s &= s - 1
		}
	}
}
