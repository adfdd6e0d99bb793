package main

import (
	"bytes"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// farHost is where the members of a distant cluster reach each other. A proxy listens there, on the same ports as the members.
const farHost = "127.255.0.1"

// distance is a proxy that delays the data between members. It doesn't limit the bandwidth, and doesn't delay TCP's own handshake.
type distance struct {
	oneWay    atomic.Int64 // nanoseconds
	listeners []net.Listener
}

// startDistant starts three members that reach each other through a proxy. There is no delay until s.distance.set is called, so that
// nodes can be created quickly.
func (b *bench) startDistant(name string) (*server, error) {
	return b.launch(&server{distance: new(distance)}, name, 3)
}

func (d *distance) set(roundTrip time.Duration) { d.oneWay.Store(int64(roundTrip / 2)) }

func (d *distance) roundTrip() time.Duration {
	if d == nil {
		return 0
	}
	return 2 * time.Duration(d.oneWay.Load())
}

// insert puts the proxy before the ports that members connect to.
func (d *distance) insert(all []ports) error {
	for i := range all {
		all[i].host = farHost
		for _, port := range []int{all[i].peer, all[i].second} {
			ln, err := net.Listen("tcp", net.JoinHostPort(farHost, strconv.Itoa(port)))
			if err != nil {
				return err
			}
			d.listeners = append(d.listeners, ln)
			go d.serve(ln, loopback(port))
		}
	}
	return nil
}

// close closes the listeners. The connections end with the members.
func (d *distance) close() {
	for _, ln := range d.listeners {
		ln.Close()
	}
}

func (d *distance) serve(ln net.Listener, target string) {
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
			both.Go(func() { d.carry(to, from) })
			both.Go(func() { d.carry(from, to) })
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
func (d *distance) carry(dst io.WriteCloser, src io.Reader) {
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
			line <- packet{bytes.Clone(buf[:n]), time.Now().Add(time.Duration(d.oneWay.Load()))}
			if err != nil {
				return
			}
		}
	}()
	for p := range line {
		time.Sleep(time.Until(p.due))
		dst.Write(p.data) // after an error, the other direction ends too, and closes src
	}
	dst.Close()
}
