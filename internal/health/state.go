package health

import "github.com/coord-kv/coord/op"

// State describes the replicated state, which is the same on all members.
type State struct {
	Version     uint32   `json:"version,omitempty" doc:"its version"`
	Upgrade     *Upgrade `json:"upgrade,omitempty" doc:"the next version, if there is one"`
	MemoryUsed  int64    `json:"memory_used,omitempty" doc:"bytes, estimated"`
	MemoryLimit int64    `json:"memory_limit,omitempty" doc:"bytes from which on writes are refused; 0 if there is no limit"`
	OverQuota   int      `json:"over_quota,omitempty" doc:"number of subtrees above a soft quota"`

	Standby *op.Standby `json:"standby,omitempty" doc:"absent unless the cluster is a standby of ZooKeeper that hasn't opened"`
}

// Upgrade says when the state gets its next version.
type Upgrade struct {
	Level    uint32   `json:"level" doc:"the next version"`
	In       string   `json:"in" doc:"time until the state gets it automatically"`
	WaitsFor []string `json:"waits_for" doc:"members that are down or run an older release"`
}

// merge adds what another member knows. The leader decides when the version rises.
func (s *State) merge(o *State, byLeader bool) {
	s.Version = max(s.Version, o.Version)
	if o.Upgrade != nil && (s.Upgrade == nil || byLeader) {
		s.Upgrade = o.Upgrade
	}
	s.MemoryUsed, s.OverQuota = max(s.MemoryUsed, o.MemoryUsed), max(s.OverQuota, o.OverQuota)
	if o.Standby != nil && (s.Standby == nil || o.Standby.AsOf > s.Standby.AsOf) {
		s.Standby = o.Standby
	}
	if o.MemoryLimit != 0 && (s.MemoryLimit == 0 || o.MemoryLimit < s.MemoryLimit) {
		s.MemoryLimit = o.MemoryLimit
	}
}
