package coord

import (
	"context"
	"time"

	"github.com/coord-kv/coord/internal/protocol/frame"
)

// write sends messages and pings until the connection breaks. To have other members tried, it calls
// tryOthers if this one is silent, and search if it is full.
func (e *engine) write(ctx context.Context, l transport, tryOthers, search func()) {
	limit := e.writeLimit()
	var buf []byte
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		// One large write must not keep its buffer for the life of the connection.
		if cap(buf) > 16*batchBytes {
			buf = nil
		}
		message, probe, wait := e.outgoing(buf[:0], tryOthers, search)
		buf = message
		if wait < 0 || (probe && l.ping(limit) != nil) || (len(message) > 0 && l.write(message, limit) != nil) {
			// This makes read fail, after which serve cleans up.
			l.close()
			return
		}
		if len(message) > 0 {
			continue
		}
		timer.Reset(wait)
		select {
		case <-e.wake:
		case <-timer.C:
		case <-ctx.Done():
			return
		}
	}
}

// writeLimit returns how long a write may block. A session must have enough time left to find another member.
func (e *engine) writeLimit() time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.open == nil {
		return clientWrite
	}
	return min(clientWrite, e.lease.ttl/3)
}

// outgoing returns the next message, whether to send a WebSocket ping, and how long to wait at most if the message is empty.
// If wait is negative, the connection must be closed.
func (e *engine) outgoing(b []byte, tryOthers, search func()) (message []byte, probe bool, wait time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Now()
	wait = time.Hour
	until := func(t time.Time) { wait = min(wait, max(t.Sub(now), 0)) }
	if e.open != nil {
		e.wakeUp()
		e.p.upload.advance(now, e.lease.ttl)
		// Before the checks below: keep-alives go on while requests are held back, or the engine is leaving.
		b = e.pingSession(b, now)
		until(e.pinged.Add(e.lease.interval()))
		e.tellPhase()
	}
	if e.open != nil || e.p.busy() {
		var next time.Time
		probe, next = e.checkSilence(now)
		if e.quit != nil {
			return nil, false, -1
		}
		until(next)
		if e.checkSuspicion(now, until) {
			tryOthers()
		}
	}
	// After Goaway, no request is sent. The engine waits for open ones, because closing could make their outcome unknown.
	if !e.leaving.IsZero() {
		if e.p.idle() || !now.Before(e.leaving) {
			return nil, false, -1
		}
		until(e.leaving)
		return b, probe, wait
	}

	if e.search.due {
		e.search.due, e.search.running = false, true
		search()
	}
	if e.checkMove(now) {
		if e.quit != nil {
			return nil, false, -1
		}
		until(e.search.moveBy)
		return b, probe, wait
	}

	e.p.advanceRests(now, e.cfg.float, until)
	return e.p.take(b, batchBytes), probe, wait
}

// pingSession appends a keep-alive of the session to b if one is due.
func (e *engine) pingSession(b []byte, now time.Time) []byte {
	if now.Sub(e.pinged) < e.lease.interval() {
		return b
	}
	e.pinged = now
	id := e.p.id()
	e.lease.sent(id, now)
	return frame.Append(b, &frame.Ping{ID: id})
}
