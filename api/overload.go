package api

import (
	"slices"

	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/frontend"
)

// Vital requests get through at the limits on connections, requests and bodies: probes, keep-alives, releases, and the operator's
// requests about members, limits, quotas and access.
// Refusing them would restart members, end sessions, and keep the overload from ending.

// isVital reports whether the requests of a route are vital.
func isVital(rt *route) bool {
	others := []*spec.Info{
		spec.BreakLock.Info, spec.UpdateInstance.Info,
		spec.ShowMetrics.Info, spec.ShowVersion.Info, spec.ShowLog.Info, spec.WhoAmI.Info,
		spec.ListSessions.Info, spec.ListLeases.Info, spec.RaiseLevel.Info,
		spec.ReadQuota.Info, spec.PutQuota.Info, spec.DeleteQuota.Info,
	}
	families := []string{"health", "cluster", "limits", "set_limits", "quotas", "access"}
	return rt.unthrottled || slices.Contains(families, rt.name) || slices.Contains(others, rt.spec)
}

// checkPlace ends a connection that has only a spare place, and refuses its request unless that is vital.
func (c *call) checkPlace() error {
	conn, ok := c.r.Context().Value(connKey{}).(*meteredConn)
	if !ok || conn.Refusal == nil {
		return nil
	}
	c.setHeader("Connection", "close")
	if c.checksHealth() || c.selectsVital() {
		return nil
	}
	return conn.Refusal
}

// selectsVital reports whether the route is vital, or the variant of it that the query selects, such as ?quota. It is for the time
// before c.q is parsed.
func (c *call) selectsVital() bool {
	if c.route == nil {
		return false
	}
	var q bind.Query
	return c.route.vital || (q.Parse(c.r.URL.RawQuery) == nil && c.s.routes[c.match.Select(&q).Info].vital)
}

// takeOne counts the request in a pool, or in that of vital requests if the first is full. It returns the pool that it has used.
func (c *call) takeOne(pool *frontend.Pool) (*frontend.Pool, error) {
	client := c.who.Client
	if pool.TryTake(client, 1) {
		return pool, nil
	}
	if c.route.vital || client == frontend.Operator().Client {
		pool = c.s.frontend.Vital
	}
	if err := pool.Take(client, 1); err != nil {
		return nil, err
	}
	return pool, nil
}

// hasFreeBody reports whether the body of the request is left out of the pool Bodies.
func (c *call) hasFreeBody() bool {
	return c.route.vital && c.r.ContentLength > 0 && c.r.ContentLength <= shortBody
}
