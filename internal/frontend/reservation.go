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
// A room waits, is granted, may become overdue, and is released, which can happen in each state.
// An overdue room has left its client's share, so that a frozen reader doesn't stop the client's
// other requests. Its time runs from the grant, because a response behind an unread one on the same
// connection isn't even built.
//
// A small response has the Room nil.
type Room struct {
	f        *Frontend
	client   Client
	expected int
	bytes    int64         // in the pool; less for a huge response, which would never fit
	over     chan struct{} // closed when it is granted, or released before that

	// The pool's lock guards these. It comes before that of Answers.
	carried                    int64 // see carry
	granted, overdue, released bool
	timer                      *time.Timer // calls leaveShare; nil until the room is granted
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
	r.timer = time.AfterFunc(overdueAfter, r.leaveShare)
	close(r.over)
	return true
}

// overdueAfter is how long a frozen reader's room delays the other requests of its client. A
// healthy reader has normally taken its response by then.
const overdueAfter = time.Second

// leaveShare makes the room overdue, or tries again later. Two bounds keep a burst of slow readers
// within memory: overdue rooms fit into the size of Answers, and the unread responses leave space
// for a full pool of new rooms below the limit of Overdraw. That is twice and three times
// max-answer-memory.
func (r *Room) leaveShare() {
	p, answers := r.f.Rooms, r.f.Answers.Usage()
	p.mu.Lock()
	defer p.mu.Unlock()

	switch {
	case r.released:
	case p.overdue+int64(r.expected) > answers.Total || answers.Used+p.Total > 2*answers.Total:
		r.timer.Reset(overdueAfter)
	default:
		r.overdue = true
		p.overdue += int64(r.expected)
		p.giveLocked(r.client, r.bytes)
		p.wakeLocked()
	}
}

// wakeLocked grants the rooms of a client in the order of arrival, or small ones would starve a
// large one. A room never holds up other clients, because it may be waiting for a frozen one.
func (p *Pool) wakeLocked() {
	if len(p.waiting) == 0 {
		return
	}

	blocked := map[Client]bool{}
	p.waiting = slices.DeleteFunc(p.waiting, func(r *Room) bool {
		blocked[r.client] = blocked[r.client] || !p.grantLocked(r)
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
	case r.overdue:
		p.overdue -= int64(r.expected)
	case r.granted:
		r.timer.Stop()
		p.giveLocked(r.client, r.bytes)
	default:
		p.waiting = slices.DeleteFunc(p.waiting, func(other *Room) bool { return other == r })
		close(r.over)
	}
	r.released = true
	r.f.Answers.addCarried(-r.carried)
	p.wakeLocked()
}
