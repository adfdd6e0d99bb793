package gcpace

import (
	"context"
	"runtime"
	"time"

	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/limits/budget"
)

// Measurement is the memory of the process after a collection.
type Measurement struct {
	Used     int64 // without garbage
	Pressure budget.Pressure
}

// Watch calls report after each collection, until ctx ends.
//
// That is often enough without a timer. The closer the process is to its ceiling, the less it can allocate until the next collection.
func Watch(ctx context.Context, b budget.Budget, report func(Measurement)) {
	collected := make(chan struct{}, 1)
	defer notify(collected)()
	watch(ctx, &gauge{budget: b, read: readUsage}, collected, report)
}

func watch(ctx context.Context, g *gauge, collected <-chan struct{}, report func(Measurement)) {
	// A member that refuses work allocates little. It would learn only minutes later that its memory is free again.
	var recheck <-chan time.Time
	pause := minPeriod
	for {
		select {
		case <-ctx.Done():
			return
		case <-recheck:
			began := time.Now()
			runtime.GC()
			pause = max(minPeriod, recheckPause*time.Since(began))
			recheck = time.After(pause)
		case <-collected:
			m := g.measure()
			report(m)
			recheck = nil
			if m.Pressure != budget.Roomy {
				recheck = time.After(pause)
			}
		}
	}
}

// recheckPause is the time between two forced collections, as a multiple of their duration.
const recheckPause = 10

// usage is what the runtime reports after a collection.
type usage struct {
	used   int64 // live objects, stacks, the runtime's own structures, and unusually large buffers of sockets
	pinned int64 // also the gaps between live objects, which only objects of the same size can fill
	limit  int64 // of the collector
}

func readUsage() usage {
	used := sum("/gc/heap/live:bytes", "/memory/classes/heap/stacks:bytes", "/memory/classes/metadata/mspan/inuse:bytes",
		"/memory/classes/metadata/other:bytes", "/memory/classes/other:bytes")
	used += uint64(memory.ExcessSockets())
	gaps := sum("/memory/classes/heap/unused:bytes")
	return usage{int64(used), int64(used + gaps), int64(sum("/gc/gomemlimit:bytes"))}
}

// gauge turns the usage after each collection into a pressure.
type gauge struct {
	budget budget.Budget
	read   func() usage
	full   bool // at the last collection
}

func (g *gauge) measure() Measurement {
	u := g.read()
	m := Measurement{u.used, g.budget.PressureAt(u.used)}
	// Go doesn't move objects. If few remain in each page, the collector can't keep its limit although little is live. Gaps
	// count only then, because a member that replaces small nodes has many, and fills them again.
	switch {
	case u.pinned-u.limit > u.limit/16:
		m = Measurement{u.pinned, budget.Full}
	case u.pinned > u.limit && m.Pressure == budget.Roomy:
		m = Measurement{u.pinned, budget.Tight}
	}
	// One measurement may include a burst, or what Tight will free. Writes are refused only if the next one confirms it.
	wasFull := g.full
	g.full = m.Pressure == budget.Full
	if g.full && !wasFull {
		m.Pressure = budget.Tight
	}
	return m
}
