package coord

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/protocol/frame"
)

// A client's only endpoint may be a load balancer, where each connection can lead to another
// member. So while attempts are pending there, the client dials it again. docs/clients/failover.md
// has the rules.

const (
	// redialDelay is the time between two such dials. A session on a fast link takes hedgeDelay:
	// coord lock has about 5 s, and if one of three members is dead, 7 dials fail once in 2,187 times.
	redialDelay = time.Second
	// redialBurst and redialRefill limit them, because they only burden a slow member, or one that
	// returns after an outage.
	redialBurst  = 12
	redialRefill = 20 * time.Second
	// redialReserve of them are not for late pings, because a member is often slow before it dies.
	redialReserve = 6
	// maxLateness is how late a goroutine may run in a process that has enough CPU time.
	maxLateness = 100 * time.Millisecond
)

// redialBudget is a token bucket for additional dials. It is safe for concurrent use.
type redialBudget struct {
	mu   sync.Mutex
	full time.Time // when all tokens are back
}

func (b *redialBudget) spent() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Until(b.full) > (redialBurst-1)*redialRefill
}

// take takes a token if reserve tokens remain.
func (b *redialBudget) take(reserve int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	full := later(b.full, now).Add(redialRefill)
	if full.Sub(now) > time.Duration(redialBurst-reserve)*redialRefill {
		return false
	}
	b.full = full
	return true
}

// contact is one attempt to connect.
type contact struct {
	to        target
	err       error
	link      transport // open unless err is set
	began     time.Time
	handshake time.Duration
	inUse     atomic.Bool // otherwise its bytes say nothing about the engine's member
	underWay  atomic.Bool // the handshake has got bytes, and hasn't ended

	welcome *frame.Welcome // nil before the greeting
	greeted time.Time      // when Hello was sent
}

// dials is one round of overlapping attempts to connect. One goroutine uses it.
type dials struct {
	e      *engine
	ctx    context.Context
	cancel context.CancelFunc
	delay  time.Duration // between the attempts at two addresses
	limit  time.Duration // of each handshake
	needed func() bool   // whether another redial is of use

	queue   []target
	again   []target         // addresses of the only endpoint, for the next redials
	redial  <-chan time.Time // nil if there are none
	budget  *redialBudget
	reserve int // of the budget

	redialed atomic.Bool // handshakes read it in their own goroutines

	pending         []*contact // oldest first
	dialed, greeted chan *contact
}

// newDials returns a round over these addresses. The caller must close it.
func (e *engine) newDials(ctx context.Context, all []target, delay time.Duration) *dials {
	d := &dials{
		e: e, queue: all, delay: delay, limit: dialTime, needed: e.wanted, budget: &e.cfg.redials,
		dialed: make(chan *contact), greeted: make(chan *contact),
	}
	d.ctx, d.cancel = context.WithCancel(ctx)

	e.mu.Lock()
	defer e.mu.Unlock()
	interval := redialDelay
	if e.session != 0 {
		interval = min(e.patience, redialDelay)
		d.budget = &e.redials // other connections must not use up the chances of its grants
	}
	if e.cfg.finder.single() && e.cfg.reached.Load() {
		d.redial = time.Tick(interval)
	}
	return d
}

// next dials until a handshake or a greeting has ended. It returns nil at the end of the round.
func (d *dials) next() *contact {
	if !d.dialFirst(&d.queue) && len(d.pending) > 0 {
		d.dialFirst(&d.again)
	}

	late, began := time.Tick(d.delay), time.Now()
	for len(d.pending) > 0 {
		select {
		case c := <-d.dialed:
			return d.ended(c)
		case c := <-d.greeted:
			return d.ended(c)
		case <-late:
			d.dialFirst(&d.queue)
		case due := <-d.redial:
			// If a handshake makes progress, or this process is short of CPU time, one more would only
			// make all of them time out.
			if !slices.ContainsFunc(d.pending, d.progresses) && !starved(later(due, began)) {
				d.dialAgain()
			}
		}
	}
	return nil
}

