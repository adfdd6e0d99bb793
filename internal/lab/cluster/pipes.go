package cluster

import (
	"context"
	"errors"
	"net"
	"strings"

	"github.com/coord-kv/coord/internal/base/memnet"
)

var (
	errDown  = errors.New("the member is down")
	loopback = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}
)

// Serve passes a client's connection to a member. If the member is down, it closes the connection and returns an error.
func (c *Cluster) Serve(member string, conn net.Conn) error {
	p := c.running(member)
	if p == nil {
		conn.Close()
		return errDown
	}
	return p.clients.hand(clientConn{conn, p})
}

// clientConn sends only while its member runs. Stopping the clock isn't enough: some responses need
// no clock, and a killed member's goroutines run on until they notice the end of their context.
type clientConn struct {
	net.Conn
	p *process
}

func (c clientConn) Write(b []byte) (int, error) {
	p := c.p
	if p.c.await(p.ctx, p.runs) != nil || p.ctx.Err() != nil {
		return 0, errDown
	}
	return c.Conn.Write(b)
}

// Dial returns a connection to the HTTP API of a member, in memory.
func (c *Cluster) Dial(member string) (net.Conn, error) {
	mine, theirs := net.Pipe()
	return mine, c.Serve(member, pipe{theirs})
}

func (p *process) dialPeer(_ context.Context, addr string) (net.Conn, error) {
	name, _, _ := strings.Cut(addr, ":")
	other := p.c.running(name)
	if other == nil {
		return nil, errDown
	}
	mine, theirs := net.Pipe()
	return mine, other.peers.hand(pipe{theirs})
}

// pipe gives a net.Pipe the IP addresses that members expect.
type pipe struct{ net.Conn }

func (pipe) LocalAddr() net.Addr  { return loopback }
func (pipe) RemoteAddr() net.Addr { return loopback }

// listener closes its connections together with itself, as the end of a process would.
type listener struct {
	*memnet.Listener
	ctx    context.Context
	cancel context.CancelFunc
}

func newListener(ctx context.Context) *listener {
	l := &listener{Listener: memnet.Listen(loopback)}
	l.ctx, l.cancel = context.WithCancel(ctx)
	context.AfterFunc(l.ctx, func() { l.Listener.Close() })
	return l
}

func (l *listener) hand(conn net.Conn) error {
	if l.Hand(&accepted{conn, context.AfterFunc(l.ctx, func() { conn.Close() })}) != nil {
		return errDown
	}
	return nil
}

func (l *listener) Close() error {
	l.cancel()
	return nil
}

type accepted struct {
	net.Conn
	forget func() bool
}

func (a *accepted) Close() error {
	a.forget()
	return a.Conn.Close()
}
