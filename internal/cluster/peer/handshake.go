package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/coord-kv/coord/internal/base/manual"
)

// connect opens a connection to the peer for one role and makes the handshake. The connection is closed when ctx ends,
// unless stop was called before.
func (p *peer) connect(ctx context.Context, r role) (conn net.Conn, theirs Identity, stop func() bool, err error) {
	return p.connectWith(ctx, r, p.packetsFor(r))
}

func (p *peer) connectWith(ctx context.Context, r role, size packetSize) (conn net.Conn, theirs Identity, stop func() bool, err error) {
	known, timeout := *p.addrs.Load(), p.dialTimeout(r)
	var failures []error
	for _, addr := range p.candidates(known) {
		conn, theirs, stop, err = p.connectTo(ctx, addr, r, size, timeout)
		if err == nil {
			p.attempts[r].Store(0)
			if last := p.reached.Swap(&addr); !slices.Contains(known, addr) && (last == nil || *last != addr) {
				p.log.Info("the name of a peer doesn't lead to it; using the address from which it has connected", "address", addr)
			}
			return conn, theirs, stop, nil
		}
		if slices.Contains(known, addr) { // the failure of a guess would mislead
			failures = append(failures, err)
		}
	}
	return nil, Identity{}, nil, cmp.Or(errors.Join(failures...), errors.New("its address is unknown; add it to the cluster list"))
}

func (p *peer) connectTo(ctx context.Context, addr string, r role, size packetSize, timeout time.Duration) (conn net.Conn, theirs Identity, stop func() bool, err error) {
	dialing, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err = p.dialer(size)(dialing, addr)
	if err != nil {
		return nil, Identity{}, nil, fmt.Errorf("couldn't dial %s: %w", addr, err)
	}
	tune(conn)
	stop = closeOn(ctx, conn)
	theirs, err = p.dialHandshake(conn, r)
	if err != nil {
		stop()
		conn.Close()
		err = fmt.Errorf("couldn't open the %v stream to %s: %w", r, addr, err)
		if !isLinkError(err) {
			err = handshakeError{err}
		}
		return nil, Identity{}, nil, err
	}
	return conn, theirs, stop, nil
}

// dialHandshake is the dialler's part of the handshake. It sends both identities, and accepts only a response with the
// same two.
func (p *peer) dialHandshake(conn net.Conn, r role) (Identity, error) {
	if err := conn.SetDeadline(time.Now().Add(p.net.cfg.HandshakeTimeout)); err != nil {
		return Identity{}, err
	}
	mine := hello{role: r, from: p.self, to: p.id, last: p.net.cfg.Last(), logTruncated: p.net.cfg.LogTruncated}
	if err := send(conn, openGreeting, mine.encode()); err != nil {
		return Identity{}, err
	}
	body, err := expect(conn, openWelcome)
	if err != nil {
		return Identity{}, err
	}
	theirs, err := p.checkWelcome(body, r)
	if err != nil {
		_ = refuse(conn, err.Error()) // so that both members log the reason
		return Identity{}, err
	}
	if err := send(conn, openConfirm, nil); err != nil {
		return Identity{}, err
	}
	return theirs.from, conn.SetDeadline(time.Time{})
}

func (p *peer) checkWelcome(body []byte, r role) (hello, error) {
	g, err := decodeHello(body)
	switch {
	case err != nil:
		return hello{}, err
	case g.role != r || g.to != p.self.Member || g.from.Cluster != p.self.Cluster || g.from.Member != p.id:
		return hello{}, fmt.Errorf("asked for the %v stream to member %x of cluster %x, but got the %v stream to %v",
			r, p.id, p.self.Cluster, g.role, g.from)
	}
	return g, p.outdated(g)
}

// admit makes the handshake with a pending connection, and serves it until it ends.
func (n *Network) admit(ctx context.Context, raw net.Conn) {
	defer raw.Close()
	defer closeOn(ctx, raw)()
	tune(raw)
	_ = raw.SetDeadline(time.Now().Add(n.cfg.HandshakeTimeout)) // if the connection has closed, the read fails too
	var p *peer
	var g hello
	conn, o, err := n.cfg.TLS.accept(raw)
	if err == nil {
		p, g, err = n.acceptHandshake(ctx, conn, o)
	}
	n.pending.remove(raw)
	if p != nil {
		defer closeOn(p.life, raw)()
	}
	switch {
	case err == io.EOF: // closed without sending anything, like a port check
	case ctx.Err() != nil:
	case errors.Is(err, errNoCluster):
		n.log.Debug("refused a connection on the peer port", "remote", conn.RemoteAddr().String(), "error", err)
	case err != nil:
		n.logRefused(raw, err)
	case p == nil: // a question was answered
	case g.role == roleSnapshot:
		p.receiveSnapshot(ctx, conn)
	default:
		p.receive(conn, Class(g.role), g.from.Boot)
	}
}

