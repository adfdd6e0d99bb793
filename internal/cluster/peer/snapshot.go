package peer

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// SendSnapshot sends size bytes of r to another member, on a connection of its own. It first sends the header, which
// may have up to 1 MiB. The receiver selects the offset at which the transfer starts, and reports the result at the
// end. SendSnapshot returns nil if the receiving Handler returned nil. If it returned an error, which can happen at any
// time, the result is a *RefusedError with its text. For other errors, another attempt can continue where this one
// ended. progress is called with the offset of the data sent so far; it may be nil. The receiver may take any time to
// install the snapshot: only ctx limits that.
func (n *Network) SendSnapshot(ctx context.Context, to uint64, header []byte, size int64, r io.ReaderAt, progress func(offset int64)) error {
	p := n.peer(to)
	if p == nil {
		return fmt.Errorf("peer: no member %x to send a snapshot to", to)
	}
	if len(header) > maxHeader || size < 0 {
		return fmt.Errorf("peer: a snapshot of %d bytes with a header of %d", size, len(header))
	}
	conn, _, stop, err := p.connect(ctx, roleSnapshot)
	if err != nil {
		p.transferFailed.Store(true)
		return err
	}
	defer stop()
	defer closeOn(p.life, conn)()
	if err := newSending(p.wire(conn), size, progress).run(header, r); err != nil {
		p.transferFailed.Store(true)
		return fmt.Errorf("couldn't send a snapshot to member %s: %w", n.nameOf(to), errors.Join(err, ctx.Err()))
	}
	return nil
}

// sending is the sender's side of a transfer. One goroutine writes, another one reads.
type sending struct {
	conn     *wire
	out      *bufio.Writer
	size     int64
	progress func(int64)
	resume   chan int64    // receives the offset requested by the receiver, at most once
	ended    chan struct{} // closed when the reading goroutine has ended and the connection is closed

	// Only the reading goroutine uses these fields until it has ended.
	frames  *frameReader
	decided bool
	verdict error // the decision of the receiver; if there is none, why the connection ended
}

func newSending(conn *wire, size int64, progress func(int64)) *sending {
	conn.stall = 0 // writing may wait for the receiver's disk; the reading goroutine detects whether the receiver still runs
	if progress == nil {
		progress = func(int64) {}
	}
	return &sending{
		conn:     conn,
		out:      bufio.NewWriterSize(conn, bufferSize),
		size:     size,
		progress: progress,
		resume:   make(chan int64, 1),
		ended:    make(chan struct{}),
		frames:   newFrameReader(conn, 1+maxReason),
	}
}

// run sends the snapshot and closes the connection.
func (s *sending) run(header []byte, r io.ReaderAt) error {
	go s.listen()
	err := s.send(header, r)
	if err != nil {
		s.conn.Close()
	}
	<-s.ended
	if err == nil || s.decided || isLocalClose(err) {
		return s.verdict
	}
	return err
}

func (s *sending) send(header []byte, r io.ReaderAt) error {
	size := binary.BigEndian.AppendUint64(nil, uint64(s.size))
	if err := s.write(kindOffer, size, header); err != nil {
		return err
	}
	select {
	case offset := <-s.resume:
		return s.copy(r, offset)
	case <-s.ended:
		return nil
	}
}

func (s *sending) copy(r io.ReaderAt, offset int64) error {
	buf := make([]byte, chunkSize)
	for offset < s.size {
		chunk := buf[:min(chunkSize, s.size-offset)]
		if n, err := r.ReadAt(chunk, offset); n < len(chunk) {
			return fmt.Errorf("couldn't read the snapshot at offset %d: %w", offset+int64(n), err)
		}
		if err := s.write(kindChunk, binary.BigEndian.AppendUint64(nil, uint64(offset)), chunk); err != nil {
			return err
		}
		offset += int64(len(chunk))
		s.progress(offset)
	}
	return nil
}

func (s *sending) write(kind uint8, parts ...[]byte) error {
	if err := writeFrame(s.out, kind, parts...); err != nil {
		return err
	}
	return s.out.Flush()
}

func (s *sending) listen() {
	defer close(s.ended)
	s.verdict = s.readAnswers()
	s.conn.Close() // ends a blocked write
}

func (s *sending) readAnswers() error {
	resumed := false
	for {
		f, err := s.frames.next()
		d := decoder{rest: f.Payload}
		switch {
		case err != nil:
			return fmt.Errorf("lost the connection to the receiver: %w", err)
		case f.Kind == kindPong:
		case f.Kind == kindResume && !resumed:
			offset := int64(d.uint64())
			if d.end() != nil || offset < 0 || offset > s.size {
				return fmt.Errorf("peer: the receiver asked for offset %[2]d of a snapshot with %[1]d bytes", s.size, offset)
			}
			resumed = true
			s.resume <- offset
		case f.Kind == kindVerdict && len(f.Payload) > 0:
			s.decided = true
			return decodeVerdict(f.Payload)
		default:
			return fmt.Errorf("peer: frame of kind %#x from the receiver of a snapshot", f.Kind)
		}
	}
}

// A verdict is one byte, 1 for accepted or 0 for refused, followed by the reason if refused.
func encodeVerdict(err error) []byte {
	if err == nil {
		return []byte{1}
	}
	return append([]byte{0}, clip(err.Error())...)
}

func decodeVerdict(b []byte) error {
	if b[0] == 1 {
		return nil
	}
	return &RefusedError{Reason: clip(string(b[1:]))}
}
