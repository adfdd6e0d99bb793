package zk

import (
	"context"
	"maps"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend/audit"
	"github.com/coord-kv/coord/op"
)

// admission applies the rules to a connection. A client can send credentials only when it has a session. So if the rules admit
// neither its certificate nor its address, it gets the session anyway, and is a stranger: it can only ping and log in.
//
// A stranger's new session costs one write, and its part of the write that expires it:
//
//  1. The state has it with the timeout of trialTime, and it gets no keep-alives. So it ends even if this member does.
//  2. A login sets the timeout that the client was told. Until then, no stranger can resume the session.
//  3. It counts in Server.strangers for loginTime or until the login, so hanging up doesn't make room for more.
//
// A stranger that resumes a session has its password, and so was admitted once; portable.go has the exception. It needs no room, so
// that a flood of new sessions ends no old one.
//
// Resuming extends a session, and clients reconnect for ever. So a member bars the session after a failed login,
// or after maxAttempts connections in a row without a login, and it then expires. Ending it at once would punish an operator who
// corrects a wrong rule within seconds. Resuming has to extend the session even before the login: after the handshake, the
// client counts itself as connected, and relies on its locks.
type admission struct {
	stranger atomic.Bool

	// These don't change after the handshake.
	giveRoom func()     // nil unless a stranger has opened the session
	deferred *op.Attach // nil unless the connection began as a detached one
}

const (
	loginTime = 10 * time.Second
	// maxLoginTime is for a new session. It is ZooKeeper's longest timeout by default.
	maxLoginTime = 40 * time.Second
	// maxStrangers is the size of Server.strangers. One address may have half.
	maxStrangers = 2000
	// strangerMark is the metadata of a session that a stranger has opened.
	strangerMark = "opened before the login"
	// maxAttempts is high, because a healthy client also hangs up before its login if its link is bad or the cluster is slow.
	maxAttempts = 10
)

// bar keeps strangers from resuming a session at this member. It is forgotten only at a login here or with the session, and lasts
// longer after each attempt. Otherwise a client could take turns with the members for ever.
type bar struct {
	attempts int         // connections that have ended without a login; a failed login counts as maxAttempts
	rules    *fsm.Access // any change lifts the bar
	until    time.Duration
	forAll   time.Duration // until then, no client may resume the session, whatever the rules are
}

// barForToken lets the session of an invalid token expire. Ending it, even after a delay, would
// pass its locks on while the client still works: it may have resumed at another member.
func (c *conn) barForToken() {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	if entry := c.s.bars[c.id]; !c.detached() {
		entry.forAll = c.s.now() + maxAttempts*max(loginTime, c.timeout)
		c.s.bars[c.id] = entry
	}
}

func (s *Server) barredForToken(id op.SessionID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now() < s.bars[id].forAll
}

// trialTime is how long the client of a new session has for its login. It asks its KDC only after the handshake, and ZooKeeper
// would wait for the session's timeout.
func trialTime(timeout time.Duration) time.Duration {
	return min(max(loginTime, timeout), maxLoginTime)
}

func (c *conn) reportStranger() {
	c.s.Metrics.AuthFailed("bad_hello")
	c.s.Guard.Failed(c.who, audit.Action{Op: "hello"}, &op.Error{Code: op.Unauthenticated})
}

// openForStranger opens a session, and returns it with the timeout that it will have after the login.
func (c *conn) openForStranger(ctx context.Context, v *fsm.View, o *op.OpenSession) (*op.SessionInfo, *refusal) {
	pool, client := &c.s.strangers, c.who.Client
	if !pool.TryTake(client, 1) {
		return nil, refuse(op.Overloaded, tooManyStrangers)
	}
	timer := time.AfterFunc(loginTime, func() { pool.Give(client, 1) })
	c.giveRoom = func() {
		if timer.Stop() {
			pool.Give(client, 1)
		}
	}
	timeout := negotiate(v, o.Timeout)
	o.Timeout, o.Metadata = trialTime(time.Duration(timeout)*time.Millisecond), []byte(strangerMark)
	info, no := c.changeSession(ctx, &op.Request{Op: o})
	if no == nil {
		info.Timeout = timeout
	}
	return info, no
}

