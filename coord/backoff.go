package coord

import (
	"cmp"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/op"
)

const (
	backoffBase = 25 * time.Millisecond
	backoffCap  = 2 * time.Second
	firstPause  = 10 * time.Millisecond // limit before the first new attempt to connect, because another member can usually serve
)

// backoff returns how long to wait before the next attempt. failures is the number of failures so far, at least 1. The
// time is random, from zero to a maximum that doubles with each failure ("full jitter"), so that clients that failed
// together don't return together.
func backoff(failures int, limit time.Duration, float func() float64) time.Duration {
	most := min(backoffBase<<min(failures, 16), backoffCap, limit)
	return time.Duration(float() * float64(most))
}

// What a busy member has refused rests before it is sent again, and all other requests go on. Only
// the ordered writes of a session wait behind a refused one, and new writes behind those that a
// rate has refused, if it counts them too.
//
// Those of a kind rest together, and keep their order. With a pause for each, the request that has
// waited longest would try least often, and lose each free place to newer ones.

// rest is the pause of one kind of refused requests.
type rest struct {
	active   bool
	refusals int       // since the shortage began, or a retry succeeded
	began    time.Time // zero until the engine has seen the pause
	share    float64   // of the longest pause; random
	ended    time.Time // of the previous pause
	overRate *op.Error // the last refusal, if the rate was its reason
	most     int       // refusals that count while the member serves others; 0 for all
}

func (r *rest) refuse(err *op.Error) {
	r.active = true
	r.refusals++

	switch {
	case err.Code != op.RateLimited:
		r.overRate, r.most = nil, 0
	case err.Limit == 0:
		r.overRate, r.most = err, 1
	default: // more frequent attempts of large writes would fill the connection
		r.overRate, r.most = err, 3
	}
}

// advance ends the pause if it is over. Otherwise it calls until with its end.
func (r *rest) advance(now time.Time, float func() float64, until func(time.Time)) {
	if !r.active {
		return
	}
	if r.began.IsZero() {
		r.began, r.share = now, float()
		if now.Sub(r.ended) > backoffCap { // this is a new shortage
			r.refusals = 1
		}
	}

	end := r.began.Add(backoff(r.refusals, backoffCap, func() float64 { return r.share }))
	if now.Before(end) {
		until(end)
		return
	}
	*r = rest{refusals: r.refusals, ended: now, most: r.most}
}

// served keeps the pauses for a rate short while the member responds to anything else. It isn't
// overloaded then, and the rate goes to those clients of an account that try most often. So
// clients and sessions must have the same pauses, or one kind would starve the other.
func (r *rests) served() {
	for _, r := range []*rest{&r.ordered, &r.free, &r.limited} {
		if r.most > 0 {
			r.refusals = min(r.refusals, r.most)
		}
	}
}

// rests has the pauses of a connection.
type rests struct {
	ordered rest // also of bye
	free    rest // of restingLane
	limited rest // of limitedLane
	watches rest // of watchSet.resting
}

// byLimit returns err if a limit of the account or the member is its reason, and otherwise nil.
func byLimit(err *op.Error) *op.Error {
	if err.Code == op.RateLimited || err.Code == op.Overloaded {
		return err
	}
	return nil
}

// isLimited reports whether c waits for a limit of the account that counts only some writes: the
// byte rate, or the stored results. Unlike the rate, these put their number into the refusal.
func (c *call) isLimited() bool {
	return c.waitsFor != nil && c.waitsFor.Code == op.RateLimited && c.waitsFor.Limit != 0
}

// restOf returns the pause of a request without an order.
func (p *pipeline) restOf(c *call) *rest {
	if c.isLimited() {
		return &p.rests.limited
	}
	return &p.rests.free
}

// limitOf returns the refusal by a limit for which the unanswered c waits, or nil.
func (p *pipeline) limitOf(c *call) error {
	refusal := c.waitsFor
	if c.ordered {
		refusal = cmp.Or(p.rests.ordered.overRate, p.ordered[0].waitsFor)
	}
	if refusal == nil {
		return nil
	}
	return refusal
}

// retry queues a refused request without an order.
func (p *pipeline) retry(c *call, err *op.Error) {
	c.resting, c.retried = true, true
	c.waitsFor = byLimit(err)
	p.restOf(c).refuse(err)
	p.enqueue(c)
}

// waitBehindRefused lets a new write without an order rest if it would take what refused ones are
// waiting for. All writes share the rate, and the large ones the byte rate.
func (p *pipeline) waitBehindRefused(c *call) {
	limited := p.free[limitedLane]
	switch {
	case c.read != nil:
	case p.rests.free.overRate != nil:
		c.resting, c.waitsFor = true, p.rests.free.overRate
	case len(limited) > 0 && c.isLarge():
		// A write with a key may be waiting for the stored results, which c needs only with a key.
		rival := func(x *call) bool { return (x.key == "" || c.key != "") && x.isLarge() }
		if i := slices.IndexFunc(limited, rival); i >= 0 {
			c.resting, c.retried = true, true
			c.waitsFor = limited[i].waitsFor
		}
	}
}

func (c *call) isLarge() bool { return costOf(c.o).request > limits.LargeWrite }

// advanceRests queues what has rested enough, and calls until with the ends of the other pauses.
func (p *pipeline) advanceRests(now time.Time, float func() float64, until func(time.Time)) {
	p.giveWay()
	p.rests.ordered.advance(now, float, until)
	p.rests.free.advance(now, float, until)
	p.rests.limited.advance(now, float, until)
	p.rests.watches.advance(now, float, until)
	p.queueRested()
}

// endRests ends all pauses.
func (p *pipeline) endRests() {
	p.rests = rests{}
	p.queueRested()
}

func (p *pipeline) queueRested() {
	if !p.rests.watches.active {
		p.watches.endRest()
	}

	if !p.rests.free.active {
		p.queueLane(restingLane)
	}
	if !p.rests.limited.active {
		p.queueLane(limitedLane)
	}
}

// queueLane returns the resting requests of l to their own lanes.
func (p *pipeline) queueLane(l lane) {
	for _, c := range p.free[l] {
		c.resting = false
		p.enqueue(c)
	}
	p.free[l] = nil
}
