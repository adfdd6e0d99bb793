package zk

import (
	"context"
	"maps"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/op"
)

// The limits of an account apply at the login, when the client already has its session. The protocol
// has no "try later". After AuthFailed, a healthy client would give up for good. After the end of its
// session, a leaked one would open the next, in an endless loop of writes. So instead:
//
//  1. The member closes the connection, and notes the session in Server.refused.
//  2. The client tries to resume the session at each member in turn. A member with room admits it,
//     and the others note it too.
//  3. While the account has no room, a member closes each handshake for a noted session without a
//     response or a write. The session expires, but its client isn't told, and so opens no other.
//  4. Once there is room, the client resumes its session. If that has expired, it opens a new one.
//
// Only a session that the account doesn't have yet, and that holds nothing, is ever refused. It
// counts for no account. A client that replaces its session by itself still costs a few writes each
// time; Curator does that once in each session timeout.

// refusedLogin is an entry of Server.refused.
type refusedLogin struct {
	who  *access.Caller
	last time.Duration // of the client's latest attempt
}

const (
	// A client that is forgotten only costs another session.
	maxRefused  = 20_000
	keepRefused = 5 * time.Minute

	// maxLoginPause slows a loop of new sessions. Waiting for the rate instead could take so long
	// that the clients of a large fleet give up their connections when it starts.
	maxLoginPause = time.Second
)

// established reports whether a session passes all limits of its account.
func established(v *fsm.View, id op.SessionID) bool {
	s, _ := v.Session(id)
	return s.Account != "" || s.EphemeralCount() > 0
}

// joinAccount counts the connection for the account of who, and reports whether the account had room.
func (c *conn) joinAccount(who *access.Caller) bool {
	v := c.s.view()
	isNew := v != nil && !established(v, c.id)
	pause := min(maxLoginPause, c.timeout/4)

	var err error
	if isNew {
		err = c.s.Guard.CheckLogin(v, who)
	}
	if err == nil {
		c.slot, err = c.s.Guard.Connect(who, !isNew)
	}
	if err != nil {
		c.refuseLogin(who)
		c.pausedUntil = c.s.now() + keepRefused // beyond the close
		time.AfterFunc(pause, func() { c.close(accountFull, "error", err) })
		return false
	}

	if isNew && c.s.Guard.LogsInTooOften(who) {
		c.pause(pause)
	}
	return true
}

// refuseLogin prepares the session for steps 2 and 3.
func (c *conn) refuseLogin(who *access.Caller) {
	c.s.mu.Lock()
	if len(c.s.refused) < maxRefused && !c.detached() { // a detached client may not be the owner
		c.s.refused[c.id] = refusedLogin{who, c.s.now()}
	}
	c.s.mu.Unlock()

	// Other members would report a session on trial as expired. This write is still the stranger's,
	// so it doesn't give the session to the account.
	if c.onTrial() {
		c.giveRoom()
		ctx, cancel := context.WithTimeout(context.Background(), c.s.Limits.RequestTimeout)
		defer cancel()
		if _, no := c.setTimeout(ctx, c.timeout); no != nil {
			c.close(no.reason, no.attrs...)
		}
	}
}

// stillRefused returns the refusal of step 3, or nil.
func (s *Server) stillRefused(v *fsm.View, id op.SessionID) *refusal {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, noted := s.refused[id]
	if !noted || established(v, id) {
		return nil
	}

	s.refused[id] = refusedLogin{r.who, s.now()}
	if err := s.Guard.CheckLogin(v, r.who); err != nil {
		return refuse(op.RateLimited, accountFull, "error", err)
	}
	return nil
}

// forgetRefused removes the clients that have given up, or that some member has admitted.
func (s *Server) forgetRefused(v *fsm.View) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	maps.DeleteFunc(s.refused, func(id op.SessionID, r refusedLogin) bool {
		return now-r.last > keepRefused || established(v, id)
	})
}

// awaitByteRate makes the reader wait before it takes a large write. In the inbox, waiting writes
// would use up the account's memory for bodies, and so stop its holders too.
//
// The client gets no response meanwhile, and Curator gives up its locks if that lasts. So a holder's
// write waits only for a short time.
func (c *conn) awaitByteRate(bytes int) {
	c.mu.Lock()
	who := c.who
	c.mu.Unlock()

	due := c.s.now() + c.timeout/4
	for c.s.Guard.CheckBytes(who, bytes) != nil && (c.s.now() < due || !c.mayHold()) {
		if !c.pauseReader(overByteRate) {
			return
		}
	}
	c.s.Guard.ChargeBytes(who, bytes)
}

func (c *conn) mayHold() bool {
	v := c.s.view()
	if v == nil {
		return true
	}
	s, _ := v.Session(c.id)
	return s.EphemeralCount() > 0
}

// pauseReader waits for a moment, and reports whether the connection still takes frames.
func (c *conn) pauseReader(limit *reason) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.retryLaterLocked(limit)
	c.changed.Wait()
	return c.state.Load() == open
}
