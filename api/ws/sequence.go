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
	refused   uint64 // the lowest number that a rate has refused, until it is submitted
	refusal   error  // of that number; nil if there is none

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
	if seq <= s.refused {
		s.refusal = nil
	}
}

func (s *sequence) refuse(seq uint64, err error) {
	if seq > s.highest && s.refusalBefore(seq) == nil {
		s.refused, s.refusal = seq, err
	}
}

// refusalBefore returns the error of a lower number that the client has yet to send again, or nil.
func (s *sequence) refusalBefore(seq uint64) error {
	if seq <= s.refused {
		return nil
	}
	return s.refusal
}

// answer records the result of a submitted write, before the client gets it. err may be nil.
func (s *sequence) answer(seq uint64, err *op.Error) {
	if err == nil || err.Outcome != op.Refused {
		s.used.Store(max(s.used.Load(), seq))
	}
	s.answered.Add(1) // last, because repeats reads it first
}
