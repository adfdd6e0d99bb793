package frontend

import (
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/base/memnet"
	"github.com/coord-kv/coord/internal/base/socket"
)

// pipes is a listener whose clients choose their address.
type pipes struct{ *memnet.Listener }

type pipeFrom struct {
	net.Conn
	host byte
	gone *atomic.Bool // its client has hung up; may be nil
}

func (p pipeFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, p.host)} }

func (p pipes) dial(host byte, n int) (last net.Conn) {
	for range n {
		var server net.Conn
		last, server = net.Pipe()
		p.Hand(pipeFrom{Conn: server, host: host})
	}
	synctest.Wait()
	return last
}

func TestRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := pipes{memnet.Listen(nil)}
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

// TestEvictedTakeNoTurn: connections that have lost their spare place don't delay the one that has it now.
func TestEvictedTakeNoTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := pipes{memnet.Listen(nil)}
		l := &Listener{Listener: p, Conns: newPool(10), Spare: &Spare{places: 1}}
		l.Conns.Rate = 100
		defer l.Close()
		go func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				c.SetDeadline(time.Now().Add(time.Minute))
				go c.Write([]byte{1})
			}
		}()
		p.dial(2, 1)
		last := p.dial(1, 1000)
		last.SetDeadline(time.Now().Add(time.Second))
		if _, err := last.Read(make([]byte, 1)); err != nil {
			t.Errorf("the newest connection got %v, want a response", err)
		}
		time.Sleep(time.Minute) // until the other writes have ended
	})
}

// TestImpatientClients: clients that give up after a second and try again all get in, at about the rate, although a response takes
// time. A client that has only closed its own direction gets its response too.
func TestImpatientClients(t *testing.T) {
	hungUp = func(c net.Conn) bool { return c.(*Conn).Conn.(pipeFrom).gone.Load() }
	defer func() { hungUp = socket.HungUp }()
	synctest.Test(t, func(t *testing.T) {
		p := pipes{memnet.Listen(nil)}
		l := &Listener{Listener: p, Conns: newPool(10_000)}
		l.Conns.Rate = 100
		defer l.Close()
		go func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				time.AfterFunc(100*time.Millisecond, func() { c.Write([]byte{1}) })
			}
		}()
		try := func(host byte, halfClosed bool) bool {
			client, server := net.Pipe()
			gone := new(atomic.Bool)
			gone.Store(halfClosed)
			p.Hand(pipeFrom{server, host, gone})
			client.SetDeadline(time.Now().Add(time.Second))
			_, err := client.Read(make([]byte, 1))
			gone.Store(true)
			client.Close()
			return err == nil
		}
		try(2, false)
		run := func(clients int, halfClosed bool, within time.Duration) {
			var all sync.WaitGroup
			var failed atomic.Int32
			began := time.Now()
			for i := range clients {
				all.Go(func() {
					time.Sleep(time.Duration(i) * time.Millisecond)
					for !try(1, halfClosed) {
						if time.Since(began) > within {
							failed.Add(1)
							return
						}
					}
				})
			}
			all.Wait()
			if failed.Load() > 0 {
				t.Errorf("%d of %d clients didn't get in within %v", failed.Load(), clients, within)
			}
			time.Sleep(time.Minute)
		}
		run(1000, false, 13*time.Second)
		run(80, true, 0)
	})
}
