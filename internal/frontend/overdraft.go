package frontend

import "github.com/coord-kv/coord/op"

// The response to a write that was decided may exceed its client's share of Answers. That excess is
// counted apart, so that it takes no room from other clients.

// ErrDropped replaces the response to a write that was decided.
var ErrDropped = &op.Error{
	Code: op.OutcomeUnknown, Outcome: op.Unknown,
	Detail: "the request was executed, but this member has no memory for its response (option max-answer-memory)",
}

// Overdraw is TakeAnswer for a write that was decided. It fails only at twice the size of the pool,
// and only if r, which may be nil, doesn't cover the response.
func (f *Frontend) Overdraw(c Client, r *Room, n int) (taken int64, ok bool) {
	p, cost := f.Answers, f.AnswerCost(n)
	if cost == 0 {
		return 0, true
	}
	covered := r != nil && r.Granted() && n <= 2*r.expected // escapes may double it
	if covered && r.carry(cost) {
		return 0, true
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.overdrawLocked(c, cost, covered) {
		p.full++
		return 0, false
	}
	return cost, true
}

// carry counts a response as overdrawn until the room is released, unless that has happened. In its
// client's share, the responses of overdue rooms would leave nothing for reads.
func (r *Room) carry(cost int64) bool {
	r.f.Rooms.mu.Lock()
	defer r.f.Rooms.mu.Unlock()
	if !r.released {
		r.carried += cost
		r.f.Answers.addCarried(cost)
	}
	return !r.released
}

func (p *Pool) addCarried(n int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.carried += n
	p.overdrawn += n
}

// OverdrawFor is TryTakeFor for the response to a write that was decided.
func (p *Pool) OverdrawFor(h *Holder, c Client, n int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.overdrawLocked(c, n, false) {
		return false
	}
	h.add(n)
	return true
}

func (p *Pool) overdrawLocked(c Client, n int64, covered bool) bool {
	if held := p.held[c]; held+n <= p.shareLocked(held) {
		p.takeLocked(c, n)
		return true
	}
	if !covered && p.used+p.overdrawn+n > 2*p.Total {
		return false
	}

	if p.overdrafts == nil {
		p.overdrafts = map[Client]int64{}
	}
	p.overdrafts[c] += n
	p.overdrawn += n
	return true
}

// repayLocked lowers the client's overdraft by up to n, and returns by how much.
func (p *Pool) repayLocked(c Client, n int64) int64 {
	if len(p.overdrafts) == 0 {
		return 0
	}

	n = min(n, p.overdrafts[c])
	p.overdrawn -= n
	p.overdrafts[c] -= n
	if p.overdrafts[c] == 0 {
		delete(p.overdrafts, c)
	}
	return n
}
