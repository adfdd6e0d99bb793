package api

import (
	"time"

	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/op"
)

// The state machine lowers a timeout to session_max. That suits a client that renews its session at
// the timeout that it has got. Any other client would lose its locks before the time that it counts
// on, so its request is refused here.

// checkOwnTTL is checkTTL for a session that the client opens or changes itself. Clients also spell
// out the default, which their user hasn't chosen then.
func (c *call) checkOwnTTL(ttl time.Duration) error {
	if ttl == op.DefaultSessionTimeout || bind.PrefersLenient(c.r.Header["Prefer"]) {
		return nil
	}
	return c.checkTTL(ttl)
}

// sessionMax returns the limit as this member has it, which may be out of date.
func (c *call) sessionMax() (time.Duration, error) {
	v, err := c.s.guard.AwaitState(c.r.Context())
	if err != nil {
		return 0, handler.ReadError(err)
	}
	return v.Limits().SessionMax, nil
}

// checkTTL returns an error if a session wouldn't get all of ttl.
func (c *call) checkTTL(ttl time.Duration) error {
	if limit, err := c.sessionMax(); err != nil || ttl <= limit {
		return err
	}
	v, err := c.viewFor(op.Linearizable) // the limit may just have been raised at another member
	if err != nil {
		return err
	}
	limits := v.Limits()
	if ttl <= limits.SessionMax {
		return nil
	}

	asked, most := units.FormatDuration(ttl), units.FormatDuration(limits.SessionMax)
	limits.SessionMax = ttl
	raise := ""
	if limits.Check() == nil {
		raise = ", or have an administrator raise the limit with `coord limits session_max=" + asked + "`"
	}
	c.q.Faults.Add("ttl", "%s is above the limit session_max (%s); ask for %s or less and send keep-alives%s", asked, most, most, raise)
	return c.q.Faults.Err()
}
