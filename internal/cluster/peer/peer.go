package peer

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/coord-kv/coord/internal/base/iolock"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/health/condition"
)

// peer is another member.
type peer struct {
	net  *Network
	self Identity
	id   uint64
	log  *slog.Logger
	out  [Bulk + 1]*outgoing // by class

	addrs   atomic.Pointer[[]string]
	reached atomic.Pointer[string]     // the address that worked last
	source  atomic.Pointer[netip.Addr] // of the peer's urgent stream to this member; nil without one
	life    context.Context            // ends when SetPeers drops the member
	drop    context.CancelFunc

	attempts       [roleSnapshot + 1]atomic.Uint32 // to connect since the last success, by role
	losesLarge     atomic.Bool                     // the link loses large packets
	transferFailed atomic.Bool                     // a snapshot didn't arrive, and the link wasn't tested since

	received  atomic.Uint64
	sent      atomic.Uint64
	drops     atomic.Uint64
	rtt       atomic.Int64 // nanoseconds
	boot      atomic.Uint64
	up        atomic.Bool
	open      atomic.Int32   // number of streams
	streamLog rate.Sometimes // for streams that the peer has opened and that have ended
	missing   condition.Slot // why there is no stream

	// handlerMu serializes the Handler's calls about this peer, except Receive, and is held during them. It guards
	// streams, and writes to boot and up.
	handlerMu iolock.Mutex
	streams   map[streamKey]*stream

	transfer  chan struct{} // has a token while the Handler receives a snapshot from this peer
	transfers sync.Mutex
	replace   func() // ends the latest transfer; guarded by transfers
}

// streamKey identifies a stream: there is at most one for each class and direction.
type streamKey struct {
	class    Class
	outgoing bool
}

// stream is an open connection for one streamKey.
type stream struct {
	streamKey
	conn net.Conn
	boot uint64        // of the other member
	done chan struct{} // closed when the stream accepts no frame from Send and passes none to the Handler any more
}

func newPeer(n *Network, self Identity, id uint64) *peer {
	p := &peer{
		net:       n,
		transfer:  make(chan struct{}, 1),
		replace:   func() {},
		self:      self,
		id:        id,
		log:       n.log.With("peer", n.nameOf(id)),
		streams:   make(map[streamKey]*stream),
		streamLog: rareLog(),
		missing:   condition.Slot{List: n.cfg.Conditions},
	}
	p.life, p.drop = context.WithCancel(context.Background())
	p.boot.Store(n.cfg.Boots[id])
	for _, class := range classes {
		p.out[class] = newOutgoing(p, class)
	}
	return p
}

// run keeps the outgoing streams until ctx ends or the member is dropped.
func (p *peer) run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.life, cancel)()
	var tasks sync.WaitGroup
	for _, class := range classes {
		tasks.Go(func() { p.out[class].run(ctx) })
	}
	tasks.Go(func() { p.watchLink(ctx) })
	if p.net.cfg.Introduction != nil {
		tasks.Go(func() { p.probe(ctx) })
		p.introduce(ctx)
	}
	tasks.Wait()
	p.missing.Clear()
}

// introduce sends this member's introduction while a stream is missing. The other member may have missed that this one
// has joined or moved, or it may have closed the streams because this one was removed.
func (p *peer) introduce(ctx context.Context) {
	cfg := &p.net.cfg
	for wakeup.Sleep(ctx, jitter(cfg.PingInterval)) == nil && ctx.Err() == nil {
		if p.complete() {
			continue
		}
		for _, addr := range *p.addrs.Load() {
			if _, err := Meet(ctx, p.dialer(smallPackets), addr, cfg.Introduction()); errors.Is(err, ErrRemoved) {
				cfg.Removed()
			}
		}
	}
}

// wake shortens the pause before the next attempts to connect.
func (p *peer) wake() {
	for _, class := range classes {
		wakeup.Signal(p.out[class].wake)
	}
}

// addStream adds s and reports it to the Handler. First it ends the previous stream with the same key, and all streams
// of an earlier boot of the member, so that the Handler's calls are in order. It returns false if s belongs to an
// earlier boot.
func (p *peer) addStream(s *stream) bool {
	p.handlerMu.Lock()
	defer p.handlerMu.Unlock()
	if s.boot < p.boot.Load() {
		return false
	}
	if s.boot > p.boot.Load() {
		p.endAll()
		p.boot.Store(s.boot)
	}
	if old := p.streams[s.streamKey]; old != nil {
		p.end(old)
	}
	first := len(p.streams) == 0 && !p.up.Swap(true)
	p.streams[s.streamKey] = s
	p.open.Add(1)
	if first {
		p.log.Info("peer is up", "boot", s.boot)
		p.net.cfg.Handler.PeerUp(p.id, s.boot)
	}
	if s.outgoing {
		p.out[s.class].queue.start()
		p.net.cfg.Handler.StreamUp(p.id, s.class)
	}
	return true
}

// removeStream removes s, unless a newer stream has replaced it, and reports that to the Handler.
func (p *peer) removeStream(s *stream) {
	p.handlerMu.Lock()
	defer p.handlerMu.Unlock()
	if p.streams[s.streamKey] != s {
		return
	}
	p.end(s)
	p.downIfLast()
}

// endAll ends all streams of an earlier boot.
func (p *peer) endAll() {
	for _, s := range p.streams {
		p.end(s)
	}
	p.downIfLast()
}

func (p *peer) end(s *stream) {
	s.conn.Close()
	<-s.done
	delete(p.streams, s.streamKey)
	p.open.Add(-1)
	p.net.cfg.Handler.StreamDown(p.id, s.class)
}

func (p *peer) downIfLast() {
	if len(p.streams) > 0 || !p.up.Swap(false) {
		return
	}
	p.log.Info("peer is down", "boot", p.boot.Load())
	p.net.cfg.Handler.PeerDown(p.id)
}

func (p *peer) wire(conn net.Conn) *wire {
	cfg := &p.net.cfg
	return &wire{Conn: conn, silence: cfg.SilenceTimeout, rtt: &p.rtt, stall: cfg.WriteTimeout, received: &p.received, sent: &p.sent}
}

func (p *peer) stats() PeerStats {
	return PeerStats{
		ID:            p.id,
		Up:            p.up.Load(),
		SentBytes:     p.sent.Load(),
		ReceivedBytes: p.received.Load(),
		Drops:         p.drops.Load(),
		RTT:           time.Duration(p.rtt.Load()),
	}
}
