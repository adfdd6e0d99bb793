package config

import (
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/limits/budget"
)

// Budget returns the limits that apply with this much memory.
func (c *Config) Budget(memory int64) budget.Budget {
	return budget.For(memory, budget.Options{
		Data: c.MaxData, History: int64(c.History.MemoryBytes), Bodies: c.Limits.BodyBytes, Answers: c.Limits.AnswerBytes,
	})
}

// BeyondBudget returns the options for clients that were set, and so apply instead of the budget.
// The default value counts too: an operator who writes it down plans for that many.
func (c *Config) BeyondBudget() (options []string) {
	for _, option := range []string{"max-connections", "max-watches", "max-subscriptions"} {
		if c.origins[option] != "" {
			options = append(options, option)
		}
	}
	return options
}

// warnOfMemory names the limits that the process can't reach.
func (c *Config) warnOfMemory(warn func(format string, args ...any), memory int64) {
	b := c.Budget(memory)
	have := phrase.Mebibytes(memory)
	for _, limit := range []struct {
		option      string
		value, most int64
	}{
		{"max-data", c.MaxData, budget.Of(memory).MostData()},
		{"history-memory", b.History / 2, memory / 2}, // twice while it is written
		{"segment-size", c.SegmentBytes, memory},      // a start reads whole files
	} {
		if limit.value > limit.most {
			warn("%s is %s, but the member's %s of memory hold at most %s: lower it or add memory, or the member may be killed",
				limit.option, units.FormatSize(limit.value), have, phrase.Mebibytes(limit.most))
		}
	}
	for _, limit := range []struct {
		option                string
		value, usual, applies int64
	}{
		{"max-body-memory", c.Limits.BodyBytes, budget.DefaultBodies, b.Bodies / 2},
		{"max-answer-memory", c.Limits.AnswerBytes, budget.DefaultAnswers, b.Answers / 2},
	} {
		if limit.value > limit.applies && limit.value != limit.usual {
			warn("%s is %s, but only %s apply, a 32nd of the member's %s of memory: lower it or add memory",
				limit.option, units.FormatSize(limit.value), phrase.Mebibytes(limit.applies), have)
		}
	}
	if most := frontend.WatchesOf(memory); c.Limits.Subscriptions > most {
		warn("max-subscriptions is %d, but the member's %s of memory hold at most %d for each client: lower it or add memory", c.Limits.Subscriptions, have, most)
	}
}
