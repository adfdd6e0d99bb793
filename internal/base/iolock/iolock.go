// Package iolock has the lock for the few places that must exclude each other while they wait for a disk or the network, such as
// the writers of one file.
//
// A sync.Mutex won't do there. In a bubble of testing/synctest, time stands still while a goroutine waits for a sync.Mutex, so the
// holder's slow disk would never finish. Time does pass during a wait for a sync.Cond.
package iolock

import "sync"

// Mutex is like sync.Mutex, and serves its waiters in the order of their arrival. The zero value is unlocked.
type Mutex struct {
	mu      sync.Mutex
	turn    sync.Cond
	next    uint64 // the ticket of the next caller
	serving uint64 // the ticket of the holder; equal to next if there is none
}

// Lock waits for the lock.
func (m *Mutex) Lock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.turn.L == nil {
		m.turn.L = &m.mu
	}
	ticket := m.next
	m.next++
	for m.serving != ticket {
		m.turn.Wait()
	}
}

// TryLock takes the lock if it is free, and reports whether it was.
func (m *Mutex) TryLock() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	free := m.serving == m.next
	if free {
		m.next++
	}
	return free
}

// Unlock releases the lock.
func (m *Mutex) Unlock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.serving == m.next {
		panic("iolock: unlock of an unlocked Mutex")
	}
	m.serving++
	m.turn.Broadcast()
}
