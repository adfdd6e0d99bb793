package storage

import "cmp"

// State says whether a store takes writes, and whether its member may acknowledge them.
//
//	from                 by                                                 to
//	Writable             an Append or Repair misses the open log file       Unlinked
//	Unlinked             Repair can't write that file again                 Displaced
//	Unlinked, Displaced  the file comes back, or Repair writes it again     Writable
//	Unlinked, Displaced  the same, after all open files were deleted        Recreated, which never becomes Writable
//	any but Closed       a write or sync fails, or Repair finds the         Failed
//	                     directory read-only
//	Failed               Repair replaces the open files                     the state before
//	any                  Close                                              Closed
type State uint8

// The states.
const (
	Writable  State = iota
	Unlinked        // writes return ErrMoved, usually for a moment
	Displaced       // writes return ErrMoved, until an operator has repaired the directory
	Failed          // writes return ErrDisk
	Closed          // all calls return ErrClosed

	// Recreated takes writes, so that the member can save its state. But a move to another volume is a copy and a deletion, and the
	// next start may get that copy. So the member must acknowledge nothing.
	Recreated
)

// State returns the current state. It never waits.
func (s *Store) State() State {
	switch {
	case s.isClosed():
		return Closed
	case s.check() != nil:
		return Failed
	case s.displaced.Load():
		return Displaced
	case s.deleted.Load():
		return Recreated
	case s.moved.Load():
		return Unlinked
	}
	return Writable
}

// writable returns an error if the store takes no writes.
func (s *Store) writable() error {
	if s.moved.Load() {
		return cmp.Or(s.check(), ErrMoved)
	}
	return s.check()
}

// noteMovedLocked updates s.moved, and returns it. The lock is walMu.
func (s *Store) noteMovedLocked() bool {
	moved := s.wal.pin.Changed()
	if was := s.moved.Swap(moved); moved && !was {
		s.signal()
	}
	if !moved {
		s.displaced.Store(false)
	}
	return moved
}

// noteDisplaced ends a Repair: a file that is still missing won't be back soon.
func (s *Store) noteDisplaced() {
	s.walMu.Lock()
	defer s.walMu.Unlock()
	s.displaced.Store(s.moved.Load())
}
