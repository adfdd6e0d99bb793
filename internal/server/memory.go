package server

import (
	"context"
	"runtime/debug"
	"time"

	"golang.org/x/time/rate"

	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/limits/budget"
	"github.com/coord-kv/coord/internal/limits/gcpace"
)

// budget returns the limits that apply to this process.
func (s *server) budget() budget.Budget { return s.Options.Budget(memory.Available()) }

// unusedMappings is a generous estimate of the memory that a member has mapped, but doesn't use.
const unusedMappings = 256 << 20

// limitMemory logs the budget, and gives the collector its limit and the brake until undo is called. It must come before a member
// loads its data.
func (s *server) limitMemory() (undo func()) {
	limit := memory.Lowest()
	if limit.Err != nil && limit.Source != "GOMEMLIMIT" {
		s.Log.Warn("couldn't read the memory limit of the container; if there is one, set GOMEMLIMIT to 80 % of it", "error", limit.Err)
	}
	if limit.Bytes == budget.Unknown {
		return func() {}
	}
	if !s.Development {
		attrs := []any{"memory", phrase.Mebibytes(limit.Bytes), "from", limit.Source}
		s.Log.Info("memory budget", append(attrs, s.budget().Attrs()...)...)
	}
	if mapped := memory.MappingLimit(); mapped-unusedMappings < limit.Bytes {
		s.Log.Warn("the member may exceed ulimit -d (LimitDATA) and crash; limit its memory with MemoryMax or GOMEMLIMIT instead",
			"ulimit", phrase.Mebibytes(mapped), "memory", phrase.Mebibytes(limit.Bytes), "from", limit.Source)
	}
	if chosen := debug.SetMemoryLimit(-1); chosen != budget.Unknown && chosen > limit.Bytes {
		s.Log.Warn("GOMEMLIMIT is above the member's memory, and doesn't apply; remove it", "GOMEMLIMIT", phrase.Mebibytes(chosen),
			"memory", phrase.Mebibytes(limit.Bytes), "from", limit.Source)
	}
	// From the enforced limit: a lower GOMEMLIMIT is a limit for the collector already.
	undoCeiling := memory.SetCeiling(budget.Of(memory.Enforced().Bytes).CollectorLimit())
	rarely := rate.Sometimes{Interval: time.Minute}
	undoBrake := memory.SetBrake(func(waited time.Duration, resident int64) {
		rarely.Do(func() {
			s.Log.Warn("requests have waited for the garbage collector, because memory is short; add memory or CPU, or write less",
				"waited", waited.Round(time.Millisecond), "resident", phrase.Mebibytes(resident), "memory", phrase.Mebibytes(limit.Bytes))
		})
	})
	return func() {
		undoBrake()
		undoCeiling()
	}
}

// stateOf describes the members to the collector's pacer. A member is stale during its start, and while it receives a snapshot.
func stateOf(all []*running) gcpace.State {
	return func() (size int64, loading bool) {
		for _, r := range all {
			stale, _ := r.member.Stale()
			size += r.member.StateMemory()
			loading = loading || stale != nil
		}
		return size, loading
	}
}

// watchMemory tells the members and their front ends how much memory is left, until ctx ends.
func watchMemory(ctx context.Context, all []*running) {
	gcpace.Watch(ctx, budget.Of(memory.Available()), func(m gcpace.Measurement) {
		for _, r := range all {
			r.frontend.SetPressure(m.Pressure)
			r.member.SetMemoryUse(m.Used, r.frontend.ClientBytes(), m.Pressure)
		}
	})
}
