package coordtest

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/coord-kv/coord/coord/internal/sessiontag"
	"github.com/coord-kv/coord/internal/base/memnet"
)

// network connects the members of a cluster and its clients, over loopback or in memory, and blocks connections for
// faults.
type network struct {
	memory bool

	mu      sync.Mutex
	ports   map[string]*port
	conns   map[*conn]bool
	paused  map[int]bool    // members whose traffic is blocked
	cutOff  map[int]bool    // members that can't reach the other members
	stopped map[string]bool // sessions whose traffic is blocked
	changed chan struct{}   // closed when one of the fields above changes
	nextMem int             // port number of the last listener in memory
}

// nobody stands for a client, where otherwise the index of a member is.
const nobody = -1

// ends describes the two ends of a connection: the index of a member, or nobody for a client.
type ends struct {
	from, to int
	session  func() string // returns the id of the client's session, which is known only after the connection was opened; nil if there is none
}

func newNetwork(memory bool) *network {
	return &network{
		memory: memory, ports: map[string]*port{}, conns: map[*conn]bool{}, paused: map[int]bool{}, cutOff: map[int]bool{},
		stopped: map[string]bool{}, changed: make(chan struct{}), nextMem: 20_000,
	}
}

// change calls f, which may change the faults, and wakes all waiting connections.
func (n *network) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	close(n.changed)
	n.changed = make(chan struct{})
}

func (n *network) flows(e ends) bool {
	ok, _ := n.watch(e)
	return ok
}

// watch reports whether a connection isn't blocked, and returns a channel that is closed when that may have changed.
func (n *network) watch(e ends) (bool, <-chan struct{}) {
	session := ""
	if e.session != nil {
		session = e.session()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	between := e.from != nobody && e.to != nobody && (n.cutOff[e.from] || n.cutOff[e.to])
	return !between && !n.paused[e.from] && !n.paused[e.to] && !n.stopped[session], n.changed
}

// port is an address of a member. It stays open while the member is down, so that no other process can take the
// address.
type port struct {
	n      *network
	owner  int
	client bool // for clients: connections from outside of the network are wrapped here, so that faults affect them
	addr   net.Addr
	ln     net.Listener // nil in memory

	mu       sync.Mutex
	listener *memnet.Listener // of the member; nil or closed while it is down
}

// listen opens a port.
func (n *network) listen(owner int, client bool) (*port, error) {
	p := &port{n: n, owner: owner, client: client}
	if n.memory {
		n.nextMem++
		p.addr = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: n.nextMem}
	} else {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		p.ln, p.addr = ln, ln.Addr()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ports[p.addr.String()] = p
	return p, nil
}

// serve accepts connections and passes them to the running member, until the port is closed.
func (p *port) serve() {
	for p.ln != nil {
		c, err := p.ln.Accept()
		if err != nil {
			return
		}
		if p.hand(c) != nil {
			c.Close()
		}
	}
}

var errRefused = errors.New("connection refused: the member is down")

// hand passes a connection to the running member.
func (p *port) hand(c net.Conn) error {
	p.mu.Lock()
	d := p.listener
	p.mu.Unlock()
	if d == nil || d.Closed() {
		return errRefused
	}
	if p.client {
		w := p.n.conn(c, ends{from: nobody, to: p.owner})
		w.local = p.addr
		if p.n.memory {
			w.remote = p.addr // members expect an IP address, and net.Pipe has none
		}
		p.n.remember(w)
		c = w
	}
	if d.Hand(c) != nil {
		return errRefused
	}
	return nil
}

// open returns a listener for a member that starts. The port stays open when the listener is closed.
func (p *port) open() net.Listener {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.listener = memnet.Listen(p.addr)
	return p.listener
}

// close closes the port for good.
func (p *port) close() {
	if p.ln != nil {
		p.ln.Close()
	}
}

// dialMember returns the dialer of a member.
func (n *network) dialMember(from int) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) { return n.dial(ctx, addr, ends{from: from}) }
}

// dialClient is the dialer of clients.
func (n *network) dialClient(ctx context.Context, _, addr string) (net.Conn, error) {
	return n.dial(ctx, addr, ends{from: nobody, session: sessiontag.Session(ctx)})
}

func (n *network) dial(ctx context.Context, addr string, e ends) (net.Conn, error) {
	n.mu.Lock()
	p := n.ports[addr]
	n.mu.Unlock()
	if p == nil {
		return nil, errors.New("no member of this cluster has this address")
	}
	e.to = p.owner
	for {
		ok, changed := n.watch(e)
		if ok {
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	c, err := n.raw(ctx, p)
	if err != nil {
		return nil, err
	}
	w := n.conn(c, e)
	n.remember(w)
	return w, nil
}

func (n *network) raw(ctx context.Context, p *port) (net.Conn, error) {
	if p.ln != nil {
		var d net.Dialer
		return d.DialContext(ctx, "tcp", p.addr.String())
	}
	mine, theirs := net.Pipe()
	if err := p.hand(theirs); err != nil {
		mine.Close()
		return nil, err
	}
	return mine, nil
}

func (n *network) remember(c *conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.conns[c] = true
}

func (n *network) forget(c *conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.conns, c)
}

// breakAll closes all connections of a member.
func (n *network) breakAll(member int) {
	n.mu.Lock()
	var all []*conn
	for c := range n.conns {
		if c.between.from == member || c.between.to == member {
			all = append(all, c)
		}
	}
	n.mu.Unlock()
	for _, c := range all {
		c.Close()
	}
}
