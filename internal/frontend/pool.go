package frontend

import (
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/coord-kv/coord/op"
)

// Pool is a capacity that all clients share, such as connections or memory. No client may hold more than what is still free
// (Choudhury and Hahne, Dynamic Queue Length Thresholds, 1998). So one client alone may hold half of it, two clients a third
// each, and a new client always finds something left.
//
// The exported fields must not change after the first use.
type Pool struct {
	Name   string // in metrics and the log
	Unit   string // in messages, such as "open connections"
	Option string // that sets the size; "" for none
	Advice string // how to enlarge the pool, if Option alone doesn't; "" for none
	Total  int64
	Max    int64 // for one client even if more is free; 0 for no such limit
	Rate   int   // see delay; 0 for no limit

	MaxOption string // that sets Max

	// Lent returns how much the pool has beyond Total at the moment. If that falls, clients keep what they have. It may be nil.
	Lent func() int64

	// Each unit also takes UnitBytes from Memory, which may be nil. Its lock comes after this pool's.
	Memory    *Pool
	UnitBytes int64

	Logger   *slog.Logger
	Refused  func()             // counts a refusal; may be nil
	Exceeded func(cause string) // is called with the refusals that the log names; may be nil

	mu     sync.Mutex
	used   int64
	held   map[Client]int64     // has only clients that hold something
	due    map[Client]time.Time // when a client in held will have paid off what it has taken at Rate
	over   int64                // refusals because of the client's own use
	full   int64                // refusals because of the use of others
	waits  int64                // of holders and rooms
	logged time.Time            // when a client was last named in the log

	loggedFull time.Time // when the log last said that the pool is full; not logged, because that line must not hide a leak

	waiting []*Room // oldest first
	overdue int64   // expected bytes of overdue rooms; not in used and held

	// What clients hold beyond their shares; see overdraft.go. It isn't in used and held.
	overdrafts map[Client]int64
	carried    int64 // of responses that have a room; see Room.carry
	overdrawn  int64 // the sum of overdrafts and carried

	withheld int64 // the part of Total that only connections get
	tight    bool  // because the member's memory is short
}

// sizeLocked returns how much all clients may hold, with the withheld part. Nothing is lent while memory is tight.
func (p *Pool) sizeLocked() int64 {
	if p.Lent == nil || p.tight {
		return p.Total
	}
	return p.Total + p.Lent()
}

// shareLocked returns how much a client may hold that now holds that much.
func (p *Pool) shareLocked(held int64) int64 { return p.shareWithLocked(0, held) }

// shareWithLocked is shareLocked with that much of the withheld part. It is rounded up, so that the last one of something can be taken.
func (p *Pool) shareWithLocked(extra, held int64) int64 {
	share := max(p.sizeLocked()-p.withheld+extra-(p.used-held)+1, 0) / 2
	if p.Max > 0 {
		return min(share, p.Max+extra)
	}
	return share
}

