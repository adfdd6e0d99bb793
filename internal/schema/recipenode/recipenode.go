// Package recipenode has what recipes and members must agree on about jobs, double barriers,
// latches, shards and configurations. Decisions of the state machine depend on it, so a change
// needs a new state version. The packages in internal/recipe describe the layouts.
package recipenode

// The directory of all jobs, and the names of a job's nodes.
const (
	OnceDir = "/once"
	Run     = "run"
	Period  = "period"
	Last    = "last"
)

// The directory of all double barriers, and the names of a barrier's nodes.
const (
	DoublesDir = "/double-barriers"
	Members    = "members"
	Present    = "present"
	Ready      = "ready"
)

// The directory of all sets of shards, and how the data of a set's node begins.
const (
	ShardsDir  = "/shards"
	ShardsMark = `{"recipe":"shards",`
)

// MaxLatchCount is the highest number for a latch.
const MaxLatchCount = 100_000
