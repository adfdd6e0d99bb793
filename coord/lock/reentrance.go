package lock

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/lock"
)

// A call that waits for a grant of its own caller never ends, and every later client waits behind it. The algorithm notices that
// only for the first holder, because a client can't find its other nodes without listing the whole wait queue. This file notices
// the rest, from what the process knows.

// acquiring returns how to acquire the lock: without waiting, if the call could wait for its own caller.
func (m *Mutex) acquiring(ctx context.Context, scoped bool) taking {
	enclosing, _ := ctx.Value(m.place()).([]*Held)
	held := 0
	for _, h := range enclosing {
		if h.Context().Err() == nil {
			held++
		}
	}
	reads := readers.has(m.reader(false)) || (!scoped && readers.has(m.reader(true)))
	if reads || held >= max(1, m.spec.Slots) {
		return (*lock.Lock).Try
	}
	return (*lock.Lock).Acquire
}

// place is a lock in a session. The context of Do has the grants of all enclosing calls under this key.
type place struct {
	s   *coord.Session
	dir string
}

func (m *Mutex) place() place {
	dir, _ := recipe.Dir(recipe.LocksDir, m.spec.Name) // take reports an invalid name
	return place{m.s, dir}
}

// enclose returns the context of a function that runs under h.
func (m *Mutex) enclose(ctx context.Context, h *Held) context.Context {
	enclosing, _ := ctx.Value(m.place()).([]*Held)
	return context.WithValue(ctx, m.place(), append(slices.Clip(enclosing), h))
}

// reader is an owner of read locks. scoped says that it holds them by Do.
type reader struct {
	place
	owner  string
	scoped bool
}

func (m *Mutex) reader(scoped bool) reader {
	return reader{m.place(), cmp.Or(m.spec.Owner, m.s.ID()), scoped}
}

// readers has the read locks that the process holds.
var readers = readLocks{held: map[reader]map[*Held]bool{}}

type readLocks struct {
	mu   sync.Mutex
	held map[reader]map[*Held]bool
}

func (l *readLocks) add(r reader, h *Held) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.held[r] == nil {
		l.held[r] = map[*Held]bool{}
	}
	l.held[r][h] = true
	context.AfterFunc(h.Context(), func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.held[r], h)
		if len(l.held[r]) == 0 {
			delete(l.held, r)
		}
	})
}

// has looks at the contexts, because a lock is removed only some time after its Unlock.
func (l *readLocks) has(r reader) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for h := range l.held[r] {
		if h.Context().Err() == nil {
			return true
		}
	}
	return false
}
