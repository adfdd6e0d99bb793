// Package memnet has a listener for connections within one process. Unlike sockets, these let the virtual time of
// testing/synctest pass while a goroutine waits for them.
package memnet

import (
	"errors"
	"net"
	"sync"
)

// ErrRefused is the error of a connection to a closed listener.
var ErrRefused = errors.New("connection refused")

// Listener accepts the connections that are handed to it. It has no backlog. It is safe for concurrent use.
type Listener struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

// Listen returns a listener that reports addr as its address.
func Listen(addr net.Addr) *Listener {
	return &Listener{addr: addr, conns: make(chan net.Conn), closed: make(chan struct{})}
}

// Dial returns the client's end of a new connection, once Accept has taken the other end.
func (l *Listener) Dial() (net.Conn, error) {
	client, server := net.Pipe()
	return client, l.Hand(server)
}

// Hand waits until Accept takes the connection. If the listener is closed first, Hand closes the connection.
func (l *Listener) Hand(conn net.Conn) error {
	select {
	case l.conns <- conn:
		return nil
	case <-l.closed:
		conn.Close()
		return ErrRefused
	}
}

// Accept waits for the next connection.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close refuses further connections. The accepted ones stay open.
func (l *Listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Closed reports whether Close was called.
func (l *Listener) Closed() bool {
	select {
	case <-l.closed:
		return true
	default:
		return false
	}
}

// Addr returns the address that Listen got.
func (l *Listener) Addr() net.Addr { return l.addr }