// TryTake gives a client n more if its share allows that.
func (p *Pool) TryTake(c Client, n int64) bool {
	if n == 0 {
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	held := p.held[c]
	if held+n > p.shareLocked(held) || (p.Memory != nil && !p.Memory.TryTake(c, n*p.UnitBytes)) {
		return false
	}
	p.takeLocked(c, n)
	return true
}

// takeForConn is Take with the withheld part. With force, it doesn't fail.
func (p *Pool) takeForConn(c Client, n int64, force bool) error {
	p.mu.Lock()
	held := p.held[c]
	ok := force || held+n <= p.shareWithLocked(p.withheld, held)
	if ok {
		p.takeLocked(c, n)
	}
	p.mu.Unlock()
	if !ok {
		return p.refuse(c, n)
	}
	return nil
}

func (p *Pool) withhold(n int64, tight bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.withheld, p.tight = n, tight
}

// stopGrowth withholds all but what is in use and room more. Until the next withhold, further calls change nothing.
func (p *Pool) stopGrowth(room int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.tight {
		p.withheld, p.tight = max(0, p.Total-p.used-room), true
	}
}

func (p *Pool) takeLocked(c Client, n int64) {
	if p.held == nil {
		p.held = make(map[Client]int64)
	}
	p.held[c] += n
	p.used += n
}

// Take is TryTake with a [Refusal] as the error.
func (p *Pool) Take(c Client, n int64) error {
	if p.TryTake(c, n) {
		return nil
	}
	return p.refuse(c, n)
}

// Give returns what a client has taken.
func (p *Pool) Give(c Client, n int64) {
	if n == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.giveLocked(c, n)
	p.wakeLocked()
}

// Move lets another client hold what one has taken. It ignores the share, because nothing more is in use. p must have no Memory.
func (p *Pool) Move(from, to Client, n int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.giveLocked(from, n)
	p.takeLocked(to, n)
}

func (p *Pool) giveLocked(c Client, n int64) {
	n -= p.repayLocked(c, n)
	if p.Memory != nil {
		p.Memory.Give(c, n*p.UnitBytes)
	}
	p.used -= n
	p.held[c] -= n
	if p.held[c] == 0 {
		delete(p.held, c)
		delete(p.due, c)
	}
}

// Refusal is the error for a client that can't have more of a pool.
type Refusal struct {
	Err *op.Error
	// OwnUse says that the client would have more than an equal part and a modest one. Otherwise it has to wait for other clients.
	// HTTP needs the difference: a proxy that sees many answers 503 considers the member broken, which a single client must not cause.
	OwnUse bool
}

func (r *Refusal) Error() string { return r.Err.Error() }

// Unwrap returns Err.
func (r *Refusal) Unwrap() error { return r.Err }

// modestParts says which part of a pool is too small to be a leak. In a pool that a crowd of equal clients has filled, each of them
// has about an equal part, so that alone would blame whichever comes last.
const modestParts = 100

// refuse counts and describes a refusal.
func (p *Pool) refuse(c Client, n int64) error {
	p.mu.Lock()
	held := p.held[c]
	share, clients := p.shareLocked(held), int64(len(p.held))
	if p.Memory != nil && held+n <= share {
		p.mu.Unlock()
		return p.Memory.refuse(c, n*p.UnitBytes)
	}
	tight, shrunk := p.tight, p.Lent != nil && p.used > p.sizeLocked()
	if held == 0 {
		clients++
	}
	equal := (p.sizeLocked() - p.withheld) / min(clients+1, modestParts)
	if p.Max > 0 {
		equal = min(equal, p.Max)
	}
	own, log := held+n > equal, false
	if own {
		p.over++
		log = mayLog(&p.logged, time.Now())
	} else {
		p.full++
		log = mayLog(&p.loggedFull, time.Now())
	}
	p.mu.Unlock()
	if p.Refused != nil {
		p.Refused()
	}
	why := fmt.Sprintf("other clients have used up the capacity, and leave %s a limit of %d", c.Value(), share)
	switch {
	case own && share == 0:
		why = fmt.Sprintf("%s would have more than an equal part, and gets no more", c.Value())
	case own:
		why = fmt.Sprintf("%s has reached its per-client limit of %d", c.Value(), share)
	case share == 0:
		why = fmt.Sprintf("other clients have used up the capacity, and leave %s no", c.Value())
	}
	e := op.Errorf(op.Overloaded, "%s %s at this member", why, p.Unit)
	e.Limit, e.Have = share, held+n
	switch {
	case tight:
		e.Detail += ", which has lowered its limits because its memory is nearly used up"
	case shrunk:
		e.Detail += ", which has lowered its limits because its data has grown" + p.wayOut(share, own)
	default:
		e.Detail += p.wayOut(share, own)
	}

	cause := e.Detail
	switch {
	case log && own:
		p.Logger.Warn("a client exceeds its per-client limit", "client", c.Value(), "resource", p.Name, "held", held, "share", share)
	case log:
		// The refused client may be innocent. Only the operator learns who holds most.
		if u := p.Usage(); u.Largest > 0 {
			cause += fmt.Sprintf("; %s has the largest part, %d of %d", u.Holder.Value(), u.Largest, u.Used)
		}
		p.Logger.Warn("clients have used up a capacity, and further ones are refused", "resource", p.Name, "clients", clients, "error", cause)
	}
	if log && p.Exceeded != nil {
		p.Exceeded(cause)
	}
	return &Refusal{Err: e, OwnUse: own}
}

// wayOut returns the end of a refusal's message, which says what raises the limit share.
func (p *Pool) wayOut(share int64, own bool) string {
	switch {
	case p.MaxOption != "" && p.Max > 0 && share == p.Max:
		return " (option " + p.MaxOption + ")"
	case p.Option != "" && p.Advice != "":
		return " (option " + p.Option + "); " + p.Advice
	case p.Option != "":
		return " (option " + p.Option + ")"
	case p.Advice != "" && own:
		return "; close some, or " + p.Advice
	case p.Advice != "":
		return "; " + p.Advice
	}
	return ""
}

// mayLog reports whether a minute has passed since last, and then sets it. The pool's lock must be held.
func mayLog(last *time.Time, now time.Time) bool {
	may := now.Sub(*last) >= time.Minute
	if may {
		*last = now
	}
	return may
}

// burst is the time for which a client may be ahead of its rate.
const burst = 200 * time.Millisecond

// delay returns how long a client must wait before it uses one that it has just taken, so that it keeps to Rate. A client that is
// alone harms nobody, and doesn't wait. What waits is held, so the share limits the delay.
//
// Connections have a rate because each new one costs CPU time, which their number doesn't limit.
func (p *Pool) delay(c Client, now time.Time) (wait time.Duration) {
	p.mu.Lock()
	if len(p.held) > 1 && p.held[c] > 0 { // a client in a spare place may hold nothing
		if p.due == nil {
			p.due = make(map[Client]time.Time)
		}
		ahead := max(0, p.due[c].Sub(now)) + time.Second/time.Duration(p.Rate)
		p.due[c], wait = now.Add(ahead), max(0, ahead-burst)
	}
	log := wait > 0 && mayLog(&p.logged, now)
	p.mu.Unlock()
	if log {
		p.Logger.Info("a client exceeds its rate, and has to wait", "client", c.Value(), "resource", p.Name, "rate", p.Rate)
	}
	return wait
}

// inUse is Usage().Used without what is overdrawn, and visits no client.
func (p *Pool) inUse() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used
}

