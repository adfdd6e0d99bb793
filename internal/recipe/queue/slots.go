package queue

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/protocol/queuenode"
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

	mu       sync.Mutex
	used     int
	overdue  int   // part of used
	last     *Slot // has an item in its last attempt; may be nil
	reported bool  // take has returned ErrAllOverdue, and no job has returned since
}

// NewSlots returns n free slots.
func NewSlots(n int) *Slots { return &Slots{size: n, changed: make(chan struct{}, 1)} }

// ErrAllOverdue is the error of Consume when no slot is left. The next call waits for one.
var ErrAllOverdue error = &op.Error{
	Code: op.Timeout, Outcome: op.Decided,
	Detail: "the worker takes no items, because all its jobs still run although their contexts have ended",
}

// errSecondLast is the error of receiving for a slot if the first item would be the second one in its last attempt.
var errSecondLast = errors.New("another item of this worker is in its last attempt")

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
		extras = append(extras, &Slot{all: s, extra: true})
	}
	return extras
}

func (s *Slots) hasLast() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last != nil
}

// awaitLast waits until no item is in its last attempt, but at most for a second: another worker may take the first item of the queue.
func (s *Slots) awaitLast(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for s.hasLast() && ctx.Err() == nil {
		select {
		case <-s.changed:
		case <-ctx.Done():
		}
	}
}

// Slot is the place of one job. It is free again when process returns, unless that has called Overdue.
type Slot struct {
	all   *Slots
	extra bool // its receipt runs beside the main one; see Consume

	// Guarded by all.mu.
	left    int // items that were still available after its receipt
	overdue bool
	over    bool // done was called
}

type slotKey struct{}

// slotOf returns the slot for which Consume receives an item, or nil. It travels in the context, because the commands receive
// through the Go client.
func slotOf(ctx context.Context) *Slot {
	s, _ := ctx.Value(slotKey{}).(*Slot)
	return s
}

// isExtra reports whether the receipt must not wait for an item. s may be nil.
func (s *Slot) isExtra() bool { return s != nil && s.extra }

// refusesLast reports whether another slot has an item in its last attempt, or may be receiving one. s may be nil.
func (s *Slot) refusesLast() bool { return s != nil && (s.extra || s.all.hasLast()) }

// received records the item of the slot. s may be nil.
func (s *Slot) received(d *Delivery) {
	if s == nil {
		return
	}
	s.all.change(func() {
		s.left = d.left
		if queuenode.IsLast(d.Attempts, d.most) && !s.over { // a receipt can arrive after its caller has given up
			s.all.last = s
		}
	})
}

// backlog returns the number of items that were still available after the slot's receipt.
func (s *Slot) backlog() int {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	return s.left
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
		s.over = true
		if s.all.last == s {
			s.all.last = nil
		}
		if !s.overdue {
			s.all.used--
		}
	})
}
