package lock

import (
	"cmp"
	"context"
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
	reads := readers.has(m.reader(false)) || (!scoped && readers.has(m.reader(true)))
	if reads || len(m.enclosing(ctx)) >= max(1, m.spec.Slots) {
		return (*lock.Lock).Try
	}
	return (*lock.Lock).Acquire
}

// place is a lock in a session. The context of Do has all enclosing scopes under this key.
type place struct {
	s   *coord.Session
	dir string
}

func (m *Mutex) place() place {
	dir, _ := recipe.Dir(recipe.LocksDir, m.spec.Name) // take reports an invalid name
	return place{m.s, dir}
}

// scope is a function that runs under Do.
type scope struct {
	held  *Held
	owner string
	ctx   context.Context // ends when the function's context does
}

// enclose returns the context of a function that runs under h, derived from ctx.
func (m *Mutex) enclose(ctx context.Context, h *Held) (context.Context, context.CancelFunc) {
	within, cancel := h.hold.Within(ctx)
	scopes := append(m.enclosing(ctx), scope{h, m.owner(), within})
	return context.WithValue(within, m.place(), scopes), cancel
}

// enclosing returns the functions that hold the lock, and in which a call with ctx may be nested.
func (m *Mutex) enclosing(ctx context.Context) (scopes []scope) {
	all, _ := ctx.Value(m.place()).([]scope)
	for _, s := range all {
		independent := s.owner != m.owner() && s.mayWait(ctx)
		if s.held.Context().Err() == nil && !independent {
			scopes = append(scopes, s)
		}
	}
	return scopes
}

// mayWait reports whether a call of another owner may wait for the function. A goroutine that is to
// outlast the function uses context.WithoutCancel, often with a timeout. Such a context can't be
// told from that of a nested call with a timeout, but the deadline ends the wait of that call.
func (s scope) mayWait(ctx context.Context) bool {
	own, limited := ctx.Deadline()
	inherited, _ := s.ctx.Deadline()
	return ctx.Done() == nil || (limited && !own.Equal(inherited))
}

func (m *Mutex) owner() string { return cmp.Or(m.spec.Owner, m.s.ID()) }

// reader is an owner of read locks. scoped says that it holds them by Do.
type reader struct {
	place
	owner  string
	scoped bool
}

func (m *Mutex) reader(scoped bool) reader {
	return reader{m.place(), m.owner(), scoped}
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
