package ws

import (
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	"golang.org/x/sys/unix"

	"github.com/coord-kv/coord/api/ws/liveness"
	"github.com/coord-kv/coord/internal/protocol/frame"
)

// clientFrame returns a WebSocket frame with a short payload.
func clientFrame(first byte, payload []byte) []byte {
	mask := []byte{1, 2, 4, 8}
	b := append([]byte{first, 0x80 | byte(len(payload))}, mask...)
	for i, c := range payload {
		b = append(b, c^mask[i%4])
	}
	return b
}

func pingMessage(id uint64) []byte { return frame.Append(nil, &frame.Ping{ID: id}) }

// deliver sends frames, and waits until c has handled the first one.
func deliver(c *conn, from *client, frames ...[]byte) {
	heard := func() time.Duration {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.session.LastHeard()
	}
	before := heard()
	from.ws.NetConn().Write(slices.Concat(frames...))
	for heard() == before {
		runtime.Gosched()
	}
}

type spyReader struct {
	io.Reader
	used atomic.Bool
}

func (r *spyReader) Read(p []byte) (int, error) {
	r.used.Store(true)
	return r.Reader.Read(p)
}

func TestKeepAlivesStartNoReader(t *testing.T) {
	c, client := connect(t)
	client.ws.SetReadDeadline(time.Now().Add(30 * time.Second))
	client.ws.SetPingHandler(func(string) error { return nil })
	awaitSleep(c)
	s := c.ws.NetConn().(*netConn)
	s.mu.Lock()
	spy := &spyReader{Reader: s}
	s.in.Reset(spy)
	s.mu.Unlock()
	for _, kind := range []byte{websocket.BinaryMessage, websocket.PongMessage, websocket.PingMessage} {
		deliver(c, client, clientFrame(final|kind, pingMessage(7)))
		awaitSleep(c)
		if spy.used.Load() {
			t.Fatal("a reader has got the frame")
		}
	}
	if p, ok := client.next().(*frame.Pong); !ok || p.ID != 7 || p.TTL != ttl {
		t.Errorf("got %+v", p)
	}
}

// The poller leaves all input to a reader that isn't exactly one keep-alive.
func TestKeepAlivesOfIdleConnection(t *testing.T) {
	const binary = final | websocket.BinaryMessage
	ping, control := clientFrame(binary, pingMessage(1)), clientFrame(final|websocket.PingMessage, []byte("hello"))
	for name, tt := range map[string]struct {
		writes [][]byte
		want   []string
	}{
		"a ping":                    {[][]byte{ping}, []string{"pong 1"}},
		"two frames":                {[][]byte{slices.Concat(ping, clientFrame(binary, pingMessage(2)))}, []string{"pong 1", "pong 2"}},
		"two pings in a message":    {[][]byte{clientFrame(binary, slices.Concat(pingMessage(1), pingMessage(2)))}, []string{"pong 1", "pong 2"}},
		"a ping in two packets":     {[][]byte{ping[:7], ping[7:]}, []string{"pong 1"}},
		"two fragments":             {[][]byte{clientFrame(websocket.BinaryMessage, pingMessage(1)), clientFrame(final, pingMessage(2))}, []string{"pong 1", "pong 2"}},
		"a control ping":            {[][]byte{control}, []string{"control hello"}},
		"two control frames":        {[][]byte{slices.Concat(clientFrame(final|websocket.PongMessage, nil), control)}, []string{"control hello"}},
		"a control ping in parts":   {[][]byte{control[:1], control[1:7], control[7:]}, []string{"control hello"}},
		"a control ping, not final": {[][]byte{clientFrame(websocket.PingMessage, nil)}, []string{"close 1002"}},
		"a control ping, no mask":   {[][]byte{{final | websocket.PingMessage, 0}}, []string{"close 1002"}},
		"the id 0":                  {[][]byte{clientFrame(binary, pingMessage(0))}, []string{"failed", fmt.Sprint("close ", frame.CloseProtocol)}},
		"an invalid end":            {[][]byte{clientFrame(binary, append(pingMessage(1), 0xff))}, []string{"failed"}},
		"a text message":            {[][]byte{clientFrame(final|websocket.TextMessage, pingMessage(1))}, []string{"failed"}},
		"a reserved bit":            {[][]byte{clientFrame(binary|0x40, pingMessage(1))}, []string{"close 1002"}},
		"no mask":                   {[][]byte{append([]byte{binary, ping[1] &^ 0x80}, ping[2:]...)}, []string{"close 1002"}},
	} {
		t.Run(name, func(t *testing.T) {
			c, client := connect(t)
			client.ws.SetReadDeadline(time.Now().Add(30 * time.Second))
			awaitSleep(c)
			for _, p := range tt.writes {
				client.ws.NetConn().Write(p)
			}
			client.expect(tt.want)
		})
	}
}

