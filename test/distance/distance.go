// Package distance delays the data between the members of a cluster, for benchmarks and tests.
package distance

import (
	"bytes"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Proxy delays data. It doesn't limit the bandwidth, and doesn't delay TCP's own handshake. The zero value has no delay.
type Proxy struct {
	oneWay    atomic.Int64 // nanoseconds
	listeners []net.Listener
}

// Set changes the delay, also of open connections.
func (p *Proxy) Set(roundTrip time.Duration) { p.oneWay.Store(int64(roundTrip / 2)) }

// RoundTrip returns the delay, or 0 if p is nil.
func (p *Proxy) RoundTrip() time.Duration {
	if p == nil {
		return 0
	}
	return 2 * time.Duration(p.oneWay.Load())
}

// Forward listens on an address, and passes its connections on to target.
func (p *Proxy) Forward(addr, target string) error {
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	p.listeners = append(p.listeners, ln)
	go p.serve(ln, target)
	return nil
}

// Close closes the listeners. The connections end with the members.
func (p *Proxy) Close() {
	for _, ln := range p.listeners {
		ln.Close()
	}
}

func (p *Proxy) serve(ln net.Listener, target string) {
	for {
		from, err := ln.Accept()
		if err != nil {
			return
		}
		go func() {
			defer from.Close()
			to, err := dialSoon(target)
			if err != nil {
				return
			}
			var both sync.WaitGroup
			both.Go(func() { p.carry(to, from) })
			both.Go(func() { p.carry(from, to) })
			both.Wait()
		}()
	}
}

// dialSoon waits a moment for a port to open. The proxy can't refuse a connection, and a ZooKeeper follower that is accepted and then
// disconnected starts another election instead of trying its new leader again.
func dialSoon(addr string) (net.Conn, error) {
	for start := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		if c, err := net.Dial("tcp", addr); err == nil || time.Since(start) > 2*time.Second {
			return c, err
		}
	}
}

// carry copies one direction, and then closes dst. It goes on reading while data waits, so that the delays overlap.
func (p *Proxy) carry(dst io.WriteCloser, src io.Reader) {
	type packet struct {
		data []byte
		due  time.Time
	}
	line := make(chan packet, 1<<14)
	go func() {
		defer close(line)
		buf := make([]byte, 64<<10)
		for {
			n, err := src.Read(buf)
			line <- packet{bytes.Clone(buf[:n]), time.Now().Add(time.Duration(p.oneWay.Load()))}
			if err != nil {
				return
			}
		}
	}()
	for next := range line {
		time.Sleep(time.Until(next.due))
		dst.Write(next.data) // after an error, the other direction ends too, and closes src
	}
	dst.Close()
}
