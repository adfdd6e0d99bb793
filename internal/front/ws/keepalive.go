package ws

import (
	"io"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/protocol/frame"
)

// An idle connection sends little but keep-alives, so the poller takes them itself. Starting a reader would wake a second
// thread, which costs about as much as all other work for a keep-alive.

// takeKeepAlive handles input that is one ping or pong and nothing else, and reports whether it has. It doesn't block. All other
// input, including invalid frames, is left to the WebSocket library.
func (c *conn) takeKeepAlive(input []byte) (taken bool) {
	defer c.recoverReader()
	kind, payload, ok := shortFrame(input)
	switch {
	case !ok || !c.in.greeted:
		return false
	case kind == websocket.PingMessage:
		c.controlPing(string(payload))
	case kind == websocket.PongMessage, kind == c.codec.messageType() && c.takePing(payload):
		c.received()
	default:
		return false
	}
	c.in.now = 0
	return true
}

func (c *conn) takePing(message []byte) bool {
	in := decodings.Get().(*decoding)
	defer in.free()
	in.message = message
	f, err := c.codec.next(in)
	ping, ok := f.(*frame.Ping)
	if err != nil || !ok {
		return false
	}
	_, err = c.codec.next(in)
	c.mu.Lock()
	wouldWait := c.isFullLocked() // only the reader raises count, so ping can't block later
	c.mu.Unlock()
	return err == io.EOF && !wouldWait && c.ping(ping.ID)
}

// shortFrame decodes input that is exactly one final frame of a client, with up to 125 bytes of payload (RFC 6455, section 5.2).
// kind includes the reserved bits.
func shortFrame(input []byte) (kind int, payload []byte, ok bool) {
	const final, masked, head, longest = 0x80, 0x80, 6, 125
	n := len(input) - head
	if n < 0 || n > longest || input[0]&final == 0 || input[1] != masked|byte(n) {
		return 0, nil, false
	}
	mask, payload := input[2:head], make([]byte, n)
	for i, b := range input[head:] {
		payload[i] = b ^ mask[i%len(mask)]
	}
	return int(input[0] &^ final), payload, true
}
