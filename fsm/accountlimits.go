package fsm

import (
	"strings"

	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// The state stores the limits of accounts, and front ends apply them (internal/frontend/access). Only
// sessions are also checked here, so that a burst can't exceed their limit.

func (m *machine) limitAccount(x *op.LimitAccount) *op.Error {
	account, exists := m.access.Account(x.Name)
	switch {
	case m.stateVersion < stateversion.AccountLimits:
		return &op.Error{Code: op.Unsupported}
	case !exists:
		return &op.Error{Code: op.NoNode}
	}

	setUnlessNegative(&account.Rate, x.Rate)
	setUnlessNegative(&account.Limits.Sessions, x.Sessions)
	setUnlessNegative(&account.Limits.Results, x.Results)
	setUnlessNegative(&account.Limits.Connections, x.Connections)
	setUnlessNegative(&account.Limits.ByteRate, x.ByteRate)
	m.putAccount(account)
	return nil
}

func setUnlessNegative[T int32 | int64](limit *T, n T) {
	if n >= 0 {
		*limit = n
	}
}

// AccountUse returns the number of an account's sessions and leases, including those of ZooKeeper's
// clients, and the bytes of its stored responses.
func (v *View) AccountUse(name string) (sessions, results int64) {
	s := v.State.(*state)
	results, _ = s.answerShare("user:" + name)
	return s.accountSessions(name), results
}

func (s *state) accountSessions(name string) int64 {
	own, _ := s.clients.Get("user:" + name)
	logins, _ := s.logins.Get(name)
	return own.sessions + logins
}

// countLogin records that a session with this profile was added (+1) or removed (-1).
func (m *machine) countLogin(p *profile, by int64) {
	if name := p.accountName(); p.zooKeeper && name != "" && p.client != "user:"+name {
		addCount(&m.logins, name, by)
	}
}

// CheckSessions returns rate_limited if r would open a session beyond the limit of its account. The
// refusal uses up no key or sequence number, so the same request can succeed later.
func (v *View) CheckSessions(r *op.Request) *op.Error { return v.State.(*state).checkSessions(r) }

func (s *state) checkSessions(r *op.Request) *op.Error {
	x, opens := r.Op.(*op.OpenSession)
	if !opens {
		return nil
	}

	name := strings.TrimPrefix(clientOf(r.Auth), "user:")
	account, _ := s.access.Account(name)
	limit := account.Limits.Sessions
	if limit == 0 || s.accountSessions(name) < limit {
		return nil
	}

	// None of these adds a session that counts.
	_, takesOver := s.predecessor(x, r.Auth)
	_, repeats := s.Answer(r)
	if forRequest := r.Session != 0 && r.Claim != 0; takesOver || repeats || forRequest {
		return nil
	}
	return &op.Error{Code: op.RateLimited, Limit: limit, Have: s.accountSessions(name) + 1}
}
