package frontend

import (
	"context"
	"slices"
	"time"

	"github.com/coord-kv/coord/op"
)

// Room is memory for a response, from before it exists until it is sent.
//
// A write can't be refused once it has taken effect, so it reserves the expected size before. It
// waits for that, because a burst of quick readers would otherwise be refused for the time that
// their writes spend in the log.
//
// A small response has the Room nil.
type Room struct {
	f        *Frontend
	client   Client
	expected int
	bytes    int64         // in the pool; less for a huge response, which would never fit
	over     chan struct{} // closed when it is granted, or released before that

	// The pool's lock guards these.
	granted, released bool
	skipped           int
}

// Reserve asks for room for a response of n bytes, and doesn't block. The caller must call Release.
func (f *Frontend) Reserve(c Client, n int) *Room {
	if n < LargeAnswer {
		return nil
	}
	p := f.Rooms
	r := &Room{f: f, client: c, expected: n, bytes: min(int64(n), p.Alone()/2), over: make(chan struct{})}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting = append(p.waiting, r)
	p.wakeLocked()
	if !r.granted {
		p.waits++
	}
	return r
}

func (p *Pool) grantLocked(r *Room) bool {
	held := p.held[r.client]
	if held+r.bytes > p.shareLocked(held) {
		return false
	}

	p.takeLocked(r.client, r.bytes)
	r.granted = true
	close(r.over)
	return true
}

const maxSkips = 200

// wakeLocked grants the rooms of a client in the order of arrival, or small ones would starve a
// large one. A room holds up other clients only after maxSkips, and if its own client has none.
func (p *Pool) wakeLocked() {
	if len(p.waiting) == 0 {
		return
	}

	blocked, all := map[Client]bool{}, false
	p.waiting = slices.DeleteFunc(p.waiting, func(r *Room) bool {
		if !all && !blocked[r.client] && !p.grantLocked(r) {
			r.skipped++
			blocked[r.client], all = true, p.held[r.client] == 0 && r.skipped > maxSkips
		}
		return r.granted
	})
}

// Granted reports whether the request may go on.
func (r *Room) Granted() bool {
	if r == nil {
		return true
	}

	r.f.Rooms.mu.Lock()
	defer r.f.Rooms.mu.Unlock()
	return r.granted
}

// Await waits until the room is granted, or returns a refusal.
func (r *Room) Await(ctx context.Context, patience time.Duration) error {
	if r.Granted() {
		return nil
	}

	select {
	case <-r.over:
	case <-ctx.Done():
	case <-time.After(patience):
	case <-r.f.Draining():
		return op.Errorf(op.Draining, "this member is stopping; retry on another one")
	}

	switch {
	case r.Granted():
		return nil
	case ctx.Err() != nil: // not a refusal for the log
		return op.Errorf(op.Timeout, "the wait for memory was cancelled")
	}
	return r.f.Rooms.refuse(r.client, r.bytes)
}

// Release gives the room back, or ends the wait for it. It may be called more than once.
func (r *Room) Release() {
	if r == nil {
		return
	}

	p := r.f.Rooms
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case r.released:
		return
	case r.granted:
		p.giveLocked(r.client, r.bytes)
	default:
		p.waiting = slices.DeleteFunc(p.waiting, func(other *Room) bool { return other == r })
		close(r.over)
	}
	r.released = true
	p.wakeLocked()
}
