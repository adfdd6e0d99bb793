package whole

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/coord-kv/coord/internal/base/memnet"
	"github.com/coord-kv/coord/test/sick"
)

// network is an IP network in memory. One lock guards it with all its hosts and connections.
type network struct {
	began   time.Time
	latency time.Duration // of a healthy route. It isn't 0, or a client without a pause would keep time from passing

	mu        sync.Mutex
	rng       *rand.Rand
	listeners map[string]listener // by address
	conns     map[*conn]bool      // that are open, or still have something to send
	cuts      map[[2]*host]int    // number of faults that lose the packets from one host to another
	lastPort  int
	changed   chan struct{} // closed when a fault begins or ends
}

// host is a machine with an address.
type host struct {
	ip        net.IP
	member    bool
	link      sick.Link // of a member, this is the link to the other members; its clients have a healthy one
	unplugged int       // number of faults that lose all its packets
	paused    int       // number of faults that stop its process
}

// program owns sockets on a host.
type program struct {
	*host
	n     *network
	ended bool
	ports []net.Listener
}

type listener struct {
	*memnet.Listener
	owner *program
}

func newNetwork(rng *rand.Rand) *network {
	return &network{
		began: time.Now(), latency: 50 * time.Microsecond << rng.IntN(4), rng: rand.New(rand.NewPCG(rng.Uint64(), 0)),
		listeners: map[string]listener{}, conns: map[*conn]bool{}, cuts: map[[2]*host]int{}, changed: make(chan struct{}),
	}
}

// change calls f, which may change the faults, and lets all who wait look again.
func (n *network) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	close(n.changed)
	n.changed = make(chan struct{})
	for c := range n.conns {
		c.transmit()
		c.wake()
	}
}

// until waits until a condition of the faults holds, or ctx ends.
func (n *network) until(ctx context.Context, holds func() bool) error {
	for {
		n.mu.Lock()
		ok, changed := holds(), n.changed
		n.mu.Unlock()
		if ok {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// passes reports whether packets from one host reach another. The caller must hold the lock.
func (n *network) passes(from, to *host) bool {
	return from.unplugged == 0 && to.unplugged == 0 && n.cuts[[2]*host{from, to}] == 0
}

func route(from, to *host) sick.Route {
	switch {
	case from.member && !to.member:
		return sick.Route{From: new(sick.Link), To: &to.link}
	case to.member && !from.member:
		return sick.Route{From: &from.link, To: new(sick.Link)}
	}
	return sick.Route{From: &from.link, To: &to.link}
}

func (p *program) listen(port string) net.Listener {
	addr := net.TCPAddrFromAddrPort(netip.MustParseAddrPort(p.ip.String() + port))
	ln := memnet.Listen(addr)
	p.n.mu.Lock()
	defer p.n.mu.Unlock()
	if !p.ended { // its successor may listen there already
		p.n.listeners[addr.String()] = listener{ln, p}
	}
	p.ports = append(p.ports, ln)
	return ln
}

// closeListeners does what the system does for a program that has ended.
func (p *program) closeListeners() {
	p.n.mu.Lock()
	defer p.n.mu.Unlock()
	for _, ln := range p.ports {
		ln.Close()
	}
}

// dial takes a round trip. It waits while packets are lost.
func (p *program) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	n := p.n
	var roundTrip time.Duration
	err := n.until(ctx, func() bool {
		to := n.listeners[addr].owner
		if to == nil || p.ended {
			return true
		}
		roundTrip = 2 * route(p.host, to.host).Delay()
		return p.paused == 0 && n.passes(p.host, to.host) && n.passes(to.host, p.host)
	})
	if err == nil && !sleep(ctx, roundTrip+2*n.latency) {
		err = ctx.Err()
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	ln := n.listeners[addr]
	if p.ended || ln.owner == nil || ln.owner.ended || ln.Closed() {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	n.lastPort++
	near := newConn(p, &net.TCPAddr{IP: p.ip, Port: 1024 + n.lastPort%60_000})
	far := newConn(ln.owner, ln.Addr())
	near.peer, far.peer = far, near
	go ln.Hand(far) // these goroutines are the backlog
	return near, nil
}

// closeAll closes the connections for which f is true, and drops what they haven't sent. The caller must be in change.
func (n *network) closeAll(f func(*conn) bool) {
	for c := range n.conns {
		if f(c) {
			c.unsent, c.closed = nil, true
		}
	}
}

// sleep reports whether the time has passed before ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