// mayStrangerResume returns a refusal unless a stranger with the password may resume the session.
func (c *conn) mayStrangerResume(s fsm.Session) *refusal {
	if awaitsFirstLogin(s) {
		return refuse(op.SessionExpired, noLogin)
	}
	rules := c.s.Guard.Current()
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	if b := c.s.bars[s.ID]; b.rules == rules && c.s.now() < b.until {
		return refuse(op.Unauthenticated, notAdmitted, "error", "the session's client has failed to log in at this member, and the rules haven't changed since")
	}
	return nil
}

// awaitsFirstLogin reports whether a stranger has opened a session, and no login has set its timeout.
func awaitsFirstLogin(s fsm.Session) bool {
	return string(s.Metadata) == strangerMark && s.Revision == s.Epoch
}

// onTrial reports whether the session still has the timeout of trialTime.
func (c *conn) onTrial() bool { return c.giveRoom != nil && c.stranger.Load() }

// timeForLogin has no upper limit for a session that may hold locks.
func (c *conn) timeForLogin() time.Duration {
	if c.giveRoom != nil {
		return trialTime(c.timeout)
	}
	return max(loginTime, c.timeout)
}

// welcome admits a stranger if its identities now suffice. It waits for the leader. A stranger that stays one may have more credentials.
func (c *conn) welcome() *refusal {
	ctx, cancel := context.WithTimeout(context.Background(), c.s.Limits.RequestTimeout)
	defer cancel()
	switch {
	case c.detached():
		return c.attachIfOwner(ctx)
	case !c.stranger.Load():
		c.recordOwner(ctx, c.timeout)
		return c.recordAccount(ctx)
	case c.s.Guard.Admit(ctx, c.who, spec.ByRules) != nil:
		return nil
	}
	c.stranger.Store(false) // first, so that the write below is later than all frames that no leader has confirmed
	if c.giveRoom == nil {
		c.s.mu.Lock()
		delete(c.s.bars, c.id)
		c.s.mu.Unlock()
		return c.recordAccount(ctx)
	}
	c.giveRoom()
	info, no := c.setTimeout(ctx, c.timeout)
	if no != nil {
		return no
	}
	return c.checkTimeout(info)
}

// recordAccount makes listings show the client's account, which the state notes whenever the
// timeout is set. The connection goes on if that write fails, and its next login tries again.
func (c *conn) recordAccount(ctx context.Context) *refusal {
	v := c.s.view()
	if v == nil || !hasScheme(c.who.Auth, "user") {
		return nil
	}
	changesTimeout := negotiate(v, c.timeout) != c.timeout.Milliseconds() // the limits have changed
	if s, alive := v.Session(c.id); !alive || s.Account != "" || changesTimeout {
		return nil
	}

	// With the epoch, the write can't replace a timeout that a later connection has negotiated.
	o := &op.SetTimeout{Session: c.id, Timeout: c.timeout}
	info, no := c.changeSession(ctx, &op.Request{Session: c.id, Epoch: c.epoch, Op: o})
	if no != nil {
		c.warn("couldn't record the account of a ZooKeeper session, so listings don't show it", no.attrs...)
		return nil
	}
	return c.checkTimeout(info)
}

// checkTimeout returns a refusal if the session has a shorter timeout than the client was told in the handshake.
func (c *conn) checkTimeout(s *op.SessionInfo) *refusal {
	if s.Timeout < c.timeout.Milliseconds() {
		return refuse(op.BadRequest, noSession, "error", "the limit session_max has changed during the login")
	}
	return nil
}

// turnAwayStranger is for a closed connection.
func (c *conn) turnAwayStranger() {
	if !c.stranger.Load() || c.timeout == 0 { // the last: it has got no session
		return
	}
	if c.ending.reason == noLogin {
		c.reportStranger()
	}
	if c.giveRoom != nil || c.deferred != nil {
		return
	}
	rules := c.s.Guard.Current()
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	b := c.s.bars[c.id]
	b.attempts++
	if c.ending.denies {
		b.attempts = max(b.attempts, maxAttempts)
	}
	if b.attempts >= maxAttempts {
		b.rules, b.until = rules, c.s.now()+time.Duration(b.attempts)*c.timeForLogin()
	}
	c.s.bars[c.id] = b
}

// forgetBars removes those of the sessions that have ended.
func (s *Server) forgetBars(v *fsm.View) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.bars, func(id op.SessionID, _ bar) bool { return !v.Alive(id) })
}