// starved reports whether the process is short of CPU time, by the lateness of a timer.
func starved(due time.Time) bool {
	runtime.Gosched() // a timer's goroutine runs ahead of those that wait
	return time.Since(due) > maxLateness
}

// dialFirst removes the first address of a list, and dials it. It reports whether it has done so.
func (d *dials) dialFirst(list *[]target) bool {
	if len(*list) == 0 || d.ctx.Err() != nil {
		return false
	}
	c := &contact{to: (*list)[0], began: time.Now()}
	*list = (*list)[1:]
	d.pending = append(d.pending, c)

	go d.shakeHands(c, d.redial != nil)
	return true
}

// shakeHands dials c. Redials slow the other handshakes down, and if all timed out, the next round
// would fare no better. So beside redials, one that is under way gets more time.
// Otherwise the limit must be a deadline, which net.Dialer divides among the addresses of a name.
func (d *dials) shakeHands(c *contact, redials bool) {
	ctx, cancel := context.WithTimeout(d.ctx, d.limit)
	if redials {
		cancel()
		ctx, cancel = context.WithTimeout(d.ctx, 3*d.limit)
		defer time.AfterFunc(d.limit, func() {
			if !c.underWay.Load() || (d.budget.spent() && !d.redialed.Load()) {
				cancel()
			}
		}).Stop()
	}
	defer cancel()

	c.link, c.err = d.e.dial(ctx, c.to, func(n int) {
		if c.inUse.Load() {
			d.e.alive(n)
		} else {
			c.underWay.Store(true)
		}
	})
	c.underWay.Store(false)
	c.handshake = time.Since(c.began)

	if c.err != nil && errors.Is(ctx.Err(), context.Canceled) && d.ctx.Err() == nil {
		c.err = fmt.Errorf("%s: %w", c.to.Endpoint, context.DeadlineExceeded)
	}
	d.dialed <- c
}

// progresses has a limit of time, because a balancer may do the TLS handshake for a dead member.
func (d *dials) progresses(c *contact) bool {
	return c.underWay.Load() && time.Since(c.began) < d.limit
}

// dialAgain doesn't wait for learned endpoints, which may be out of reach from behind a balancer.
func (d *dials) dialAgain() {
	if !d.needed() || !d.budget.take(d.reserve) {
		return
	}

	d.redialed.Store(true)
	if len(d.again) == 0 {
		ctx, cancel := context.WithTimeout(d.ctx, lookupTime)
		defer cancel()
		d.again = slices.DeleteFunc(d.e.cfg.finder.round(ctx, ""), d.isLearned)
	}
	d.dialFirst(&d.again)
}

func (d *dials) isLearned(t target) bool {
	return !slices.Contains(d.e.cfg.finder.configured, t.Endpoint)
}

func (d *dials) stopRedials() { d.redial, d.again = nil, nil }

// greet greets the member of c. It returns the first contact whose greeting ends, or nil if late
// fires before. No dial begins meanwhile.
func (d *dials) greet(c *contact, late <-chan time.Time) *contact {
	d.pending = append(d.pending, c)
	go func() {
		c.err = d.e.greet(d.ctx, c)
		d.greeted <- c
	}()

	select {
	case c := <-d.greeted:
		return d.ended(c)
	case <-late:
		return nil
	}
}

func (d *dials) ended(c *contact) *contact {
	i := slices.Index(d.pending, c)
	switch {
	case d.ctx.Err() != nil:
	case c.err != nil:
		d.e.cfg.finder.avoid(c.to.addr)
	case c.welcome == nil:
		for _, overtaken := range d.pending[:i] {
			d.e.cfg.finder.avoid(overtaken.to.addr)
		}
	}
	d.pending = slices.Delete(d.pending, i, i+1)

	// Redials would delay the next round, in which this member may serve.
	if d.isLearned(c.to) && fromMember(c.err) {
		d.stopRedials()
	}
	return c
}

// close ends the pending attempts, and waits for them.
func (d *dials) close() {
	d.cancel()
	d.stopRedials()
	for c := d.next(); c != nil; c = d.next() {
		if c.err == nil {
			c.link.close()
		}
	}
}
