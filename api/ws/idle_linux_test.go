package ws

import (
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/protocol/frame"
)

// awaitSleep waits until c has no reader, and makes its next message count as one of an idle connection.
func awaitSleep(c *conn) {
	s := c.ws.NetConn().(*netConn)
	for asleep := false; !asleep; runtime.Gosched() {
		s.mu.Lock()
		asleep = s.asleep
		if asleep {
			c.in.messageAt = 0
		}
		s.mu.Unlock()
	}
}

func TestIdleConnectionAnswers(t *testing.T) {
	c, client := connect(t)
	client.ws.SetReadDeadline(time.Now().Add(30 * time.Second))
	client.ws.SetPingHandler(func(string) error { return nil }) // a pong would start a reader
	for _, together := range []uint64{1, 1, 1, 2} {             // the second of two messages is in a buffer when the first is done
		awaitSleep(c)
		var messages []byte
		for id := range together {
			pings := slices.Concat(pingMessage(1+2*id), pingMessage(2+2*id)) // the poller would take a single one
			messages = append(messages, clientFrame(final|websocket.BinaryMessage, pings)...)
		}
		client.ws.NetConn().Write(messages)
		for id := range 2 * together {
			if p, ok := client.next().(*frame.Pong); !ok || p.ID != 1+id {
				t.Fatalf("got %+v", p)
			}
		}
	}
}

// The reader ends again after a pong between two messages. A pong between the fragments of a message doesn't disturb the message.
func TestIdleConnectionWithPongs(t *testing.T) {
	c, client := connect(t)
	client.ws.SetReadDeadline(time.Now().Add(30 * time.Second))
	ping, pong := pingMessage(1), clientFrame(final|websocket.PongMessage, nil)
	awaitSleep(c)
	deliver(c, client, pong, pong) // the poller would take a single one
	awaitSleep(c)
	deliver(c, client, clientFrame(websocket.BinaryMessage, ping[:1]), pong)
	client.ws.NetConn().Write(clientFrame(final, ping[1:]))
	if p, ok := client.next().(*frame.Pong); !ok {
		t.Errorf("got %+v", p)
	}
}

func TestIdleConnectionEnds(t *testing.T) {
	for name, end := range map[string]func(*conn, *client){
		"closed by the client": func(_ *conn, c *client) { c.ws.Close() },
		"closed by the member": func(c *conn, _ *client) { c.ws.Close() },
		"deadline":             func(c *conn, _ *client) { c.ws.SetReadDeadline(time.Now()) },
	} {
		t.Run(name, func(t *testing.T) {
			c, client := connect(t)
			awaitSleep(c)
			end(c, client)
			select {
			case <-c.s.sockets.none:
			case <-time.After(30 * time.Second):
				c.ws.NetConn().(*netConn).wake()
				t.Fatal("the connection doesn't end")
			}
			if n := c.ws.NetConn().(*netConn).poller.Len(); n > 0 {
				t.Errorf("the poller still has %d sockets", n)
			}
		})
	}
}

// Nothing would wake a reader at the deadline for hello.
func TestReaderStaysBeforeHello(t *testing.T) {
	c, _ := connect(t)
	awaitSleep(c)
	s := c.ws.NetConn().(*netConn)
	s.mu.Lock()
	s.asleep, c.in.greeted = false, false // the test is now the reader
	s.poller.Forget(s.raw, s)
	s.mu.Unlock()
	if c.sleep() {
		t.Fatal("the reader ends before hello")
	}
	go c.serve()
}