// acceptHandshake is the acceptor's part of the handshake. It returns no peer for a Meet or the question for the state version.
func (n *Network) acceptHandshake(ctx context.Context, conn net.Conn, o opening) (*peer, hello, error) {
	if o.version == protocolVersion && o.kind == openMeet {
		return nil, hello{}, n.answerMeet(ctx, conn, o.body)
	}
	if o.version == protocolVersion && o.kind == openVersion {
		return nil, hello{}, n.answerVersion(conn, string(o.body))
	}
	p, g, err := n.identify(conn, o)
	if err != nil {
		_ = refuse(conn, err.Error()) // so that both members log the reason
		return nil, hello{}, err
	}
	welcome := hello{role: g.role, from: p.self, to: p.id, last: n.cfg.Last(), logTruncated: n.cfg.LogTruncated}
	if err := send(conn, openWelcome, welcome.encode()); err != nil {
		return nil, hello{}, err
	}
	if _, err := expect(conn, openConfirm); err != nil {
		return nil, hello{}, fmt.Errorf("%v didn't confirm the connection: %w", g.from, err)
	}
	return p, g, conn.SetDeadline(time.Time{})
}

func (n *Network) answerMeet(ctx context.Context, conn net.Conn, body []byte) error {
	theirs, err := decodePeerInfo(body)
	if err == nil {
		err = n.cfg.TLS.verify(conn, theirs.Name)
	}
	if err != nil {
		_ = refuse(conn, err.Error())
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, meetTimeout/2)
	defer cancel()
	mine, err := n.cfg.Handler.PeerInfo(ctx, theirs)
	switch {
	case errors.Is(err, ErrRemoved):
		return send(conn, openRemoved, nil)
	case err != nil:
		return refuse(conn, err.Error())
	}
	if err := mine.validate(); err != nil {
		_ = refuse(conn, "this member can't describe itself")
		return err
	}
	return send(conn, openMeet, mine.encode())
}

// identify returns the peer that has sent the opening, or an error if it is refused.
func (n *Network) identify(conn net.Conn, o opening) (*peer, hello, error) {
	if o.version != protocolVersion || o.kind != openGreeting {
		return nil, hello{}, fmt.Errorf("this member supports version %d of the protocol and expects a greeting, not type %d of version %d",
			protocolVersion, o.kind, o.version)
	}
	g, err := decodeHello(o.body)
	if err != nil {
		return nil, hello{}, err
	}
	p, err := n.findPeer(conn, g)
	return p, g, err
}

// errNoCluster isn't logged as a warning: when a cluster is created, one member is always the first, and contacts the
// others too early.
var errNoCluster = errors.New("not part of a cluster yet")

func (n *Network) findPeer(conn net.Conn, g hello) (*peer, error) {
	c, name := n.cluster.Load(), g.from.Name
	if c != nil && c.peers[g.from.Member] != nil {
		name = n.nameOf(g.from.Member) // otherwise a member could send its own name with the id of another member
	}
	if err := n.cfg.TLS.verify(conn, name); err != nil {
		return nil, err
	}
	if c == nil {
		return nil, fmt.Errorf("this is member %x (%q), %w; you asked for member %x of cluster %x",
			n.cfg.Self.Member, n.cfg.Self.Name, errNoCluster, g.to, g.from.Cluster)
	}
	if g.from.Cluster != c.self.Cluster || g.to != c.self.Member {
		return nil, fmt.Errorf("this is %v; you asked for member %x of cluster %x", c.self, g.to, g.from.Cluster)
	}
	p := c.peers[g.from.Member]
	if p == nil {
		return nil, fmt.Errorf("this is %v, which knows no member %x (%q)", c.self, g.from.Member, g.from.Name)
	}
	return p, p.outdated(g)
}

// outdated returns an error if a member has lost data, because it could vote against what it has acknowledged. The
// check is skipped while a stream to the same process is open, because newer acknowledgements may arrive before its
// handshake. A member that knows that its log was truncated is accepted: it votes with restrictions, and without it, a
// cluster might have no majority after a power failure.
func (p *peer) outdated(g hello) error {
	boot := p.boot.Load()
	if g.from.Boot < boot {
		return errors.New(p.older(g.from.Boot))
	}
	if g.from.Boot == boot && p.up.Load() {
		return nil
	}
	if g.logTruncated {
		p.net.cfg.Lost(p.id, g.last)
	}
	if acked := p.net.cfg.Acked(p.id); g.last < acked {
		return fmt.Errorf("member %x (%q) has a log up to entry %d, but had acknowledged entry %d: its data directory is an older copy or has lost data; see %s",
			p.id, g.from.Name, g.last, acked, manual.Ref("docs/operate/troubleshooting.md#exit-codes"))
	}
	return nil
}

func (p *peer) older(boot uint64) string {
	return fmt.Sprintf("member %s has boot number %d, but had %d before: it is an earlier process or has an older copy of the data directory",
		p.net.nameOf(p.id), boot, p.boot.Load())
}

// logRefused counts a refused connection, and logs some of them.
func (n *Network) logRefused(conn net.Conn, err error) {
	n.refused.Add(1)
	n.refusalLog.Do(func() {
		n.log.Warn("refused a connection on the peer port", "remote", conn.RemoteAddr().String(), "error", err, "refused", n.refused.Load())
	})
}

func (n *Network) nameOf(id uint64) string {
	if n.cfg.NameOf != nil {
		if name := n.cfg.NameOf(id); name != "" {
			return name
		}
	}
	return strconv.FormatUint(id, 16)
}
