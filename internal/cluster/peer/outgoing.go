package peer

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/base/socket"
	"github.com/coord-kv/coord/internal/base/wakeup"
)

// outgoing keeps one stream to a peer, and reconnects when it breaks.
type outgoing struct {
	peer  *peer
	class Class
	queue *queue
	wake  chan struct{} // has a token if the peer has just connected to this member, so that it is contacted at once

	writing sync.Mutex  // held while send writes
	idle    *idleStream // nil while send can't write

	// Times as the Network's age.
	heard    atomic.Int64 // of the last response; 0 without a stream
	answered atomic.Int64 // at which the last answered ping was queued

	// Only run uses these fields.
	backoff time.Duration
	broken  time.Time // when the last stream broke
}

// quietPeriod is the time for which a missing stream is no condition. Members start one after the other, and
// networks have short interruptions.
const quietPeriod = 3 * time.Second

func newOutgoing(p *peer, class Class) *outgoing {
	return &outgoing{
		peer:  p,
		class: class,
		queue: newQueue(p.net.cfg.queueLimit(class)),
		wake:  make(chan struct{}, 1),
	}
}

func (o *outgoing) run(ctx context.Context) {
	o.broken = time.Now()
	for ctx.Err() == nil {
		lasted, err := o.connectAndServe(ctx)
		if ctx.Err() != nil {
			return
		}
		if lasted > 0 {
			o.broken = time.Now()
		}
		o.logMissing(err)
		o.wait(ctx, lasted)
	}
}

func (o *outgoing) logMissing(err error) {
	if time.Since(o.broken) < quietPeriod || (o.class == Bulk && !o.peer.out[Urgent].flows()) { // the urgent stream reports that
		o.peer.log.Debug("no stream to peer", "class", o.class.String(), "error", err)
		return
	}
	o.peer.reportMissing(err)
}

// wait pauses before the next attempt to connect. The pause doubles each time. Its jitter keeps two members that lost
// each other from reconnecting in step. After a stream that lasted, it starts again with the shortest pause, but not if
// the stream broke at once. If the peer connects to this member, the next attempt follows soon, but never before the
// shortest pause. Otherwise two members could trigger each other endlessly.
func (o *outgoing) wait(ctx context.Context, lasted time.Duration) {
	low, high := o.peer.net.cfg.MinBackoff, o.peer.net.cfg.MaxBackoff
	if lasted > high {
		o.backoff = 0
	}
	o.backoff = min(max(low, 2*o.backoff), high)
	wakeup.Sleep(ctx, jitter(low))
	t := time.NewTimer(jitter(o.backoff - low))
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	case <-o.wake:
		o.backoff = 0
	}
}

func jitter(d time.Duration) time.Duration { return d/2 + rand.N(d/2+1) }

// connectAndServe returns how long the stream was open, 0 if it never was, and why it ended.
func (o *outgoing) connectAndServe(ctx context.Context) (time.Duration, error) {
	conn, theirs, stop, err := o.peer.connect(ctx, role(o.class))
	if err != nil {
		return 0, err
	}
	defer stop()
	s := &stream{class: o.class, outgoing: true, conn: conn, boot: theirs.Boot, done: make(chan struct{})}
	if !o.peer.addStream(s) {
		conn.Close()
		return 0, errors.New(o.peer.older(theirs.Boot))
	}
	o.peer.missing.Clear() // if the other stream is still missing, its next attempt says so
	stood, now := time.Now(), int64(o.peer.net.age())
	o.answered.Store(now)
	o.heard.Store(now)
	err = o.serve(conn)
	o.heard.Store(0)
	o.peer.drops.Add(uint64(o.queue.stop()))
	close(s.done)
	o.peer.removeStream(s)
	return time.Since(stood), fmt.Errorf("stream broke: %w", err)
}

