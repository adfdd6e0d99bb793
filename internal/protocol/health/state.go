package health

import (
	"fmt"

	"github.com/coord-kv/coord/internal/base/phrase"
)

// State describes the replicated state, which is the same on all members.
type State struct {
	Version     uint32   `json:"version,omitempty" doc:"its version"`
	Upgrade     *Upgrade `json:"upgrade,omitempty" doc:"the next version, if there is one"`
	MemoryUsed  int64    `json:"memory_used,omitempty" doc:"bytes, estimated"`
	MemoryLimit int64    `json:"memory_limit,omitempty" doc:"bytes from which on writes are refused; 0 if there is no limit"`
	OverQuota   int      `json:"over_quota,omitempty" doc:"number of subtrees above a soft quota"`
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
	if o.MemoryLimit != 0 && (s.MemoryLimit == 0 || o.MemoryLimit < s.MemoryLimit) {
		s.MemoryLimit = o.MemoryLimit
	}
}

// warnings returns what will go wrong if nobody acts.
func (s *State) warnings() (all []string) {
	if s.MemoryUsed < s.MemoryLimit && s.MemoryUsed >= s.MemoryLimit/5*4 {
		all = append(all, fmt.Sprintf("the data takes %d%% of the memory that there is for it (--max-data); beyond that, writes are refused",
			s.MemoryUsed*100/s.MemoryLimit))
	}
	if s.OverQuota > 0 {
		all = append(all, fmt.Sprintf("%s above a soft quota: see coord quotas ls", phrase.Plural(s.OverQuota, "subtree")))
	}
	return all
}
