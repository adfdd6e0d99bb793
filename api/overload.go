package api

import (
	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/internal/frontend"
)

// checkPlace ends a connection that has only a spare place, and refuses its request unless that
// passes an overload.
func (c *call) checkPlace() error {
	conn, ok := c.r.Context().Value(connKey{}).(*meteredConn)
	if !ok || conn.Refusal == nil {
		return nil
	}
	c.setHeader("Connection", "close")
	if c.checksHealth() || c.passesOverload() {
		return nil
	}
	return conn.Refusal
}

// passesOverload reports whether the route passes an overload, or the variant of it that the query
// selects, such as ?quota. It is for the time before c.q is parsed.
func (c *call) passesOverload() bool {
	if c.route == nil {
		return false
	}
	if c.route.has(passesOverload) {
		return true
	}
	var q bind.Query
	return q.Parse(c.r.URL.RawQuery) == nil && c.s.routes[c.match.Select(&q).Info].has(passesOverload)
}

// takeOne counts the request in a pool, and returns the pool that it has used. If that is full, a
// request that passes an overload goes to the pool Vital.
func (c *call) takeOne(pool *frontend.Pool) (*frontend.Pool, error) {
	client := c.who.Client
	if pool.TryTake(client, 1) {
		return pool, nil
	}
	if c.route.has(passesOverload) || client == frontend.Operator().Client {
		pool = c.s.frontend.Vital
	}
	if err := pool.Take(client, 1); err != nil {
		return nil, err
	}
	return pool, nil
}

// hasFreeBody reports whether the body of the request is left out of the pool Bodies.
func (c *call) hasFreeBody() bool {
	return c.route.has(passesOverload) && c.r.ContentLength > 0 && c.r.ContentLength <= shortBody
}
