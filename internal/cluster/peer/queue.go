package peer

import (
	"slices"
	"sync"

	"github.com/coord-kv/coord/internal/base/wakeup"
)

// queue has the frames of an outgoing stream that Send has accepted. It is closed while there is no connection.
type queue struct {
	limit QueueLimit
	ready chan struct{} // has a token if frames may be waiting

	mu     sync.Mutex
	open   bool
	frames []Frame
	bytes  int // of queued frames and of those being written, because both use memory
	count  int // of the same frames
	pings  int // among them
}

func newQueue(limit QueueLimit) *queue {
	return &queue{limit: limit, ready: make(chan struct{}, 1)}
}

// push adds a frame and returns whether it was accepted. It never blocks.
func (q *queue) push(f Frame) bool {
	size := frameHeader + len(f.Payload)
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.open || q.count >= q.limit.Frames || q.bytes+size > q.limit.Bytes {
		return false
	}
	q.frames = append(q.frames, f)
	q.bytes += size
	q.count++
	if f.Kind == kindPing {
		q.pings++
	}
	if len(q.frames) == 1 {
		wakeup.Signal(q.ready)
	}
	return true
}

func (q *queue) empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.count == 0
}

// take appends the next frames to batch, enough for about one write. They count for the limit until release is called.
func (q *queue) take(batch []Frame) []Frame {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, size := 0, 0
	for n < len(q.frames) && (n == 0 || size < writeSize) {
		size += frameHeader + len(q.frames[n].Payload)
		n++
	}
	batch = append(batch, q.frames[:n]...)
	q.frames = slices.Delete(q.frames, 0, n)
	return batch
}

// release removes written frames from the count, and drops their payloads.
func (q *queue) release(batch []Frame) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, f := range batch {
		q.bytes -= frameHeader + len(f.Payload)
		if f.Kind == kindPing {
			q.pings--
		}
	}
	q.count -= len(batch)
	clear(batch)
}

// start opens the empty queue. stop closes it and returns the number of the caller's frames that were in it.
func (q *queue) start() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.open = true
}

func (q *queue) stop() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	lost := q.count - q.pings
	q.open = false
	q.frames = nil
	q.bytes = 0
	q.count, q.pings = 0, 0
	return lost
}
