package zk

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unique"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

func frame(o jute.Opcode, body []byte) []byte {
	return jute.EndFrame(append(jute.AppendInt(jute.AppendInt(jute.BeginFrame(nil), 1), o), body...), 0)
}

func multi(o jute.Opcode, bodies ...[]byte) (b []byte) {
	for _, body := range bodies {
		b = append(appendMultiHeader(b, o, -1), body...)
	}
	return appendMultiEnd(b)
}

func TestBadFrames(t *testing.T) {
	run(t, nil, func(w *world) {
		for _, n := range []int{-1, 0, headerBytes - 1, jute.DefaultMaxFrame + 1} {
			c := w.connect()
			c.Write(jute.AppendInt(nil, n))
			c.expectClosed()
		}
		cut := w.connect()
		cut.Write(frame(jute.OpSetData, set("/", make([]byte, 100_000)))[:50_000])
		cut.expectClosedWithin(timeout - time.Second/4)

		c := w.connect()
		c.call(jute.MarshallingError, jute.OpGetData, text("/"))
		c.call(jute.MarshallingError, jute.OpCreate, jute.AppendInt(text("/a"), 1<<31-1))
		c.call(jute.MarshallingError, jute.OpMulti, multi(jute.OpGetData, read("/", false)))
		c.call(jute.BadArguments, jute.OpCreate, newNode("/a", 200))
		c.call(jute.BadArguments, jute.OpCreateTTL, jute.AppendLong(newNode("/a", jute.Persistent), int64(-1)))
		c.call(jute.BadArguments, jute.OpCreateTTL, jute.AppendLong(newNode("/a", jute.PersistentWithTTL), int64(1<<63-1)))
		c.call(jute.ReconfigDisabled, jute.OpReconfig, nil)
		c.call(jute.Unimplemented, 500, nil)
		c.expectClosed()
		if got := w.word("GET / HTTP/1.1\r\n\r\n"); got != "" {
			w.Errorf("the answer to an HTTP request = %q, want none", got)
		}
	})
}

func TestXidOfPing(t *testing.T) {
	run(t, nil, func(w *world) {
		c := w.connect()
		c.Write(frame(jute.OpPing, nil))
		if got := c.next().Xid; got != jute.XidPing {
			w.Errorf("a ping with the xid 1 gets the xid %d, want %d", got, jute.XidPing)
		}
	})
}

func TestLargeRequestsAndReplies(t *testing.T) {
	run(t, nil, func(w *world) {
		c := w.connect()
		for _, n := range []int{0, minInput, largeFrame - 30, largeFrame, maxInput, 1_000_000} {
			data := bytes.Repeat([]byte{byte(n)}, n)
			c.call(jute.OK, jute.OpSetData, set("/", data))
			if reply, _ := c.call(jute.OK, jute.OpGetData, read("/", false)); !bytes.Equal(reply.Body.Buffer(), data) {
				w.Errorf("%d bytes come back differently", n)
			}
		}
		var reads, creates [][]byte
		for i := range 6000 {
			reads, creates = append(reads, read("/", false)), append(creates, newNode(fmt.Sprint("/n", i), jute.Persistent))
		}
		c.call(jute.BadArguments, jute.OpMultiRead, multi(jute.OpGetData, reads...))
		c.call(jute.OK, jute.OpMulti, multi(jute.OpCreate, creates...))
		if reply, _ := c.call(jute.OK, jute.OpGetChildren, read("/", false)); len(reply.Body.Strings()) != 6001 {
			w.Error("children are missing")
		}
	})
}

// TestClientThatNeverReads: its responses and notifications take bounded memory, and other clients go on.
func TestClientThatNeverReads(t *testing.T) {
	testenv.Long(t)
	run(t, nil, func(w *world) {
		w.server.pools.Notifications.Total = freeNoteBytes
		long := "/" + strings.Repeat("x", 8000)
		w.admin(&op.Create{Path: long, Data: make([]byte, 1<<20)})
		greedy := w.connect()
		deaf := w.connect()
		other := w.connect()
		for range 100 {
			greedy.Send(jute.OpGetData, read(long, false))
		}
		go greedy.Flush()
		synctest.Wait()
		if used := w.server.pools.Answers.Usage().Used; used != 0 {
			w.Errorf("its responses count as %d bytes, although they aren't copies", used)
		}
		deaf.call(jute.OK, jute.OpAddWatch, jute.AppendInt(text(long), 0))
		for range 3 * freeNoteBytes / len(long) {
			other.call(jute.OK, jute.OpSetData, set(long, nil))
		}
		synctest.Wait()
		if n := len(w.server.connected()); n != 2 {
			w.Errorf("connected() has %d clients after notifications piled up for one that never reads, want 2", n)
		}
		for range 5 {
			time.Sleep(timeout / 4)
			other.call(jute.OK, jute.OpPing, nil)
		}
		if n, used := len(w.server.connected()), w.server.pools.Answers.Usage().Used; n != 1 || used != 0 {
			w.Errorf("in the end, %d clients are connected and hold %d bytes", n, used)
		}
	})
}

