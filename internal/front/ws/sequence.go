package ws

import (
	"sync/atomic"

	"github.com/coord-kv/coord/op"
)

// sequence tells whether an earlier write with the same sequence number may have taken effect. The
// refusal of such a repetition has an unknown outcome, which costs a Go client its connection. But
// a refused write doesn't use up its number, so the next write with that number is no repetition.
type sequence struct {
	// Only the reader uses these.
	highest   uint64 // no higher number can have been used up
	submitted uint64 // number of writes

	// After hello, only the sender changes these.
	answered atomic.Uint64 // number of the submitted writes that have a response
	used     atomic.Uint64 // the highest number that was answered with anything but a refusal
}

func (s *sequence) repeats(seq uint64) bool {
	if s.answered.Load() == s.submitted {
		s.highest = s.used.Load()
	}
	return seq <= s.highest
}

func (s *sequence) submit(seq uint64) {
	s.highest = max(s.highest, seq)
	s.submitted++
}

// answer records the result of a submitted write, before the client gets it. err may be nil.
func (s *sequence) answer(seq uint64, err *op.Error) {
	if err == nil || err.Outcome != op.Refused {
		s.used.Store(max(s.used.Load(), seq))
	}
	s.answered.Add(1) // last, because repeats reads it first
}
