package config

import (
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/front/frontend"
)

// LoadableData returns the size of the largest state that a member can replace by a snapshot in this amount of memory; see MaxDataOf.
func LoadableData(memory int64) int64 { return memory / 3 }

// warnOfMemory names the limits that the process can't reach, because it would be killed first. The limits for bodies and responses
// adapt to the memory by themselves.
func (c *Config) warnOfMemory(warn func(format string, args ...any), memory int64) {
	have := phrase.Mebibytes(memory)
	for _, limit := range []struct {
		option      string
		value, most int64
	}{
		{"max-data", c.MaxData, LoadableData(memory)},
		{"history-memory", int64(c.History.MemoryBytes), memory / 2}, // twice while it is written
		{"segment-size", c.SegmentBytes, memory},                     // a start reads whole files
	} {
		if limit.value > limit.most {
			warn("%s is %s, but the member's %s of memory hold at most %s: lower it or add memory, or the member may be killed",
				limit.option, showSize(limit.value), have, phrase.Mebibytes(limit.most))
		}
	}
	// With the default, the watches of all clients fill a quarter of the memory.
	if most := 4 * frontend.WatchesOf(memory); c.Limits.Subscriptions > most {
		warn("max-subscriptions is %d, but the member's %s of memory hold at most %d for each client: lower it or add memory", c.Limits.Subscriptions, have, most)
	}
}
