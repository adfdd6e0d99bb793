package gcpace

import (
	"context"
	"runtime"
	"time"

	"github.com/coord-kv/coord/internal/protocol/budget"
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
	used     int64 // live objects, stacks, and the runtime's own structures
	resident int64 // also garbage, and the gaps between objects
	ceiling  int64
}

func readUsage() usage {
	resident := sum("/memory/classes/total:bytes") - sum("/memory/classes/heap/released:bytes")
	used := sum("/gc/heap/live:bytes", "/memory/classes/heap/stacks:bytes", "/memory/classes/metadata/mspan/inuse:bytes",
		"/memory/classes/metadata/other:bytes", "/memory/classes/other:bytes")
	return usage{int64(used), int64(resident), int64(sum("/gc/gomemlimit:bytes"))}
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
	// Go doesn't move objects. If few remain in each page, the collector can't keep the ceiling although little is live.
	if u.resident-u.resident/32 > max(u.ceiling, g.budget.Ceiling()) {
		m = Measurement{u.resident, budget.Full}
	}
	// One measurement may include a burst, or what Tight will free. Writes are refused only if the next one confirms it.
	wasFull := g.full
	g.full = m.Pressure == budget.Full
	if g.full && !wasFull {
		m.Pressure = budget.Tight
	}
	return m
}
