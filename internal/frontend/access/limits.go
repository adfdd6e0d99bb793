package access

import (
	"fmt"
	"slices"
	"sync"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/op"
)

// The limits of an account work like its rate. They refuse only new work, with rate_limited, which
// the clients of every release retry. They refuse it before the log, so those retries cost the
// other accounts no writes.

// overLimit returns the refusal for the limit with this flag.
func overLimit(account, flag string, limit int64, unit string) *op.Error {
	const format = "the account %s has reached its limit of %d %s; " +
		"an administrator can raise it with coord accounts set %[1]s --%[4]s"
	return &op.Error{Code: op.RateLimited, Limit: limit, Detail: fmt.Sprintf(format, account, limit, unit, flag)}
}

// OverSessions returns the refusal of a new session.
func OverSessions(c *Caller, limit int64) *op.Error {
	return overLimit(c.account(), "sessions", limit, "sessions and leases")
}

func overConnections(c *Caller, limit int64) *op.Error {
	return overLimit(c.account(), "connections", limit, "connections and waiting requests at this member")
}

func (g *Guard) limits(c *Caller) limits.AccountLimits {
	if c.token == nil {
		return limits.AccountLimits{}
	}
	account, _ := g.Current().Account(c.account())
	return account.Limits
}

// Use returns what an account uses in the state v and at this member. Accounts without limits are
// counted too, so that an administrator can choose the numbers, and a new limit applies at once.
func (g *Guard) Use(v *fsm.View, name string) limits.AccountUse {
	account, _ := v.Access().Account(name)
	sessions, results := v.AccountUse(name)

	g.conns.mu.Lock()
	conns := g.conns.of[name]
	g.conns.mu.Unlock()

	return limits.AccountUse{
		Sessions:    limits.Gauge{Used: sessions, Limit: account.Limits.Sessions},
		Results:     limits.Gauge{Used: results, Limit: account.Limits.Results},
		Connections: limits.Gauge{Used: conns, Limit: account.Limits.Connections},
		ByteRate:    limits.Gauge{Used: int64(g.flow(name, 0).average), Limit: account.Limits.ByteRate},
	}
}

// conns counts the lasting connections and the waiting requests of accounts.
type conns struct {
	mu sync.Mutex
	of map[string]int64 // has no zeros
}

// Slot is one of the connections of an account. The zero Slot is none.
type Slot struct{ account string }

// Connect counts a lasting connection or a waiting request, until Disconnect. One that resumes a
// session or a grant is never refused.
func (g *Guard) Connect(c *Caller, resumes bool) (Slot, error) {
	name, limit := c.account(), g.limits(c).Connections
	if name == "" {
		return Slot{}, nil
	}

	g.conns.mu.Lock()
	defer g.conns.mu.Unlock()
	if limit > 0 && g.conns.of[name] >= limit && !resumes {
		return Slot{}, overConnections(c, limit)
	}
	g.conns.of[name]++
	return Slot{name}, nil
}

// Disconnect frees a slot.
func (g *Guard) Disconnect(s Slot) {
	if s.account == "" {
		return
	}

	g.conns.mu.Lock()
	defer g.conns.mu.Unlock()
	g.conns.of[s.account]--
	if g.conns.of[s.account] == 0 {
		delete(g.conns.of, s.account)
	}
}

// CheckLogin returns an error if the caller's account has no room for another ZooKeeper client.
func (g *Guard) CheckLogin(v *fsm.View, c *Caller) error {
	switch use := g.Use(v, c.account()); {
	case use.Sessions.Reached():
		return OverSessions(c, use.Sessions.Limit)
	case use.Connections.Reached():
		return overConnections(c, use.Connections.Limit)
	}
	return nil
}

// checkSessions keeps a session out of the log if the state machine would refuse it.
func (g *Guard) checkSessions(c *Caller, r *op.Request) *op.Error {
	if _, opens := r.Op.(*op.OpenSession); !opens || g.limits(c).Sessions == 0 {
		return nil
	}
	if v := g.stateNow(); v != nil {
		return v.CheckSessions(r)
	}
	return nil
}

// CheckKey returns an error if the caller's account may store no response for a new idempotency
// key. o is nil for a recipe.
//
// Sequence numbers are never refused. Their responses go with the session's next write, and a
// release would wait behind a refused one until the account's keys have expired.
func (g *Guard) CheckKey(c *Caller, key *op.Key, o op.Op) error {
	limit := g.limits(c).Results
	if limit == 0 {
		return nil
	}

	v := g.stateNow()
	if v == nil {
		return nil
	}
	_, used := v.AccountUse(c.account())
	if _, repeats := v.Answer(&op.Request{Key: key}); used < limit || repeats || servesGrant(v, c, o) {
		return nil
	}
	return overLimit(c.account(), "results", limit, "bytes of responses that are stored for idempotency keys")
}

// servesGrant reports whether o ends or extends something that the caller holds. Unlike Finishes,
// it needs the grant to exist, or a loop of failing deletions could store keys without end.
func servesGrant(v *fsm.View, c *Caller, o op.Op) bool {
	switch x := o.(type) {
	case *op.CloseSession, *op.SetTimeout:
		return true
	case *op.Delete:
		s, held := v.Session(v.Owner(x.Path))
		return held && s.Account == c.account()
	case *op.Txn:
		return slices.ContainsFunc(x.Then, func(o op.Op) bool { return servesGrant(v, c, o) })
	}
	return false
}