// expect reads until it has got all that is wanted, in any order.
func (c *client) expect(want []string) {
	got := func(what string) { want = slices.DeleteFunc(want, func(w string) bool { return w == what }) }
	c.ws.SetPongHandler(func(data string) error { got("control " + data); return io.EOF }) // or ReadMessage would go on
	c.ws.SetCloseHandler(func(code int, _ string) error { got(fmt.Sprint("close ", code)); return nil })
	for len(want) > 0 {
		_, message, err := c.ws.ReadMessage()
		if err != nil && len(want) > 0 {
			c.t.Fatalf("didn't get %q: %v", want, err)
		}
		d := frame.FromServer(message)
		for f, err := d.Next(); err == nil; f, err = d.Next() {
			switch f := f.(type) {
			case *frame.Pong:
				got(fmt.Sprint("pong ", f.ID))
			case *frame.Failed:
				got("failed")
			}
		}
	}
}

// The poller serves all idle connections, so it must not wait for one.
func TestKeepAliveOfFullConnection(t *testing.T) {
	c, client := connect(t)
	client.ws.SetReadDeadline(time.Now().Add(30 * time.Second))
	awaitSleep(c)
	full := func(by int) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.requests.count += by
		c.room.Broadcast()
	}
	full(c.s.limits.ConnRequests)
	ping := clientFrame(final|websocket.BinaryMessage, pingMessage(1))
	if c.takeKeepAlive(ping) {
		t.Error("the ping was taken")
	}
	client.ws.NetConn().Write(ping)
	full(-c.s.limits.ConnRequests)
	client.expect([]string{"pong 1"})
}

func TestEndAfterKeepAlive(t *testing.T) {
	c, client := connect(t)
	awaitSleep(c)
	s := c.ws.NetConn().(*netConn)
	s.mu.Lock() // both arrive before the poller reads
	client.ws.NetConn().Write(clientFrame(final|websocket.PongMessage, nil))
	client.ws.NetConn().(*net.TCPConn).CloseWrite()
	s.mu.Unlock()
	select {
	case <-c.s.sockets.none:
	case <-time.After(30 * time.Second):
		t.Fatal("the connection doesn't end")
	}
}

func TestKeepAliveAsJSON(t *testing.T) {
	for message, want := range map[string]bool{`{"id":2,"op":"ping"}`: true, `{"id":2,"op":"get","path":"/"}`: false, `{"id":2,"op":"ping"`: false} {
		c := &conn{s: newServer(), codec: new(jsonCodec), sweep: schedule{next: &nextOfNone}, in: input{greeted: true}, out: output{turn: turnReader}}
		if got := c.takeKeepAlive(clientFrame(final|websocket.TextMessage, []byte(message))); got != want || (len(c.out.queue.answers) == 1) != want {
			t.Errorf("%s: taken: %t, with %d answers", message, got, len(c.out.queue.answers))
		}
	}
}

func TestReusedPongHasNoError(t *testing.T) {
	for range 100 { // the pool may drop one
		pongRequest(liveness.Ping{ID: 1}, 0, io.EOF).drop()
		if r := pongRequest(liveness.Ping{ID: 2}, ttl, nil); r.err != nil || *r.frame.(*frame.Pong) != (frame.Pong{ID: 2, TTL: ttl}) {
			t.Fatalf("got %+v, %v", r.frame, r.err)
		}
	}
}

// Close and a deadline find no sleeping reader to wake while the poller has the connection, so the poller must start one.
func TestEndDuringKeepAlive(t *testing.T) {
	for name, end := range map[string]func(*conn){
		"close":    func(c *conn) { c.ws.Close() },
		"deadline": func(c *conn) { c.ws.SetReadDeadline(time.Now()) },
	} {
		t.Run(name, func(t *testing.T) {
			c, client := connect(t)
			s, pong := c.ws.NetConn().(*netConn), clientFrame(final|websocket.PongMessage, nil)
			awaitSleep(c)
			deliver(c, client, pong)
			awaitSleep(c)
			c.mu.Lock() // holds up the poller once it has read the frame
			client.ws.NetConn().Write(pong)
			for asleep, unread := true, 1; asleep || unread > 0; runtime.Gosched() {
				s.mu.Lock()
				asleep = s.asleep
				s.mu.Unlock()
				s.raw.Control(func(fd uintptr) { unread, _ = unix.IoctlGetInt(int(fd), unix.SIOCINQ) })
			}
			end(c)
			c.mu.Unlock()
			select {
			case <-c.s.sockets.none:
			case <-time.After(30 * time.Second):
				s.wake()
				t.Fatal("the connection doesn't end")
			}
		})
	}
}
