package frontend

import (
	"context"
	"slices"
	"time"

	"github.com/coord-kv/coord/op"
)

// Room is a part of Answers for a response that doesn't exist yet. A write can't be refused once it
// has taken effect, so it reserves the expected size before. It waits for that, because a burst of
// quick readers would otherwise be refused for the time that their writes spend in the log.
//
// A small response has the Room nil.
type Room struct {
	f      *Frontend
	client Client
	bytes  int64
	over   chan struct{} // closed when it is granted, or released before that

	granted, released bool // guarded by the pool's lock
}

// Reserve asks for room for a response of n bytes, and doesn't block. The caller must call Release.
func (f *Frontend) Reserve(c Client, n int) *Room {
	if n < LargeAnswer {
		return nil
	}
	p, r := f.Answers, &Room{f: f, client: c, bytes: f.AnswerCost(n), over: make(chan struct{})}

	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.grantLocked(r) {
		p.waits++
		p.waiting = append(p.waiting, r)
	}
	return r
}

// grantLocked leaves room for reads, which are refused instead of waiting: a client gets about
// half of its share, and in the second half of the pool, room for several such responses stays.
func (p *Pool) grantLocked(r *Room) bool {
	if 2*p.used > p.Total-p.withheld && 8*r.bytes > p.Total-p.withheld-p.used {
		return false
	}

	held := p.held[r.client]
	if 2*held+r.bytes > p.shareLocked(held) {
		return false
	}

	p.takeLocked(r.client, r.bytes)
	r.granted = true
	close(r.over)
	return true
}

// wakeLocked grants what fits, the oldest first. A client at its limit doesn't hold up the others.
func (p *Pool) wakeLocked() {
	if len(p.waiting) > 0 {
		p.waiting = slices.DeleteFunc(p.waiting, p.grantLocked)
	}
}

// Granted reports whether the request may go on.
func (r *Room) Granted() bool {
	if r == nil {
		return true
	}

	r.f.Answers.mu.Lock()
	defer r.f.Answers.mu.Unlock()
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

	if r.Granted() {
		return nil
	}
	return r.f.Answers.refuseRoom(r)
}

// refuseRoom counts what the client holds twice, as grantLocked does. Otherwise the refusal would
// blame other clients.
func (p *Pool) refuseRoom(r *Room) error {
	p.mu.Lock()
	held := p.held[r.client]
	p.mu.Unlock()
	return p.refuse(r.client, held+r.bytes)
}

// Release gives the room back, or ends the wait for it. It may be called more than once.
func (r *Room) Release() {
	if r == nil {
		return
	}

	p := r.f.Answers
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case r.released:
	case r.granted:
		p.giveLocked(r.client, r.bytes)
		p.wakeLocked()
	default:
		p.waiting = slices.DeleteFunc(p.waiting, func(other *Room) bool { return other == r })
		close(r.over)
	}
	r.released = true
}

// ErrDropped replaces the response to a write that was decided.
var ErrDropped = &op.Error{
	Code: op.OutcomeUnknown, Outcome: op.Unknown,
	Detail: "the request was executed, but this member has no memory for its response (option max-answer-memory)",
}

// Overdraw is TakeAnswer for a write that was decided. Its response may exceed its Room, because
// the state may have changed meanwhile. So it fails only at twice the size of the pool.
func (f *Frontend) Overdraw(c Client, n int) (taken int64, ok bool) {
	p, cost := f.Answers, f.AnswerCost(n)
	if cost == 0 {
		return 0, true
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.used+cost > 2*p.Total {
		p.full++
		return 0, false
	}
	p.takeLocked(c, cost)
	return cost, true
}
