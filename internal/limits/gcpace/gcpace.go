// Package gcpace controls how often Go's garbage collector runs in a server with a small heap and changing load. By
// default, a collection starts when the heap has doubled. A server with 5 MB of live data that allocates 100 MB per
// second then has twenty collections per second, and one with 80 MB for idle clients keeps another 80 MB of garbage for
// minutes.
//
// This package sets GOGC from the allocation rate, so that the time between two collections is long compared to their
// duration: at least one second, and more for larger heaps. Between two collections, a server can allocate at least an
// eighth of its live data. It can allocate more than by default only to fill a heap of 32 MiB, or
// one and a half times its live data, up to 64 MiB. The costs: when load starts suddenly, there are
// more collections than by default for a tenth of a second, and a busy server uses up to 24 MiB
// more.
//
// While its state grows, a server can allocate only half as much as by default. Otherwise, loading data would end with up to
// twice the memory that the data needs. The same holds while a member loads or replays its state: a replay makes so much garbage that
// the growth between two collections is too small to show. The live heap is no measure of growth: it also grows during each checkpoint,
// when collections cost the most.
//
// The collector doesn't read values, so a heap of large values is cheap to collect, and gets less room for garbage. Garbage also gets
// at most half of the memory that the live data leaves in the container.
//
// The rate is measured ten times per second while it is high enough to matter, and otherwise after each collection.
//
// [Watch] measures the memory after each collection.
//
// Only internal/server uses it, because Run changes a setting of the whole process.
package gcpace

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/base/wakeup"
)

const (
	minPeriod = time.Second // minimum time between two collections to aim at

	// A rising rate is noticed fast, because many collections of a large heap are expensive. A falling rate is followed
	// slowly.
	interval = minPeriod / 10 // time between two measurements while the rate is high
	decay    = 0.8            // factor for the previous rate at each measurement

	// Minimum and maximum number of bytes allocated between two collections. roomMin is the value for Go's smallest
	// heap.
	roomMin, roomMax = 4 << 20, 64 << 20

	// The heap of a busy server may always grow to smallHeap. Little live data is collected so
	// quickly that all of roomMax would save next to no time, and double the server's memory.
	smallHeap = 32 << 20

	// The collector scans about 1 GiB per second. With 50 ns for each byte between two collections, it uses 2 % of a
	// CPU.
	periodPerByte = 50 * time.Nanosecond

	// A tree of small nodes has fewer live bytes than this for each byte that the collector reads.
	livePerScanned = 10

	// restAfter is the time with a low rate after which unused memory goes back to the system. Go would take minutes.
	restAfter = 4 * time.Second

	// smallest is the minimum heap size in Go's calculation.
	smallest = 4 << 20
)

// State returns the bytes that the members' states take, and whether one of them may be building its state.
type State func() (size int64, loading bool)

// Run controls the collector until ctx ends, and then restores the default. It does nothing if GOGC or GOMEMLIMIT is
// set, because the user has chosen the settings.
func Run(ctx context.Context, state State) {
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	collected := make(chan struct{}, 1)
	defer notify(collected)()
	run(ctx, collected, state)
}

// run controls the collector. It measures after each collection that it receives, and regularly until the rate is low.
func run(ctx context.Context, collected <-chan struct{}, state State) {
	look := time.NewTimer(interval)
	defer look.Stop()
	set := 100
	rate := 0.0
	before := allocated()
	at := time.Now()
	rest := time.NewTimer(restAfter)
	defer rest.Stop()
	released, releasedAt := uint64(0), time.Time{} // allocated bytes and the time when memory was last returned
	scanned := scannable()
	size, growing := state() // as of the last collection
	defer func() { debug.SetGCPercent(100) }()
	for {
		mayLower := true
		select {
		case <-ctx.Done():
			return
		case <-look.C:
			mayLower = kept() < roomMax // after a short pause, the load would meet a long collection that has no time left
		case <-collected:
			scanned = scannable()
			now, loading := state()
			size, growing = now, now > size+size/16 || loading
		case <-rest.C:
			if wait := time.Until(releasedAt.Add(time.Duration(kept()) * periodPerByte / 2)); wait > 0 {
				rest.Reset(wait) // otherwise short bursts would cause many collections
			} else if allocated()-released > roomMin+kept()/16 {
				debug.FreeOSMemory()
				released, releasedAt = allocated(), time.Now()
			}
		}
		total, now := allocated(), time.Now()
		rate = max(float64(total-before)/max(now.Sub(at), time.Millisecond).Seconds(), rate*decay)
		before, at = total, now
		p, least := percent(heap{kept(), scanned, uint64(memory.Available())}, rate, growing)
		if differ(p, set) && (p > set || mayLower) {
			set = p
			debug.SetGCPercent(p)
		}
		if !least {
			look.Reset(interval)
			rest.Reset(restAfter)
		}
	}
}

// notify sends to c after each collection, unless c is full. Call stop to end this.
func notify(c chan<- struct{}) (stop func()) {
	over := new(atomic.Bool)
	var wait func()
	wait = func() {
		runtime.AddCleanup(new(collectible), func(struct{}) {
			if over.Load() {
				return
			}
			wait() // before sending, because the next collection may follow immediately
			wakeup.Signal(c)
		}, struct{}{})
	}
	wait()
	return func() { over.Store(true) }
}

// collectible is an object that the collector frees. It has a pointer because small objects without one may share
// memory with others, and would be freed only with them.
type collectible struct{ _ *byte }

// differ reports whether two settings differ enough for a change, which stops all goroutines for some microseconds.
func differ(a, b int) bool { return 8*max(a-b, b-a) > b }

// heap describes the memory of the process in bytes.
type heap struct {
	kept    uint64 // live
	scanned uint64 // what a collection reads
	limit   uint64 // what the process may use
}

// percent returns the value of GOGC for this number of allocated bytes per second, and whether it is the minimum.
func percent(h heap, rate float64, growing bool) (gogc int, least bool) {
	kept := max(h.kept, smallest)
	cost := min(kept, livePerScanned*h.scanned) // the size of a tree of small nodes that takes as long to collect
	period := max(minPeriod, time.Duration(cost)*periodPerByte)
	room := rate * period.Seconds()
	most := cost
	if growing {
		most /= 2
	}
	usual := max(smallHeap-min(smallHeap, kept), min(kept*3/2, roomMax))
	spare := h.limit - min(h.limit, kept)
	room = min(room, float64(max(most, usual)), float64(spare/2))
	if floor := float64(max(roomMin+kept/16, kept/8)); room <= floor {
		room, least = floor, true
	}
	return int(room * 100 / float64(kept)), least
}

// kept returns the number of live bytes found by the last collection: objects, stacks and global variables. GOGC is a
// percentage of it.
func kept() uint64 {
	return sum("/gc/heap/live:bytes", "/gc/scan/stack:bytes", "/gc/scan/globals:bytes")
}

// scannable returns the bytes that a collection would read. It is right only just after one: later
// it includes garbage, so more room would lead to still more room.
func scannable() uint64 { return sum("/gc/scan/total:bytes") }

// allocated returns the number of bytes allocated since the start.
func allocated() uint64 { return sum("/gc/heap/allocs:bytes") }

func sum(names ...string) (total uint64) {
	samples := make([]metrics.Sample, len(names))
	for i, name := range names {
		samples[i].Name = name
	}
	metrics.Read(samples)
	for _, s := range samples {
		total += s.Value.Uint64()
	}
	return total
}
