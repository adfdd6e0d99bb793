// Package fastpath answers the simplest HTTP/1.1 requests with an http.Server's handler, but without the rest of that server,
// which takes longer than coord needs to read a node. At the first request that isn't simple, it passes the connection to the
// server for good. So it never refuses or interprets anything unusual; net/http does.
package fastpath

import (
	"context"
	"net"
	"net/http"
	"sync"
)

// Listener is a listener for http.Server.Serve. Accept returns only the connections that need the server.
type Listener struct {
	net.Listener
	server   *http.Server
	prefixes []string

	passed chan accepted
	open   context.Context // ends with Close
	close  context.CancelFunc
	alive  context.Context // ends when requests in progress must end too
	kill   context.CancelFunc
	all    sync.WaitGroup
}

type accepted struct {
	conn net.Conn
	err  error
}

// Listen starts to serve ln. It uses the server's Handler, ConnContext, ErrorLog, MaxHeaderBytes, ReadHeaderTimeout, IdleTimeout
// and WriteTimeout, which must be set.
//
// prefixes select requests by their path. For those, the handler must not flush, hijack, or keep the request after it has
// returned, and must set the Content-Type of a body. The context of a request ends only with its connection.
func Listen(ln net.Listener, server *http.Server, prefixes ...string) *Listener {
	l := &Listener{Listener: ln, server: server, prefixes: prefixes, passed: make(chan accepted)}
	l.alive, l.kill = context.WithCancel(context.Background())
	l.open, l.close = context.WithCancel(l.alive)
	l.all.Go(l.acceptAll)
	return l
}

func (l *Listener) acceptAll() {
	for {
		nc, err := l.Listener.Accept()
		if err == nil {
			l.all.Go(func() { l.serve(nc) })
		} else if !l.pass(accepted{err: err}) { // the server decides whether to try again
			return
		}
	}
}

func (l *Listener) serve(nc net.Conn) {
	unread := newConn(l, nc).serve()
	if len(unread) == 0 || !l.pass(accepted{conn: &passedConn{nc, unread}}) {
		nc.Close()
	}
}

func (l *Listener) pass(a accepted) bool {
	select {
	case l.passed <- a:
		return true
	case <-l.open.Done():
		return false
	}
}

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case a := <-l.passed:
		return a.conn, a.err
	case <-l.open.Done():
		return nil, net.ErrClosed
	}
}

// Close closes the listener, and each of its own connections as soon as that is idle.
func (l *Listener) Close() error {
	l.close()
	return l.Listener.Close()
}

// Wait waits after Close for the requests in progress. If ctx ends first, it closes their connections and returns the error.
// l may be nil.
func (l *Listener) Wait(ctx context.Context) error {
	if l == nil {
		return nil
	}
	defer l.kill()
	done := make(chan struct{})
	go func() {
		l.all.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
