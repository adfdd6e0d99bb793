package peer

import (
	"fmt"
	"net"

	"github.com/coord-kv/coord/internal/base/memory"
)

// receive passes the frames of an accepted stream to the Handler until the stream ends.
func (p *peer) receive(conn net.Conn, class Class, boot uint64) {
	s := &stream{class: class, conn: conn, boot: boot, done: make(chan struct{})}
	if !p.addStream(s) {
		return
	}
	if class == Urgent {
		defer p.noteSource(conn)()
	}
	p.wake() // the peer has reached us, so we can probably reach it
	err := p.hand(newAnsweringWire(p.wire(conn), p.net.cfg.PingInterval*3/2), class)
	close(s.done)
	p.removeStream(s)
	p.streamLog.Do(func() { p.log.Info("stream from peer ended", "class", class.String(), "error", err) })
}

func (p *peer) hand(conn *answeringWire, class Class) error {
	frames := newFrameReader(conn, p.net.cfg.MaxFrame)
	for {
		if class == Bulk {
			memory.Admit()
		}
		f, err := frames.next()
		if err != nil {
			return err
		}
		switch {
		case f.Kind <= MaxKind:
			p.net.cfg.Handler.Receive(p.id, f, frames.more())
		case f.Kind == kindPing && len(f.Payload) == 8:
			err = conn.pong(f.Payload)
		default:
			err = fmt.Errorf("peer: frame of kind %#x with %d bytes on a stream", f.Kind, len(f.Payload))
		}
		if err != nil {
			return err
		}
	}
}