// TestClientThatPingsButNeverReads: it doesn't hold its responses and their views for ever.
func TestClientThatPingsButNeverReads(t *testing.T) {
	run(t, nil, func(w *world) {
		w.connect().pingAlways()
		time.Sleep(w.server.Limits.WriteTimeout + timeout)
		w.expectEnded(notReading, 1)
	})
}

// TestClientThatWritesBeforeItReads: a full inbox and a full output don't wait for each other.
func TestClientThatWritesBeforeItReads(t *testing.T) {
	run(t, nil, func(w *world) {
		c, path := w.connect(), "/"+strings.Repeat("x", 100)
		n := 3 * maxInbox / len(path)
		for range n {
			c.Send(jute.OpExists, read(path, false))
		}
		if err := c.Flush(); err != nil {
			w.Fatal(err)
		}
		for range n {
			c.next()
		}
	})
}

// TestInboxIsBounded: the backlog of a client that doesn't read stays in its socket.
func TestInboxIsBounded(t *testing.T) {
	run(t, nil, func(w *world) {
		w.admin(&op.Create{Path: "/big", Data: make([]byte, 1<<20)})
		go w.connect().Write(bytes.Repeat(frame(jute.OpGetData, read("/big", false)), 200_000))
		synctest.Wait()
		if in, out := w.server.pools.Bodies.Usage().Used, w.server.pools.Answers.Usage().Used; in < maxInbox/2 || in > 2*maxInbox || out > 2*maxOutput {
			w.Errorf("its requests count as %d bytes, and its responses as %d", in, out)
		}
	})
}

// copyBytes is the size of a value that a response copies.
const copyBytes = 10_000

// readCopies returns a multiRead whose response has n copies of the root's value.
func readCopies(n int) []byte {
	return multi(jute.OpGetData, slices.Repeat([][]byte{read("/", false)}, n)...)
}

// TestStalledNeighbours: clients that stand still in a frame make way for a healthy one of their address, and only then.
func TestStalledNeighbours(t *testing.T) {
	for o, body := range map[jute.Opcode][]byte{jute.OpMultiRead: readCopies(100), jute.OpSetData: set("/", make([]byte, 1_000_000))} {
		run(t, func(c *Config) { c.Limits.AnswerBytes, c.Limits.BodyBytes = 4<<20, 4<<20 }, func(w *world) {
			w.admin(&op.Set{Path: "/", Data: make([]byte, copyBytes), If: op.Always})
			idle := w.resume(zkclient.Session{Timeout: time.Minute})
			for range 3 {
				request := frame(o, body)
				w.resume(zkclient.Session{Timeout: time.Minute}).Write(request[:min(len(request), 999_000)])
			}
			time.Sleep(2 * stallTime)
			if n := len(w.server.connected()); n != 4 {
				w.Errorf("%s: %d clients are left although nobody waits", o, n)
			}
			w.connect().call(jute.OK, o, body)
			w.expectEnded(evicted, 3)
			idle.call(jute.OK, jute.OpPing, nil)
		})
	}
}

