package api

import (
	"net/http"
	"time"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/op"
)

// isLimited reports whether an account's limits on writes apply to the request.
func (c *call) isLimited() bool {
	r := c.route
	return r.spec.Method != http.MethodGet && r.spec.Needs == spec.ByRules && !r.has(noRateLimit)
}

// throttle counts a write for the rate of its account. If only the operation shows whether it is a
// release, the refusal is left to checkRate.
func (c *call) throttle() error {
	if !c.isLimited() {
		return nil
	}

	err := c.s.guard.Throttle(&c.who)
	if c.route.has(mayFinish) && c.r.ContentLength <= access.MaxFinishBytes {
		c.overRate = err
		return nil
	}
	return err
}

// checkRate refuses the operation of a request above the rate, unless it finishes work.
func (c *call) checkRate(session op.SessionID, o op.Op) error {
	if c.overRate == nil {
		return nil
	}

	v, err := c.viewFor(op.Linearizable) // the grant may be from another member
	if err != nil || c.s.guard.Finishes(&c.who, session, o, v) {
		return err
	}
	return c.overRate
}

// throttleBytes counts the body for the byte rate of its account. The body has been read, because
// an earlier refusal would break the connection, and leave the client in doubt about its write.
func (c *call) throttleBytes() error {
	if !c.isLimited() {
		return nil
	}

	if err := c.s.guard.CheckBytes(&c.who, len(c.body)); err != nil {
		c.releaseRequest()
		c.slowLoop()
		return err
	}
	c.s.guard.ChargeBytes(&c.who, len(c.body))
	return nil
}

// checkKey is Guard.CheckKey for the first write of a request. key may be nil.
func (c *call) checkKey(key *op.Key, o op.Op) error {
	if key == nil || !c.isLimited() {
		return nil
	}
	return c.s.guard.CheckKey(&c.who, key, o)
}

// loopPause holds a client that repeats a refused request at once to four requests a second.
const loopPause = 250 * time.Millisecond

// slowLoop delays an error, in case the client repeats its request at once.
func (c *call) slowLoop() {
	_ = wakeup.Sleep(c.r.Context(), loopPause) // the response is the same
	c.waited += loopPause
}

// slowFailure counts a release that has failed, and delays its response above the rate. No grant
// bounds a loop of those. Refusing further releases would harm the account's other programs.
func (c *call) slowFailure(err error) {
	if err == nil || c.route == nil || (!c.route.has(endsGrant) && c.overRate == nil) {
		return
	}

	if problem.Of(err).What.Outcome == op.Decided && c.s.guard.FailsTooOften(&c.who) {
		c.slowLoop()
	}
}

// isWrite reports whether the request counts in the search for busy writers.
func (c *call) isWrite() bool {
	rt := c.route
	if rt == nil || rt.spec.Method == http.MethodGet || rt.spec.Needs != spec.ByRules {
		return false
	}
	return !rt.has(keepsAlive) && c.r.Method != http.MethodOptions
}

// charge counts the writes of a request that has several, for the account's rate and the vitals.
func (c *call) charge(writes int) {
	c.writes += writes
	c.s.guard.Charge(&c.who, writes)
}
