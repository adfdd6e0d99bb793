package zk

import (
	"bytes"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// TestMargins cuts a member off at many moments, under clients that send at different intervals and get notifications all the time.
func TestMargins(t *testing.T) {
	testenv.Long(t)
	const step = timeout / 60
	for _, every := range []time.Duration{step, timeout/3 - 5*step, timeout / 3, timeout * 2 / 3, timeout * 9 / 10} {
		for cut := timeout; cut < timeout+max(every, timeout/3); cut += timeout / 13 {
			run(t, nil, func(w *world) {
				w.admin(&op.Create{Path: "/a"})
				c, begin := w.connect(), time.Now()
				c.call(jute.OK, jute.OpAddWatch, jute.AppendInt(text("/a"), 0))
				time.AfterFunc(cut, func() { w.cutOff.Store(true) })
				var lastFrame, closedAt atomic.Int64
				go func() {
					for _, err := c.Receive(); err == nil; _, err = c.Receive() {
						lastFrame.Store(int64(time.Since(begin)))
					}
					closedAt.Store(int64(time.Since(begin)))
				}()
				for at := step; w.alive(c) && at < 4*timeout; at += step {
					time.Sleep(step)
					if at%every == 0 {
						c.Write(frame(jute.OpPing, nil))
					}
					w.admin(&op.Set{Path: "/a", If: op.Always})
				}
				expired := time.Since(begin)
				last := time.Duration(lastFrame.Load())
				shut := time.Duration(closedAt.Load())
				usual := every <= timeout/3
				switch {
				case w.alive(c) || shut < cut || shut >= expired:
					w.Errorf("every %s, cut at %s: closed at %s, expired at %s", every, cut, shut, expired)
				case usual && shut-cut < timeout/3-2*step:
					w.Errorf("every %s: a stall of %s closes the connection", every, shut-cut)
				case usual && expired-shut < timeout/3-step:
					w.Errorf("every %s: the client has %s to find another member", every, expired-shut)
				case usual && last+timeout*2/3 > expired:
					w.Errorf("every %s: the client would wait for a frozen member until %s, expired at %s", every, last+timeout*2/3, expired)
				}
				w.expectEnded(unconfirmed, 1)
			})
		}
	}
}

// TestQuietClient: a client that pings late keeps its connection, and gets its notifications meanwhile.
func TestQuietClient(t *testing.T) {
	run(t, nil, func(w *world) {
		c := w.connect()
		c.call(jute.OK, jute.OpAddWatch, jute.AppendInt(text("/"), 0))
		for range 3 {
			time.Sleep(timeout * 3 / 4)
			w.admin(&op.Set{Path: "/", If: op.Always})
			if got := describe(c.next()); got != "changed /" {
				w.Errorf("notification after a Set of / = %q, want \"changed /\"", got)
			}
			c.call(jute.OK, jute.OpPing, nil)
		}
	})
}

// pingAlways pings until the connection ends.
func (c *client) pingAlways() {
	var pinger sync.WaitGroup
	c.w.Cleanup(pinger.Wait)
	pinger.Go(func() {
		for err := error(nil); err == nil; _, err = c.Write(frame(jute.OpPing, nil)) {
			time.Sleep(timeout / 3)
		}
	})
}

// TestSlowLink: the pings of a client count while replies wait for its link. A write among these responses doesn't time out.
func TestSlowLink(t *testing.T) {
	const reads = 400
	run(t, nil, func(w *world) {
		w.admin(&op.Create{Path: "/big", Data: make([]byte, 100_000)})
		c, release := w.connect(), w.holdNextWrite()
		c.Send(jute.OpSetData, set("/", nil))
		for range reads {
			c.Send(jute.OpGetData, read("/big", false))
		}
		c.Send(jute.OpSetData, set("/", nil))
		c.Flush()
		release()
		c.pingAlways()
		for i := range int32(reads + 2) {
			if r := c.next(); r.Xid != i+1 || r.Code != jute.OK {
				w.Fatalf("reply %d = %+v, want that xid and the code OK", i+1, r)
			}
			time.Sleep(w.server.Limits.RequestTimeout * 2 / reads)
			if used := w.server.pools.Answers.Usage().Used; used > 250_000 {
				w.Fatalf("its responses take %d bytes", used)
			}
		}
	})
}

// TestSlowLinkToCutOffMember: replies that are still on their way would make the client trust the connection after its session.
func TestSlowLinkToCutOffMember(t *testing.T) {
	run(t, nil, func(w *world) {
		w.admin(&op.Create{Path: "/big", Data: make([]byte, 1<<20)})
		c := w.connect()
		w.cutOff.Store(true)
		c.Write(frame(jute.OpGetData, read("/big", false)))
		c.pingAlways()
		for err := error(nil); err == nil; _, err = c.Read(make([]byte, 1000)) {
			time.Sleep(time.Second / 10)
		}
		if !w.alive(c) || w.resets.Load() != 1 {
			w.Errorf("the session is alive: %t; %d connections were reset", w.alive(c), w.resets.Load())
		}
	})
}

// TestBacklogKeepsNoSession: a request counts when it arrives, not when its turn comes.
func TestBacklogKeepsNoSession(t *testing.T) {
	run(t, nil, func(w *world) {
		w.addAccount(1)
		c := w.connect()
		c.call(jute.OK, jute.OpAuth, digest(token))
		go io.Copy(io.Discard, c.Conn.Conn)

		// A sweep can miss a connection that is just retrying. Without this offset, each sweep
		// would have the same virtual time as a retry.
		time.Sleep(time.Millisecond)

		c.Write(bytes.Repeat(frame(jute.OpSetData, set("/", nil)), 100))
		time.Sleep(timeout*2/3 + time.Second/4)
		w.expectEnded(overRate, 1)
		time.Sleep(timeout / 2)
		if w.alive(c) {
			w.Error("the session doesn't expire")
		}
	})
}

// TestWriteWithoutResult: the client pings and the leader confirms that, but a write is lost.
func TestWriteWithoutResult(t *testing.T) {
	run(t, nil, func(w *world) {
		c := w.connect()
		w.holdNextWrite()
		c.Write(frame(jute.OpSetData, set("/", nil)))
		c.pingAlways()
		time.Sleep(w.server.Limits.RequestTimeout - time.Second/4)
		if len(w.server.connected()) != 1 {
			w.Error("the connection ends early")
		}
		c.expectClosed()
		w.expectEnded(writeTimedOut, 1)
	})
}