// TestSlowNeighbour: a client whose link carries less than a piece in stallTime doesn't stand still, and keeps its connection.
func TestSlowNeighbour(t *testing.T) {
	defer func(real func(net.Conn, time.Duration) bool) { isSending = real }(isSending)
	isSending = func(net.Conn, time.Duration) bool { return true }
	run(t, func(c *Config) { c.Limits.AnswerBytes = 300_000 }, func(w *world) {
		w.admin(&op.Set{Path: "/", Data: make([]byte, copyBytes), If: op.Always})
		slow, other := w.resume(zkclient.Session{Timeout: time.Minute}), w.resume(zkclient.Session{Timeout: time.Minute})
		for _, c := range []*client{slow, other} {
			c.Send(jute.OpMultiRead, readCopies(20))
			c.Flush()
			synctest.Wait()
		}
		for range 20 {
			time.Sleep(stallTime / 2)
			if _, err := io.CopyN(io.Discard, slow.Conn.Conn, 10_000); err != nil {
				w.Fatal("the slow client is disconnected: ", err)
			}
		}
		go io.Copy(io.Discard, slow.Conn.Conn)
		other.next()
	})
}

func TestLargestFrame(t *testing.T) {
	run(t, func(c *Config) { c.MaxFrame = 16 << 20 }, func(w *world) {
		c, request := w.connect(), read("/", false)
		c.call(jute.OK, jute.OpExists, append(request, make([]byte, 16<<20-headerBytes-len(request))...))
		c.Write(jute.AppendInt(nil, 16<<20+1))
		c.expectClosed()
		w.expectEnded(frameTooLarge, 1)
	})
}

func TestTooManyWatches(t *testing.T) {
	run(t, func(c *Config) { c.Limits.Subscriptions = 3 }, func(w *world) {
		c := w.connect()
		for _, path := range []string{"/a", "/b", "/c", "/a"} {
			c.call(jute.NoNode, jute.OpExists, read(path, true))
		}
		c.Send(jute.OpExists, read("/d", true))
		c.Flush()
		c.expectClosed()
	})
}

// FuzzConnection: whatever a client sends after the handshake, the member goes on serving, and gets its memory back.
func FuzzConnection(f *testing.F) {
	f.Add(append(frame(jute.OpCreate2, newNode("/a", jute.EphemeralSequential)), frame(jute.OpGetChildren2, read("/", true))...))
	f.Add(append(frame(jute.OpAddWatch, jute.AppendInt(text("/"), 1)), frame(jute.OpMulti, multi(jute.OpCreateContainer, newNode("/c", jute.Container)))...))
	f.Add(frame(jute.OpCreateTTL, jute.AppendLong(newNode("/t", jute.PersistentWithTTL), int64(5))))
	f.Add(frame(jute.OpSetACL, jute.AppendInt(jute.AppendACL(text("/zookeeper"), op.OpenACL), -1)))
	f.Add(frame(jute.OpMultiRead, multi(jute.OpGetChildren, read("", true))))
	f.Add(frame(jute.OpSetWatches, jute.AppendStrings(jute.AppendStrings(jute.AppendStrings(make([]byte, 8), []string{"a"}), nil), []string{"/"})))
	f.Add(append(frame(jute.OpAuth, digest("a:b")), frame(jute.OpSASL, text(""))...))
	f.Add(append(frame(jute.OpPing, nil), frame(jute.OpCloseSession, nil)...))
	f.Fuzz(func(t *testing.T, input []byte) {
		run(t, func(c *Config) { c.Password = passwordOf }, func(w *world) {
			c := w.connect()
			go io.Copy(io.Discard, c.Conn.Conn)
			c.Write(input)
			synctest.Wait()
			w.connect().call(jute.OK, jute.OpSync, text("/"))
			raw := w.dial()
			go io.Copy(io.Discard, raw)
			raw.Write(input)
		})
	})
}

func TestLargeMultiCountsUntilRead(t *testing.T) {
	run(t, nil, func(w *world) {
		var sets [][]byte
		for range 2000 {
			sets = append(sets, set("/", nil))
		}

		c := w.connect()
		c.Send(jute.OpMulti, multi(jute.OpSetData, sets...))
		go c.Flush()
		time.Sleep(timeout / 8)
		if used := w.server.pools.Answers.Usage().Used; used < 150_000 {
			w.Errorf("an unread response with 2,000 stats counts as %d bytes, want its size", used)
		}
		c.next()
		synctest.Wait() // for Flush

		// Other unread responses don't hold it up.
		for i := 0; w.server.pools.Answers.TryTake(unique.Make(fmt.Sprint(i)), 64<<10); i++ {
			defer w.server.pools.Answers.Give(unique.Make(fmt.Sprint(i)), 64<<10)
		}
		c.Send(jute.OpMulti, multi(jute.OpSetData, sets...))
		go c.Flush()
		c.next()
	})
}
