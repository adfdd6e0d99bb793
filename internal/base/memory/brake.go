package memory

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

// The brake makes the collector's limit a hard one. Go stops slowing down those who allocate once the collector has used half of the
// CPU time, which it soon has near its limit. A process can then allocate any amount during one collection: a member that is full of
// small nodes and gets large values has grown by a third of its limit.
//
// So every loop that can allocate without end passes a gate. While the process is above the gate's mark, the gate is closed until a
// collection has finished. That waits for nothing but the collector, so it can't cause a deadlock.
//
// The gates measure the process instead of counting bytes, so it doesn't matter what has allocated them. Those who pass a gate measure,
// because a goroutine in the background would get no processor when it matters.

// Admit waits while the process has no memory for more work. Call it before each request, and before each piece of a large input or
// output. Don't call it for keep-alives, or with a lock that they need.
func Admit() {
	if b := current.Load(); b != nil {
		b.pass(&b.admit, 0)
	}
}

// Proceed is Admit for work that was admitted, and that must not wait unless the process would be killed. Its mark is higher.
// A caller that will allocate many megabytes before its next call says how many bytes.
func Proceed(bytes int64) {
	if b := current.Load(); b != nil {
		b.pass(&b.proceed, bytes)
	}
}

// current is nil unless SetBrake was called.
var current atomic.Pointer[brake]

// SetBrake makes Admit and Proceed keep the process near the collector's current limit, until undo is called. It calls waited
// after each time that a gate was closed, with the bytes that the process had before.
func SetBrake(waited func(d time.Duration, resident int64)) (undo func()) {
	b := newBrake(debug.SetMemoryLimit(-1), Enforced().Bytes)
	b.waited = waited
	current.Store(b)
	return func() { current.Store(nil) }
}

type brake struct {
	limit, enforced int64
	admit, proceed  gate
	kept            atomic.Int64 // the least that the process has had since a gate was last closed
	began           time.Time
	growth          int64 // more bytes than the processors fill in a nanosecond

	resident func() int64
	collect  func()
	waited   func(time.Duration, int64)
}

type gate struct {
	steps     int64        // of its mark above the limit
	openUntil atomic.Int64 // nanoseconds since brake.began
	mu        sync.Mutex   // is held while the gate is closed, so that callers go on in their order
}

func newBrake(limit, enforced int64) *brake {
	return &brake{
		limit: limit, enforced: enforced, admit: gate{steps: 1}, proceed: gate{steps: 2},
		began: time.Now(), growth: 4 * int64(runtime.GOMAXPROCS(0)),
		// A collection that is running keeps all that was allocated since it began. FreeOSMemory waits for another one.
		resident: resident, collect: debug.FreeOSMemory,
	}
}

func (b *brake) pass(g *gate, bytes int64) {
	if b.isOpen(g, bytes) {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if b.isOpen(g, bytes) {
		return
	}
	at, has := time.Since(b.began), b.resident()
	if has < b.kept.Load() {
		b.kept.Store(has)
	}
	if has+bytes > b.mark(g) {
		b.collect()
		b.waited(time.Since(b.began)-at, has)
		at, has = time.Since(b.began), b.resident()
		b.kept.Store(has)
	}
	// No measurement is needed until the process could have reached the mark. Far below it, most calls only read the clock.
	g.openUntil.Store(int64(at) + (b.mark(g)-has)/b.growth)
}

func (b *brake) isOpen(g *gate, bytes int64) bool {
	return int64(time.Since(b.began))+bytes/b.growth < g.openUntil.Load()
}

// mark returns the bytes above which a gate closes. It is above what the last collection couldn't free. A process that has
// too much live data must go on, however slowly, because only a request can delete that data.
func (b *brake) mark(g *gate) int64 {
	const smallestStep = 1 << 20
	base := max(b.limit, b.kept.Load())
	step := max(min(base/16, (b.enforced-base)/4), smallestStep)
	return base + g.steps*step
}

// resident returns the bytes that Go's runtime has taken from the system and not returned, and ExcessSockets.
func resident() int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64()-samples[1].Value.Uint64()) + ExcessSockets()
}
