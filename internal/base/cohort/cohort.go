// Package cohort makes goroutines take the same step one after the other (Larus and Parkes: Using Cohort Scheduling to Enhance
// Server Performance, USENIX 2002).
//
// A goroutine that receives a request, answers it and sends the answer runs through more code than the processor's caches hold.
// The next one then finds nothing in them. It is faster if all receive, then all answer, and then all send.
package cohort

import (
	"runtime"
	"sync/atomic"
)

const (
	minOthers  = 2  // goroutines that must arrive during a wait to make it useful
	patience   = 8  // useless waits after which goroutines stop waiting
	probeEvery = 32 // from then on, one arrival in this many still yields, to find out whether the load has risen
)

// Stage is a step that many goroutines take. The zero value is ready for use.
type Stage struct {
	arrivals atomic.Uint64
	until    atomic.Uint64 // the last arrival that is to wait
}

// Enter lets the other runnable goroutines catch up. It never waits for one that is blocked. Yielding can wake an idle thread,
// so Enter rarely does it while the load is low.
func (s *Stage) Enter() { s.enter(runtime.Gosched) }

func (s *Stage) enter(yield func()) {
	n := s.arrivals.Add(1)
	if n > s.until.Load() && n%probeEvery != 0 {
		return
	}
	yield()
	if now := s.arrivals.Load(); now-n >= minOthers {
		s.until.Store(now + 2*(now-n) + patience)
	}
}
