package peer

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/base/iolock"
)

// Transfer is a snapshot that is being received. It is valid until Handler.Snapshot returns, and isn't safe for
// concurrent use.
type Transfer struct {
	Header []byte
	Size   int64 // bytes of the whole snapshot

	frames *frameReader
	asked  bool
	offset int64  // of the next byte
	rest   []byte // rest of the current chunk
	err    error  // that ended the reading

	writing iolock.Mutex
	out     *bufio.Writer
}

var errReplaced = errors.New("peer: the transfer ended because a newer one replaced it or this member stops")

// ResumeAt asks the sender to start at an offset, because the receiver has everything before it. Call it at most once,
// before the first Read. Without it, the sender starts at 0.
func (t *Transfer) ResumeAt(offset int64) error {
	if t.asked || offset < 0 || offset > t.Size {
		return fmt.Errorf("peer: can't resume at offset %d of a snapshot with %d bytes (started: %v)", offset, t.Size, t.asked)
	}
	t.asked = true
	t.offset = offset
	return t.write(kindResume, binary.BigEndian.AppendUint64(nil, uint64(offset)))
}

// Read returns io.EOF exactly at Size. Each chunk was checked against its checksum. The caller has to check that the
// complete snapshot is the announced one.
func (t *Transfer) Read(p []byte) (int, error) {
	if !t.asked {
		t.err = t.ResumeAt(0)
	}
	if t.err == nil && len(t.rest) == 0 {
		t.rest, t.err = t.chunk()
	}
	if t.err != nil {
		return 0, t.err
	}
	n := copy(p, t.rest)
	t.rest = t.rest[n:]
	t.offset += int64(n)
	return n, nil
}

func (t *Transfer) chunk() ([]byte, error) {
	if t.offset == t.Size {
		return nil, io.EOF
	}
	f, err := t.frames.next()
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, fmt.Errorf("couldn't read the snapshot at offset %d: %w", t.offset, err)
	}
	d := decoder{rest: f.Payload}
	at := int64(d.uint64())
	if f.Kind != kindChunk || d.err != nil || len(d.rest) == 0 || at != t.offset || int64(len(d.rest)) > t.Size-t.offset {
		return nil, fmt.Errorf("peer: frame of kind %#x with offset %d and %d bytes, at offset %d of a snapshot of %d", f.Kind, at, len(d.rest), t.offset, t.Size)
	}
	return d.rest, nil
}

func (t *Transfer) write(kind uint8, payload []byte) error {
	t.writing.Lock()
	defer t.writing.Unlock()
	if err := writeFrame(t.out, kind, payload); err != nil {
		return err
	}
	return t.out.Flush()
}

// receiveSnapshot handles a transfer from the offer to the verdict.
func (p *peer) receiveSnapshot(ctx context.Context, conn net.Conn) {
	w := p.wire(conn)
	t := &Transfer{frames: newFrameReader(w, 8+maxHeader), out: bufio.NewWriterSize(w, 2*maxReason)}
	stop := t.sendPongs(p.net.cfg.PingInterval)
	err := t.offer(p.net.cfg.MaxSnapshot)
	if err == nil {
		err = p.handOver(ctx, conn, t)
	}
	stop()
	if t.Size > 0 { // not for a test of the link; the sender gets all errors
		p.streamLog.Do(func() { p.log.Info("snapshot from peer ended", "size", t.Size, "offset", t.offset, "error", err) })
	}
	if t.write(kindVerdict, encodeVerdict(err)) == nil {
		waitForClose(conn, p.net.cfg.HandshakeTimeout)
	}
}

func (t *Transfer) offer(max int64) error {
	f, err := t.frames.next()
	if err != nil {
		return err
	}
	d := decoder{rest: f.Payload}
	t.Size = int64(d.uint64())
	switch {
	case f.Kind != kindOffer || d.err != nil:
		return fmt.Errorf("peer: frame of kind %#x with %d bytes as a snapshot's offer", f.Kind, len(f.Payload))
	case t.Size < 0 || t.Size > max:
		return fmt.Errorf("peer: a snapshot has %d bytes (limit %d)", t.Size, max)
	}
	t.Header = d.rest
	t.frames.buf = make([]byte, 8+min(chunkSize, t.Size)) // Read copies each chunk before the next
	return nil
}

// handOver calls the Handler when no other transfer of this peer is active. It ends an older one: that may be what is
// left of a broken connection, and two transfers must not write the same file.
func (p *peer) handOver(ctx context.Context, conn net.Conn, t *Transfer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p.transfers.Lock()
	p.replace()
	p.replace = func() { cancel(); conn.Close() }
	p.transfers.Unlock()
	select {
	case p.transfer <- struct{}{}:
		defer func() { <-p.transfer }()
		return p.net.cfg.Handler.Snapshot(ctx, p.id, t)
	case <-ctx.Done():
		return errReplaced
	}
}

// sendPongs shows the sender that this member still runs, also while it processes the received data.
func (t *Transfer) sendPongs(every time.Duration) (stop func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(every)
		defer tick.Stop()
		for {
			select {
			case <-done:
				return
			case <-tick.C:
			}
			if t.write(kindPong, nil) != nil { // the reading goroutine gets the reason
				return
			}
		}
	})
	return func() { close(done); wg.Wait() }
}

// waitForClose waits until the other member has closed the connection. Closing it with unread bytes would reset it, and
// the verdict could be lost.
func waitForClose(conn net.Conn, d time.Duration) {
	if conn.SetReadDeadline(time.Now().Add(d)) == nil {
		_, _ = io.Copy(io.Discard, conn)
	}
}
