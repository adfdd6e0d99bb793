package replica

import (
	"slices"
	"time"
)

// batchWait decides whether a leader waits for more requests before it proposes those that it has.
// It does no I/O, and belongs to the goroutine that drives the core.
//
// Clients that send one request after the other fall into two groups: one waits while the other's
// requests are written. Each request then takes two writes. If the waiting group stays until the
// other is back, they share one write, and keep doing so.
//
// A wait is at most as long as a write, which is what a request would lose anyway if the other
// group were just ahead of it. With a longer one, a distant client would set the pace of near ones.
// A lone client never waits.
type batchWait struct {
	writeTime time.Duration // the usual one

	// Numbers of requests.
	proposed int    // since the latest write began
	written  int    // in that write
	active   [3]int // written or waiting, at the ends of the last writes
	expected int    // in the next write; 0 if that doesn't wait

	deadline  time.Time // for the expected requests
	delayed   bool      // a request has waited for them
	skips     int       // waits to leave out, because the last one was in vain
	nextSkips int
}

// maxSkips keeps the waits in vain out of the 99th percentile, if clients never come back in time.
const maxSkips = 512

// endOfWrite is an input. It separates the requests that arrived during a write from the next ones
// of the clients that the write has answered.
type endOfWrite struct{}

func (b *batchWait) beginWrite() { b.written, b.proposed = b.proposed, 0 }

// timeWrite takes the duration of a write. One pause of the disk must not allow long waits.
func (b *batchWait) timeWrite(took time.Duration) {
	b.writeTime += (min(took, 2*b.writeTime+time.Millisecond) - b.writeTime) / 4
}

// pays reports whether writes take long enough for a wait. The timers of an idle process have a
// resolution of a millisecond, and few clients are back sooner.
func (b *batchWait) pays() bool { return b.writeTime >= time.Millisecond }

// endWrite takes the number of requests that were waiting when a write ended.
func (b *batchWait) endWrite(waiting int, now time.Time) {
	if b.written == 0 {
		return
	}

	b.active, b.written = [3]int{b.written + waiting, b.active[0], b.active[1]}, 0
	// A client that sends only one request is in at most two of the counts.
	clients := slices.Min(b.active[:])

	switch expected := clients - clients/8; { // some may be late
	case expected <= max(1, waiting) || b.proposed > 0:
	case b.skips > 0:
		b.skips--
	default:
		b.expected, b.deadline = expected, now.Add(b.writeTime)
		b.delayed = false
	}
}

// timeLeft returns for how long the waiting requests should still wait, or 0.
func (b *batchWait) timeLeft(waiting int, now time.Time) time.Duration {
	if b.expected == 0 || waiting == 0 {
		return 0
	}

	switch left := b.deadline.Sub(now); {
	case left > 0 && waiting < b.expected:
		b.delayed = true
		return left
	case left > 0:
		b.nextSkips -= (b.nextSkips + 15) / 16 // so about ten successes make up for a failure
	case b.delayed:
		b.nextSkips = min(2*b.nextSkips+4, maxSkips)
		b.skips = b.nextSkips
	}
	b.expected = 0
	return 0
}
