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
	case isControl(kind):
		c.control(kind, string(payload))
	case kind == c.codec.messageType() && c.takePing(payload):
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
	// The ping must be the whole message. Otherwise nothing is handled here, and a reader decodes it all again.
	_, err = c.codec.next(in)
	c.mu.Lock()
	wouldWait := c.isFullLocked() // only the reader raises count, so ping can't block later
	c.mu.Unlock()
	return err == io.EOF && !wouldWait && c.ping(ping.ID)
}

// readControl waits for the next frame. If that is a valid ping or pong between two messages, it handles the frame and returns true.
// The WebSocket library would handle it too, but would then wait for a message, so that the reader of an idle connection couldn't end.
func (c *conn) readControl() (handled bool, err error) {
	s := c.pollable()
	if s == nil {
		return false, nil
	}
	head, err := s.in.Peek(2)
	if err != nil {
		return false, err
	}
	n := int(head[1] ^ masked) // above shortPayload without a mask
	if !isControl(int(head[0]^final)) || n > shortPayload {
		return false, nil
	}
	input, err := s.in.Peek(shortHead + n)
	if err != nil {
		return false, err
	}
	kind, payload, _ := shortFrame(input)
	s.in.Discard(len(input))
	c.control(kind, string(payload))
	return true, nil
}

func isControl(kind int) bool { return kind == websocket.PingMessage || kind == websocket.PongMessage }

const (
	final        = 0x80 // in the first byte of a frame
	masked       = 0x80 // in the second byte, beside the length
	shortHead    = 6    // those two bytes and the mask
	shortPayload = 125
)

// shortFrame decodes input that is exactly one final frame of a client, with up to 125 bytes of payload (RFC 6455, section 5.2).
// kind includes the reserved bits.
func shortFrame(input []byte) (kind int, payload []byte, ok bool) {
	n := len(input) - shortHead
	if n < 0 || n > shortPayload || input[0]&final == 0 || input[1] != masked|byte(n) {
		return 0, nil, false
	}
	mask, payload := input[2:shortHead], make([]byte, n)
	for i, b := range input[shortHead:] {
		payload[i] = b ^ mask[i%len(mask)]
	}
	return int(input[0] &^ final), payload, true
}
