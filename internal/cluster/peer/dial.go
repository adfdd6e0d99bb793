package peer

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/coord-kv/coord/internal/base/socket"
)

// packetSize is the most data that one TCP packet of a connection carries, in both directions.
type packetSize int

const (
	largePackets packetSize = 0    // what the MTU allows
	smallPackets packetSize = 1200 // fits the MTU of 1,280 that IPv6 requires, and that tunnels therefore keep to
)

type packetSizeKey struct{}

// limit returns a Dial that asks for this size. The size is in the context, so that a Dial of a test needn't support it.
func (size packetSize) limit(dial Dial) Dial {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		return dial(context.WithValue(ctx, packetSizeKey{}, size), addr)
	}
}

func packetSizeOf(ctx context.Context) packetSize {
	size, _ := ctx.Value(packetSizeKey{}).(packetSize)
	return size
}

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	var d net.Dialer
	if size := packetSizeOf(ctx); size != largePackets {
		d.Control = func(_, _ string, raw syscall.RawConn) error {
			return raw.Control(func(fd uintptr) { socket.LimitSegments(fd, int(size)) })
		}
	}
	return d.DialContext(ctx, "tcp", addr)
}

func (p *peer) dialer(size packetSize) Dial {
	return p.net.cfg.TLS.dialer(size.limit(p.net.cfg.Dial), p.net.nameOf(p.id))
}

// dialTimeout returns the time for resolving a name and for the handshakes of TCP and TLS. It is short, because TCP's own retries
// soon are seconds apart, and would delay the end of a partition. But a slow link or name server must not keep the members
// apart, so every third attempt in a row may take longer.
func (p *peer) dialTimeout(r role) time.Duration {
	if p.attempts[r].Add(1)%3 == 0 {
		return 4 * p.net.cfg.DialTimeout
	}
	return p.net.cfg.DialTimeout
}

// candidates returns the addresses to try, starting with the one that worked last. Besides the known ones, it guesses some.
//
// A member that restarts with a new IP address connects at once, but caches may resolve its name to the old address for a long
// time. So while the member has a stream to this one, the source of that stream stands in for each host name. A wrong guess, as
// behind NAT, fails in the handshake. A loopback source is a local proxy, and would lead to this member.
func (p *peer) candidates(known []string) []string {
	all := slices.Clone(known)
	if source := p.source.Load(); source != nil && !source.IsLoopback() {
		for _, addr := range known {
			host, port, _ := net.SplitHostPort(addr)
			guess := net.JoinHostPort(source.String(), port)
			if _, err := netip.ParseAddr(host); err != nil && !slices.Contains(all, guess) {
				all = append(all, guess)
			}
		}
	}
	if last := p.reached.Load(); last != nil {
		first := max(0, slices.Index(all, *last))
		all = slices.Concat(all[first:], all[:first])
	}
	return all
}

// noteSource remembers where a stream comes from, until forget is called.
func (p *peer) noteSource(conn net.Conn) (forget func()) {
	from, err := netip.ParseAddrPort(conn.RemoteAddr().String())
	if err != nil {
		return func() {}
	}
	source := new(from.Addr().Unmap())
	p.source.Store(source)
	return func() { p.source.CompareAndSwap(source, nil) }
}
