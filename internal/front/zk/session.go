package zk

import (
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// session keeps a client's session alive, and disconnects the client before the session can expire.
//
// Let T be the timeout, and c the time of the newest frame whose keep-alive the leader has confirmed. The session lives until
// c+T. A client gives up a connection after 2T/3 without a frame of any kind. Therefore:
//
//   - A ping starts a keep-alive, and is answered when that is confirmed. Other frames start one when c is T/6 old.
//   - Nothing is sent while c is T/3 old. So the client gives up before c+T, even if this member stands still.
//   - The connection is closed when c is 2T/3 old, which leaves the client T/3 to find another member.
//
// The rules of package liveness don't fit: they rely on clients that count from the time when they sent a ping.
type session struct {
	// These don't change after the handshake.
	id      op.SessionID
	epoch   uint64
	timeout time.Duration
	began   time.Duration

	heard atomic.Int64 // when the reader last worked on a frame

	// These are guarded by conn.mu.
	confirmed  time.Duration // c
	confirming bool          // a keep-alive is in progress
	pings      int           // that wait for a keep-alive
	pongs      int           // pings that can be answered
	moved      time.Duration // when another connection attached the session; 0 if none has
	ending     bool          // the client has asked to close the session
}

// movedDelay is how long the old connection of a session stays open on another member. Without it, a client that reconnects at
// once and a test that ends the session from outside would take it from each other for a long time.
const movedDelay = time.Second

// begin takes the session of a handshake that began at start.
func (c *conn) begin(s *op.SessionInfo, start time.Duration) {
	c.id, c.epoch, c.timeout, c.confirmed = s.ID, s.Epoch, time.Duration(s.Timeout)*time.Millisecond, start
	c.began, c.writes.next = start, s.NextSeq
	c.hear()
}

// hear records that the client is active, and returns the time.
func (c *conn) hear() time.Duration {
	now := c.s.now()
	c.heard.Store(int64(now))
	return now
}

func (c *conn) ping(now time.Duration) {
	c.mu.Lock()
	c.pings++
	c.mu.Unlock()
	c.keepAlive(now)
	c.shrink()
}

// keepAlive starts a keep-alive if one is due.
func (c *conn) keepAlive(now time.Duration) {
	c.mu.Lock()
	heard, pings := time.Duration(c.heard.Load()), c.pings
	due := !c.confirming && !c.ending && (pings > 0 || heard > c.confirmed && now-c.confirmed >= c.timeout/6)
	c.confirming = c.confirming || due
	c.mu.Unlock()
	if !due {
		return
	}
	// The second callback follows a linearizable read, which also proves that this member isn't behind.
	c.s.Member.KeepAliveHeard(c.id, now-heard, func(err error) {
		if err != nil {
			c.confirm(0, 0)
		}
	}, func(_ time.Duration, err error) {
		if err != nil {
			c.confirm(0, 0)
		} else {
			c.confirm(heard, pings)
		}
	})
}

// confirm ends a keep-alive. After a failure, the next sweep starts another one.
func (c *conn) confirm(heard time.Duration, pings int) {
	c.mu.Lock()
	c.confirming, c.confirmed, c.pings, c.pongs = false, max(c.confirmed, heard), c.pings-pings, c.pongs+pings
	c.mu.Unlock()
	if heard > 0 {
		c.wake()
	}
}

// answerPings shows no zxid that could be ahead of a notification.
func (c *conn) answerPings() {
	for c.hasRoom(0) && c.takePong() {
		zxid := c.out.zxid
		if !c.watching.Load() && !c.hasNotes() {
			if v := c.s.view(); v != nil {
				zxid = v.Zxid()
			}
		}
		c.endFrame(c.beginReply(jute.XidPing, zxid, jute.OK))
	}
}

func (c *conn) takePong() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pongs == 0 {
		return false
	}
	c.pongs--
	return true
}

// mustHoldLocked reports whether output has to wait for a confirmation.
func (c *conn) mustHoldLocked(now time.Duration) bool {
	return !c.ending && now-c.confirmed >= c.timeout/3
}

// overdue reports whether the connection must be closed.
func (c *conn) overdue(now time.Duration) bool {
	oldest := time.Duration(c.writes.oldest.Load())
	c.mu.Lock()
	defer c.mu.Unlock()
	return now-c.confirmed >= c.timeout*2/3 || c.moved != 0 && now-c.moved >= movedDelay ||
		oldest != 0 && now-oldest >= c.s.Limits.RequestTimeout
}

// expectEnd keeps the connection open when the session ends, for the reply to closeSession.
func (c *conn) expectEnd() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ending = true
}

func (c *conn) sessionChanged(s fsm.SessionChange) {
	c.mu.Lock()
	gone := s.Ended && !c.ending
	if s.Epoch > c.epoch && c.moved == 0 {
		c.moved = c.s.now()
	}
	c.mu.Unlock()
	if gone {
		c.close()
	}
}