// Alone returns how much a client may hold if no other holds anything.
func (p *Pool) Alone() int64 { return p.Total / 2 }

// Usage is the state of a pool, for its metrics.
type Usage struct {
	Total   int64 // with what is lent
	Used    int64
	Largest int64 // what the client holds that holds most
	Over    int64 // refusals because of the client's own use
	Full    int64 // refusals because of the use of others
	Waits   int64 // times that a [Holder] or a [Room] had to wait

	Holder     Client // that holds most; zero if Largest is 0
	Share      int64  // of that client
	NearlyFull bool   // that client has 80 % of its share, or all clients have 80 % of the pool

	// Load is the part of the pool that its clients need: at 1, the one that holds most is refused.
	Load float64
}

// Usage returns the state of the pool.
func (p *Pool) Usage() Usage {
	p.mu.Lock()
	defer p.mu.Unlock()
	u := Usage{Total: p.sizeLocked(), Used: p.used + p.overdrawn, Over: p.over, Full: p.full, Waits: p.waits}
	for c, held := range p.held {
		if held > u.Largest {
			u.Largest, u.Holder = held, c
		}
	}
	u.Share = p.shareLocked(u.Largest)

	// What rooms carry takes nothing from any share, so it brings no client near a refusal.
	shared := u.Used - p.carried
	u.NearlyFull = 5*u.Largest >= 4*u.Share || 5*shared >= 4*u.Total
	u.Load = float64(shared+u.Largest) / float64(max(1, u.Total-p.withheld))
	if p.Max > 0 {
		u.Load = max(u.Load, float64(u.Largest)/float64(p.Max))
	}
	return u
}
