package member

import "sync"

// maxQuestions limits the open questions of one kind, and the responses about horizons that are in progress. Both use the stream of
// the heartbeats, and must not delay them.
const maxQuestions = 8

// questions matches the responses of other members with the questions of this one.
type questions[T any] struct {
	mu   sync.Mutex
	last uint64 // number of the latest question
	open map[uint64]chan T
}

// begin opens a question. The channel is nil if too many are open. The numbers depend on the boot number, so that a late response
// from before a restart matches none.
func (q *questions[T]) begin(boot uint64) (uint64, chan T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.open == nil {
		q.open, q.last = map[uint64]chan T{}, boot<<32
	}
	q.last++
	if len(q.open) < maxQuestions {
		q.open[q.last] = make(chan T, maxPeers)
	}
	return q.last, q.open[q.last]
}

func (q *questions[T]) end(question uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.open, question)
}

// deliver passes a response to the caller of begin. It never blocks.
func (q *questions[T]) deliver(question uint64, response T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	select {
	case q.open[question] <- response: // nil for a question that has ended
	default:
	}
}