// serve writes queued frames and reads the responses until one of them fails. It returns the first error.
func (o *outgoing) serve(conn net.Conn) error {
	w := o.peer.wire(conn)
	w.stall = 0
	var silence error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		silence = o.listen(w)
		conn.Close() // ends a blocked write
	}()
	err := o.write(w, ended)
	conn.Close()
	<-ended
	if err == nil || isLocalClose(err) {
		return silence
	}
	return err
}

// write returns the error that ended the writing, or nil if the reading ended first.
func (o *outgoing) write(conn *wire, ended <-chan struct{}) error {
	w := bufio.NewWriterSize(conn, bufferSize)
	ping := time.NewTicker(o.peer.net.cfg.PingInterval)
	defer ping.Stop()
	var batch []Frame
	var err error
	o.queue.push(o.peer.net.ping())
	var idle *idleStream
	if raw := socket.Of(conn.Conn); raw != nil {
		idle = &idleStream{socket.NewWriter(raw), w, conn}
	}
	defer o.setIdle(nil)
	for err == nil {
		o.setIdle(idle)
		select {
		case <-ended:
			return nil
		case <-o.queue.ready:
			o.setIdle(nil)
			batch, err = o.drain(w, batch, ping.C)
		case <-ping.C:
			o.queue.push(o.peer.net.ping())
		}
	}
	return err
}

// idleStream is a stream whose goroutine waits for frames.
type idleStream struct {
	socket *socket.Writer
	buffer *bufio.Writer
	wire   *wire
}

func (o *outgoing) setIdle(s *idleStream) {
	o.writing.Lock()
	defer o.writing.Unlock()
	o.idle = s
}

// send returns whether the frame was accepted. It never blocks. If the stream is idle, it writes a short frame itself, which takes
// less time than waking the stream's goroutine.
func (o *outgoing) send(f Frame) bool {
	o.writing.Lock()
	defer o.writing.Unlock()
	s := o.idle
	if s == nil || s.buffer.Buffered() > 0 || frameHeader+len(f.Payload) > s.buffer.Available() || !o.queue.empty() {
		return o.queue.push(f)
	}
	all := append(appendHeader(s.buffer.AvailableBuffer(), f.Kind, f.Payload), f.Payload...)
	rest := s.socket.Try(all)
	s.wire.sent.Add(uint64(len(all) - len(rest)))
	if len(rest) > 0 {
		s.buffer.Write(rest) // it fits
		wakeup.Signal(o.queue.ready)
	}
	return true
}

// drain writes all queued frames and then flushes, so that many small frames need only one system call.
func (o *outgoing) drain(w *bufio.Writer, batch []Frame, ping <-chan time.Time) ([]Frame, error) {
	for {
		select {
		case <-ping: // under constant load, drain never returns
			o.queue.push(o.peer.net.ping())
		default:
		}
		batch = o.queue.take(batch[:0])
		if len(batch) == 0 {
			return batch, w.Flush()
		}
		for _, f := range batch {
			if err := writeFrame(w, f.Kind, f.Payload); err != nil {
				return batch, err
			}
		}
		o.queue.release(batch)
	}
}

// listen reads the responses of the other member. An outgoing stream receives nothing else.
func (o *outgoing) listen(conn *wire) error {
	frames := newFrameReader(conn, 8)
	for {
		f, err := frames.next()
		switch {
		case err != nil:
			return err
		case f.Kind != kindPong:
			return fmt.Errorf("peer: frame of kind %#x as a response", f.Kind)
		case len(f.Payload) == 8:
			o.measure(time.Duration(binary.BigEndian.Uint64(f.Payload)))
		}
		o.heard.Store(int64(o.peer.net.age()))
	}
}

func (o *outgoing) measure(sent time.Duration) {
	o.answered.Store(int64(sent))
	rtt := o.peer.net.age() - sent
	if o.class != Urgent || rtt <= 0 || rtt > time.Hour {
		return
	}
	o.peer.rtt.Store(int64(rtt))
	if observe := o.peer.net.cfg.RoundTrip; observe != nil {
		observe(o.peer.id, rtt)
	}
}
