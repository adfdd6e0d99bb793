package zk

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// session keeps a client's session alive, and disconnects the client when the session is in danger.
// With a long timeout, staleGrace ends the connection earlier.
//
// Let T be the timeout, and c the arrival of the newest frame whose keep-alive the leader has confirmed. The session lives until
// c+T, under any leader. Most clients ping after T/3, and give up a connection after 2T/3 without a frame of any kind. Therefore:
//
//  1. An unconfirmed frame starts a keep-alive when c is T/6 old.
//  2. While a frame is unconfirmed, nothing is sent from c+T/3 on. So the client gives up by c+T, even if this member freezes.
//     A quiet client still gets its notifications.
//  3. While a keep-alive waits, the connection is closed halfway between the first attempt and c+T, but not before c+2T/3. A member
//     can't tell a stall of the whole cluster from being cut off, and the client needs the rest of the time to find another one.
//  4. In any case, it is closed just before c+T.
//  5. If a request waits for a rate or a share, it is closed after 2T/3 without a frame. Some clients don't ping while a request
//     is open, and would lose their sessions.
//
// The rules of package liveness don't fit: they rely on clients that count from the time when they sent a ping.
type session struct {
	// These don't change after the handshake.
	id      op.SessionID
	timeout time.Duration
	began   time.Duration

	epoch uint64 // 0 while the connection is detached; the owner changes it under conn.mu

	heard   atomic.Int64 // when the newest frame arrived
	closing atomic.Bool  // a closeSession is submitted, and no request may follow

	// These are guarded by conn.mu.
	confirmed  time.Duration // c
	confirming bool          // a keep-alive is in progress
	asked      time.Duration // start of the first keep-alive since the last confirmation; 0 if there is none
	lastEpoch  uint64        // of the session, as far as this member has applied it
	moved      time.Duration // when another connection attached the session; 0 if none has

	// Only the sweep uses these.
	results      uint64        // queue.decided at the last sweep
	withoutSince time.Duration // since when writes have waited without any result
}

// movedDelay is how long the old connection of a session stays open on another member. Without it, a client that reconnects at
// once and a test that ends the session from outside would take it from each other for a long time.
const movedDelay = time.Second

// begin takes the session of a handshake that began at start.
func (c *conn) begin(s *op.SessionInfo, start time.Duration) {
	c.id = s.ID
	c.epoch = s.Epoch
	c.timeout = time.Duration(s.Timeout) * time.Millisecond
	c.confirmed = start
	c.began, c.queue.nextSeq = start, s.NextSeq
	c.withoutSince = c.hear()
}

// hear records that a frame has arrived, and returns the time.
func (c *conn) hear() time.Duration {
	now := c.s.now()
	c.heard.Store(int64(now))
	return now
}

// keepAlive starts a keep-alive if one is due.
func (c *conn) keepAlive(now time.Duration) {
	c.mu.Lock()
	heard := time.Duration(c.heard.Load())
	// Only a frame that isn't confirmed yet starts one. The member must not keep a silent client's session alive.
	due := !c.confirming && !c.closing.Load() && heard > c.confirmed && now-c.confirmed >= c.timeout/6
	if due && c.asked == 0 {
		c.asked = now
	}
	c.confirming = c.confirming || due
	c.mu.Unlock()
	if !due {
		return
	}
	if c.onTrial() || c.detached() { // the session must not be extended before the login
		c.confirm(heard, nil)
		return
	}
	// The timeout's callback would cost a linearizable read, and so double the time on a slow network. The timeout is known from
	// the handshake, and a member that falls behind becomes stale and refuses keep-alives.
	c.s.Member.KeepAliveHeard(c.id, now-heard, func(err error) { c.confirm(heard, err) }, nil)
}

// confirm ends a keep-alive. After a failure, the next sweep starts another one.
func (c *conn) confirm(heard time.Duration, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.confirming = false
	if err == nil {
		c.confirmed, c.asked = max(c.confirmed, heard), 0
		// Output may have been held for this confirmation.
		c.wakeLocked()
	}
}

// mustHoldLocked reports whether output has to wait for a confirmation.
func (c *conn) mustHoldLocked(now time.Duration) bool {
	age, unconfirmed := now-c.confirmed, time.Duration(c.heard.Load()) > c.confirmed
	return !c.closing.Load() && (age >= c.timeout || (age >= c.timeout/3 && unconfirmed))
}

// overdue returns why the connection must be closed, or nil.
func (c *conn) overdue(now time.Duration) *reason {
	// The time counts from the last result, not from a write's arrival, so a long pipeline that advances isn't cut off.
	if n := c.queue.decided.Load(); n != c.results || n == c.queue.submitted.Load() {
		c.results, c.withoutSince = n, now
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	expiry := c.confirmed + c.timeout
	// The next sweep would come after the expiry.
	tooLate := now >= expiry-sweepInterval
	switch {
	case c.moved != 0 && now-c.moved >= movedDelay:
		return sessionMoved
	case c.stranger.Load() && now-c.began >= c.timeForLogin():
		return noLogin
	case now-c.withoutSince >= c.s.Limits.RequestTimeout:
		return writeTimedOut
	case c.asked != 0 && (tooLate || now >= max(expiry-c.timeout/3, (c.asked+expiry)/2)):
		return unconfirmed
	case c.waitsFor != nil && now-time.Duration(c.heard.Load()) >= c.timeout*2/3:
		return c.waitsFor
	case tooLate && c.transfers(now):
		return slowTransfer
	case tooLate:
		return silent
	}
	return nil
}

// transfers reports whether an unfinished request or response still moves. As in ZooKeeper, only complete frames keep a session alive.
func (c *conn) transfers(now time.Duration) bool {
	last := time.Duration(max(c.in.progress.Load(), c.out.progress.Load()))
	return last != 0 && now-last < c.timeout/2
}

func (c *conn) sessionChanged(s fsm.SessionChange) {
	switch {
	case s.Ended && c.onTrial(): // the leader can be faster than the sweep
		c.close(noLogin)
	case s.Ended && !c.closing.Load(): // otherwise the client waits for the response to closeSession
		c.close(sessionEnded)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastEpoch = max(c.lastEpoch, s.Epoch)
	c.noteMoveLocked()
}

// setEpoch is for a detached connection that has attached its session.
func (c *conn) setEpoch(epoch uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.epoch = epoch
	c.noteMoveLocked()
}

func (c *conn) noteMoveLocked() {
	if c.epoch != 0 && c.lastEpoch > c.epoch && c.moved == 0 {
		c.moved = c.s.now()
	}
}

// closeSessionIfAsked executes a closeSession that has arrived on a connection that is closed now. Some clients don't wait for
// its response. It has no sequence number, because the writes before it may be lost.
func (c *conn) closeSessionIfAsked() {
	if !c.in.askedToEnd || !c.mayRequest() {
		return
	}
	if v := c.s.view(); v != nil && !v.Alive(c.id) {
		return
	}
	go func() { // a member that stops doesn't wait for a majority because of it
		ctx, cancel := context.WithTimeout(context.Background(), c.s.Limits.RequestTimeout)
		defer cancel()
		res := c.s.Guard.Do(ctx, c.who, &op.Request{Session: c.id, Op: &op.CloseSession{Session: c.id}})
		if res.Err != nil && res.Err.Code != op.SessionExpired {
			c.warn("couldn't close the session of a ZooKeeper client that has gone; it will expire", "error", res.Err.Error())
		}
	}()
}
