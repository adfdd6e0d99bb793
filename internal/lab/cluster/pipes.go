package cluster

import (
	"context"
	"errors"
	"net"
	"strings"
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
	return p.clients.hand(conn)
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

// listener accepts the connections that are handed to it. They are closed together with it.
type listener struct {
	ctx    context.Context
	cancel context.CancelFunc
	conns  chan net.Conn
}

func newListener(ctx context.Context) *listener {
	ctx, cancel := context.WithCancel(ctx)
	return &listener{ctx, cancel, make(chan net.Conn)}
}

func (l *listener) hand(conn net.Conn) error {
	select {
	case l.conns <- &accepted{conn, context.AfterFunc(l.ctx, func() { conn.Close() })}:
		return nil
	case <-l.ctx.Done():
		return errDown
	}
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (l *listener) Addr() net.Addr { return loopback }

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
