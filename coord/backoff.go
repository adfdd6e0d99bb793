package coord

import (
	"time"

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
// the ordered writes of a session wait behind a refused one, and new writes behind those that the
// account's rate has refused.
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
	wasRate  bool      // the same for the previous pause
}

func (r *rest) refuse(err *op.Error) {
	r.active = true
	r.refusals++
	r.overRate = nil
	if err.Code == op.RateLimited {
		r.overRate = err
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
	*r = rest{refusals: r.refusals, ended: now, wasRate: r.overRate != nil}
}

// served keeps the pauses for a rate short while the member responds to anything else. It isn't
// overloaded then, and the rate goes to those clients of an account that try most often.
func (r *rests) served() {
	for _, r := range []*rest{&r.ordered, &r.free} {
		if r.overRate != nil || (r.wasRate && !r.active) {
			r.refusals = min(r.refusals, 1)
		}
	}
}

// rests has the pauses of a connection.
type rests struct {
	ordered rest // also of bye
	free    rest // of restingLane
	watches rest // of watchSet.resting
}

// limitOf returns the refusal by a limit of the account for which c waits, or nil.
func (p *pipeline) limitOf(c *call) error {
	r := &p.rests.free
	if c.ordered {
		r = &p.rests.ordered
	}
	if c.read != nil || r.overRate == nil {
		return nil
	}
	return r.overRate
}

// retry queues a refused request without an order.
func (p *pipeline) retry(c *call, err *op.Error) {
	c.resting, c.retried = true, true
	p.rests.free.refuse(err)
	p.enqueue(c)
}

// advanceRests queues what has rested enough, and calls until with the ends of the other pauses.
func (p *pipeline) advanceRests(now time.Time, float func() float64, until func(time.Time)) {
	p.giveWay()
	p.rests.ordered.advance(now, float, until)
	p.rests.free.advance(now, float, until)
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
		for _, c := range p.free[restingLane] {
			c.resting = false
			p.enqueue(c)
		}
		p.free[restingLane] = nil
	}
}
