package fsm

import (
	"cmp"

	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// A request that waits at a member has nodes in its client's session, which may last for hours. So that they don't outlive the request,
// the member opens a short request session for the request's claim (see claim.go), and keeps it alive. It ends in one of three ways:
//
//   - The member closes it, before it answers the client. The nodes stay.
//   - It expires or is killed, for example because the member has crashed. The claim is withdrawn.
//   - The claim is withdrawn or the client's session ends. The request session ends too.
//
// A request session has no nodes and no secret. It doesn't count for Limits.Sessions, because members limit their waiting requests.

// request is what a request session stands for. It is zero for other sessions.
type request struct {
	session op.SessionID // of the client
	claim   uint64
}

// requestSession is an entry in the index of request sessions.
type requestSession struct {
	request
	id op.SessionID
}

func compareRequestSessions(a, b requestSession) int {
	return cmp.Or(cmp.Compare(a.session, b.session), cmp.Compare(a.claim, b.claim), cmp.Compare(a.id, b.id))
}

func (r request) exists() bool { return r.claim != 0 }

// append appends nothing for other sessions, whose records keep the format of state version 5.
func (r request) append(b []byte) []byte {
	if !r.exists() {
		return b
	}
	return wire.Uint(wire.Uint(b, uint64(r.session)), r.claim)
}

// request decodes what request.append has appended. The client's session is older, so it is loaded already.
func (l *loader) request(r *wire.Reader) request {
	x := request{op.SessionID(r.Uint()), r.Uint()}
	if l.m.stateVersion < stateversion.RequestSessions || !x.exists() || !l.m.Alive(x.session) {
		r.Fail("impossible request of %s", x.session)
	}
	return x
}

// requestOf returns the request that the caller acts for, or zero.
func (m *machine) requestOf(c *caller) request {
	if m.stateVersion < stateversion.RequestSessions || c.session == 0 || c.claim == 0 {
		return request{}
	}
	return request{c.session, c.claim}
}

// account adds a session to the indexes that count it, or removes it.
func (m *machine) account(s *session, alive bool) {
	switch {
	case s.request.exists():
		include(&m.epoch, &m.requestSessions, requestSession{s.request, s.id}, alive)
	case alive:
		m.addUsage(s.client, 1, 0)
		m.countLogin(s.profile, +1)
	default:
		m.addUsage(s.client, -1, 0)
		m.countLogin(s.profile, -1)
	}
}

// clientSessions returns the number of sessions that count for Limits.Sessions.
func (s *state) clientSessions() int64 { return int64(s.sessions.Len() - s.requestSessions.Len()) }

// ClaimExpires reports whether the claim of the ephemeral node at path has a request session.
func (v *View) ClaimExpires(path string) bool {
	of := request{v.Owner(path), v.Claim(path)}
	for r := range v.State.(*state).requestSessions.Ascend(requestSession{request: of}) {
		return r.request == of
	}
	return false
}

// endRequests withdraws the claims of a session's waiting requests.
func (m *machine) endRequests(id op.SessionID) {
	var claims []uint64
	for r := range m.requestSessions.Ascend(requestSession{session: id}) {
		if r.session != id {
			break
		}
		claims = append(claims, r.claim)
	}
	if len(claims) > 0 {
		m.withdrawClaims(id, claims...)
	}
}

// closeRequestSessions ends the request sessions of a claim that was withdrawn.
func (m *machine) closeRequestSessions(of request) {
	var ids []op.SessionID
	for r := range m.requestSessions.Ascend(requestSession{request: of}) {
		if r.request != of {
			break
		}
		ids = append(ids, r.id)
	}
	for _, id := range ids {
		m.end(id, ClosedByOwner)
	}
}

// affected returns the session whose nodes the end of s may delete.
func (m *machine) affected(s *session) *session {
	if client, ok := m.sessions.Get(s.request.session); ok {
		return client
	}
	return s
}
