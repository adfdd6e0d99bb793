package queue

import (
	"context"
	"sync"

	"github.com/coord-kv/coord/op"
)

// Slots limits the jobs of a worker. It outlives sessions, because a job that ignores its context does.
//
// Only one slot at a time has an item in its last attempt. A job that crashes the process costs all items beside it an attempt, and
// they come back together. An item that has lost its other attempts that way reaches the last one together with the culprit, so
// this rule keeps it from failing. Running each repeated attempt alone would do so too, but would idle the worker after
// every ordinary failure.
type Slots struct {
	size    int
	changed chan struct{} // wakes Consume; has a buffer of one

	// last lasts while a slot has an item in its last attempt; it may be nil. Only the loop of Consume uses the field.
	last context.Context

	mu       sync.Mutex
	used     int
	overdue  int  // part of used
	reported bool // take has returned ErrAllOverdue, and no job has returned since
}

// NewSlots returns n free slots.
func NewSlots(n int) *Slots { return &Slots{size: n, changed: make(chan struct{}, 1)} }

// ErrAllOverdue is the error of Consume when no slot is left. The next call waits for one.
var ErrAllOverdue error = &op.Error{
	Code: op.Timeout, Outcome: op.Decided,
	Detail: "the worker takes no items, because all its jobs still run although their contexts have ended",
}

// change calls f with the lock, and wakes Consume.
func (s *Slots) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// take waits for a free slot.
func (s *Slots) take(ctx context.Context) (*Slot, error) {
	for {
		if slot, err := s.tryTake(); slot != nil || err != nil {
			return slot, err
		}
		select {
		case <-s.changed:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

func (s *Slots) tryTake() (*Slot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.used < s.size:
		s.used++
		return &Slot{all: s}, nil
	case s.overdue == s.size && !s.reported:
		s.reported = true
		return nil, ErrAllOverdue
	}
	return nil, nil
}

// takeExtras takes up to n slots that are free now.
func (s *Slots) takeExtras(n int) (extras []*Slot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for ; len(extras) < n && s.used < s.size; s.used++ {
		extras = append(extras, &Slot{all: s})
	}
	return extras
}

// Slot is the place of one job. It is free again when process returns, unless that has called Overdue.
type Slot struct {
	all     *Slots
	endLast context.CancelFunc // ends Slots.last; nil unless the slot's item is in its last attempt
	overdue bool
}

// Overdue says that the job goes on although process returns. The slot stays in use until returned is called.
func (s *Slot) Overdue() (returned func()) {
	s.all.change(func() {
		s.overdue = true
		s.all.overdue++
	})
	return func() {
		s.all.change(func() {
			s.all.overdue--
			s.all.used--
			s.all.reported = false
		})
	}
}

func (s *Slot) done() {
	s.all.change(func() {
		if s.endLast != nil {
			s.endLast()
		}
		if !s.overdue {
			s.all.used--
		}
	})
}
