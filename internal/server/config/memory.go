package config

import (
	"slices"

	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/front/frontend"
	"github.com/coord-kv/coord/internal/protocol/budget"
	"github.com/coord-kv/coord/watch"
)

// BeyondBudget returns the options for clients that were set, and so apply instead of the budget.
func (c *Config) BeyondBudget() []string {
	return slices.DeleteFunc([]string{"max-connections", "max-watches", "max-subscriptions"}, func(option string) bool {
		return c.origins[option] == ""
	})
}

// HistoryLimits returns History, with a default of history-memory that fits the budget.
func (c *Config) HistoryLimits() watch.Limits {
	l := c.History
	if c.origins["history-memory"] == "" {
		l.MemoryBytes = min(l.MemoryBytes, int(budget.Of(memory.Available()).History/2))
	}
	return l
}

// warnOfMemory names the limits that the process can't reach. The limits for bodies and responses adapt to the memory by themselves.
func (c *Config) warnOfMemory(warn func(format string, args ...any), memory int64) {
	have := phrase.Mebibytes(memory)
	for _, limit := range []struct {
		option      string
		value, most int64
	}{
		{"max-data", c.MaxData, budget.Of(memory).MostData()},
		{"history-memory", int64(c.History.MemoryBytes), memory / 2}, // twice while it is written
		{"segment-size", c.SegmentBytes, memory},                     // a start reads whole files
	} {
		if limit.value > limit.most {
			warn("%s is %s, but the member's %s of memory hold at most %s: lower it or add memory, or the member may be killed",
				limit.option, showSize(limit.value), have, phrase.Mebibytes(limit.most))
		}
	}
	// With the default, the watches of all clients fill up to a quarter of the memory.
	if most := 4 * frontend.WatchesOf(memory); c.Limits.Subscriptions > most {
		warn("max-subscriptions is %d, but the member's %s of memory hold at most %d for each client: lower it or add memory", c.Limits.Subscriptions, have, most)
	}
}
