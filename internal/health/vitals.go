package health

import (
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/op"
)

// Vitals are the recent measurements of one member.
type Vitals struct {
	Time      op.Time `json:"time" doc:"by the member's clock"`
	ClockJump int64   `json:"clock_jump_ms" doc:"largest jump of that clock in the last hour, negative if backwards"`

	Syncs     int64 `json:"syncs" doc:"number of syncs of the log in the last 5 minutes"`
	SlowSyncs int64 `json:"slow_syncs" doc:"how many of them took 100 ms or more"`
	StillSlow bool  `json:"still_slow,omitempty" doc:"one of these was in about the last 30 seconds"`

	DiskFree     int64 `json:"disk_free" doc:"free bytes as space-mark counts them: with the journal and the reserve, and less the size of the next checkpoint"`
	DiskGrowth   int64 `json:"disk_growth" doc:"bytes per hour by which the free space has been falling steadily"`
	MemoryGrowth int64 `json:"memory_growth" doc:"bytes per hour by which the data has been growing steadily"`

	Started    op.Time `json:"started" doc:"when the member started"`
	BacksUp    bool    `json:"backs_up" doc:"the member writes backups on a schedule"`
	LastBackup op.Time `json:"last_backup,omitzero" doc:"when the last scheduled backup succeeded"`

	Journal op.JournalStatus `json:"journal,omitzero" doc:"how far back the member has the history of all nodes; absent without a journal"`

	Largest      string        `json:"largest,omitempty" doc:"the deepest visible subtree with more than half of the data"`
	HotPaths     []HotPath     `json:"hot_paths,omitempty" doc:"the nodes that were read most in the last one to two minutes"`
	BusyWriters  []BusyWriter  `json:"busy_writers,omitempty" doc:"the clients that wrote most in the last 15 to 30 seconds; unless the caller is an administrator, only the rate of the busiest"`
	BusyLocks    []BusyLock    `json:"busy_locks,omitempty" doc:"the locks with the most waiters"`
	Tokens       []TokenExpiry `json:"tokens,omitempty" doc:"the tokens that have an expiry time"`
	Restricted   bool          `json:"restricted,omitempty" doc:"the caller is no administrator"`
	TokensHidden bool          `json:"tokens_hidden,omitempty" doc:"there are accounts, but only administrators see their tokens"`

	Accounts map[string]limits.AccountUse `json:"accounts,omitempty" doc:"by name, the 10 accounts that are closest to each of their limits; only for administrators"`
	Retries  limits.RetryUse              `json:"retries,omitzero" doc:"the clients that are closest to the limits of the responses that are kept for retries"`

	MixedLocks       []MixedLock `json:"mixed_locks,omitempty" doc:"up to 10 directories in which a ZooKeeper client meets lock nodes of another naming scheme"`
	ImportedSessions int         `json:"imported_sessions,omitempty" doc:"number of sessions that were imported from ZooKeeper"`

	ExposedKeys []ExposedKey `json:"exposed_keys,omitempty" doc:"up to 100 keys of configurations whose rule or ACL doesn't hide their value; only for administrators"`

	Conditions []op.MemberCondition `json:"conditions,omitempty" doc:"as in /v1/cluster, after the member has checked its files again"`

	Recurring []Recurrence   `json:"recurring,omitempty" doc:"the conditions that keep coming back"`
	Restarts  map[string]int `json:"restarts,omitempty" doc:"by the name of each member that keeps restarting: its starts in the last two hours"`
}

// Recurrence is a condition that keeps coming back.
type Recurrence struct {
	Last  op.MemberCondition `json:"last" doc:"the condition as it was the last time"`
	Times int                `json:"times" doc:"how often the member has noticed it in the last two hours"`
}

// ExposedKey is a key of a configuration that has its own rule or ACL, although the versions show its value.
type ExposedKey struct {
	Path string `json:"path"`
	Rule bool   `json:"rule" doc:"the key has a rule; otherwise an ACL"`
}

// HotPath is a node that clients read often.
type HotPath struct {
	Path    string   `json:"path,omitempty" doc:"absent if the caller may not read the node and its ancestors"`
	Rate    int64    `json:"rate" doc:"reads per second, estimated from a sample"`
	Clients []string `json:"clients,omitempty" doc:"some of the readers; only for administrators"`
}

// BusyWriter is a client that writes often.
type BusyWriter struct {
	Client    string   `json:"client,omitempty" doc:"user:ACCOUNT, x509:SUBJECT, sasl:NAME, or an address"`
	Rate      int64    `json:"rate" doc:"writes per second, including those that fail, estimated from a sample"`
	Addresses []string `json:"addresses,omitempty" doc:"some addresses of a client with a name"`
	Error     string   `json:"error,omitempty" doc:"the error code that more than half of its writes got"`
	Limit     int64    `json:"limit,omitempty" doc:"the rate of its account"`
}

// BusyLock is a lock with waiters.
type BusyLock struct {
	Name    string `json:"name,omitempty" doc:"absent if the caller may not read the lock"`
	Waiters int    `json:"waiters"`
}

// MixedLock is a lock or an election whose clients don't exclude each other.
type MixedLock struct {
	Path    string   `json:"path,omitempty" doc:"absent if the caller may not read the directory"`
	Schemes []string `json:"schemes" doc:"in the order of their first nodes"`
}

// TokenExpiry says when a token of an account expires.
type TokenExpiry struct {
	Account   string  `json:"account"`
	Name      string  `json:"name"`
	Expires   op.Time `json:"expires"`
	Added     op.Time `json:"added,omitzero" doc:"when the token was issued; absent if that isn't recorded"`
	Successor bool    `json:"successor" doc:"the account has a token that is valid for longer"`
}
