package frontend

import (
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// pipes is a listener whose clients choose their address.
type pipes struct {
	net.Listener
	conns chan net.Conn
}

type pipeFrom struct {
	net.Conn
	host byte
}

func (p pipeFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, p.host)} }

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p.conns; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (p pipes) Close() error { close(p.conns); return nil }

func (p pipes) dial(host byte, n int) (last net.Conn) {
	for range n {
		var server net.Conn
		last, server = net.Pipe()
		p.conns <- pipeFrom{server, host}
	}
	synctest.Wait()
	return last
}

func TestRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := pipes{conns: make(chan net.Conn)}
		l := &Listener{Listener: p, Conns: newPool(10_000)}
		l.Conns.Rate = 100
		conns := make(chan net.Conn, 1000)
		go func() {
			for c, err := l.Accept(); !errors.Is(err, net.ErrClosed); c, err = l.Accept() {
				conns <- c
			}
			close(conns)
		}()
		var counts []int
		count := func() {
			synctest.Wait()
			counts = append(counts, len(conns))
		}
		p.dial(1, 300)
		count() // alone: all
		p.dial(2, 1)
		waiting := p.dial(1, 300)
		count() // the other client's, and a burst
		p.dial(3, 5)
		count() // not behind those that wait
		time.Sleep(time.Second)
		count()
		if want := []int{300, 321, 326, 426}; !slices.Equal(counts, want) {
			t.Errorf("accepted %v, want %v", counts, want)
		}

		l.Close()
		if _, err := waiting.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("a connection that waited at the end: %v", err)
		}
		for c := range conns {
			c.Close()
		}
		synctest.Wait()
		if used := l.Conns.Usage().Used; used != 0 || len(l.Conns.due) != 0 {
			t.Errorf("%d connections and the rates of %d clients are left", used, len(l.Conns.due))
		}
	})
}
