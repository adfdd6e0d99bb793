package api

import (
	"net/http"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/front/access"
	"github.com/coord-kv/coord/internal/front/rest/problem"
	"github.com/coord-kv/coord/op"
)

// throttle counts a write for the rate of its account. If only the operation shows whether it is a
// release, the refusal is left to checkRate.
func (c *call) throttle() error {
	if c.route.spec.Method == http.MethodGet || c.route.unthrottled {
		return nil
	}

	err := c.s.guard.Throttle(&c.who)
	if c.route.mayFinish && c.r.ContentLength <= access.MaxFinishBytes {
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

const failedReleasePause = 250 * time.Millisecond

// slowFailure counts a release that has failed, and delays its response above the rate. No grant
// bounds a loop of those. Refusing further releases would harm the account's other programs.
func (c *call) slowFailure(err error) {
	if err == nil || c.route == nil || (!c.route.releases && c.overRate == nil) {
		return
	}

	if problem.Of(err).What.Outcome == op.Decided && c.s.guard.FailsTooOften(&c.who) {
		_ = wakeup.Sleep(c.r.Context(), failedReleasePause) // the response is the same
		c.waited += failedReleasePause
	}
}
