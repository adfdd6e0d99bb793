package main

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"
)

// echo is a server that sends back what it receives. It has no protocol and no state, and does only the I/O that the first byte
// of a request asks for. So it shows what the kernel, the disk and Go's scheduler allow.
type echo struct {
	addr   string
	leader bool
}

// Kinds of requests.
const (
	echoNow     = iota
	echoQuorum  // after a round trip to a majority
	echoDurable // after a sync on a majority
	echoWatch   // and again after each echoNotify
	echoNotify  // like echoDurable
)

// echoBytes is the size of a request and its response: about that of coord's for a node with 100 bytes.
const echoBytes = 128

func (e *echo) name() string { return "echo" }
func (e *echo) leads() bool  { return e.leader }

func (e *echo) prepare(int) error {
	c, err := e.connect()
	if err != nil {
		return err
	}
	defer c.close()
	return c.call(echoNow)
}

func (e *echo) dial(int) (conn, error) { return e.connect() }

func (e *echo) connect() (*echoConn, error) {
	nc, err := net.Dial("tcp", e.addr)
	return &echoConn{nc: nc, in: bufio.NewReader(nc), out: bufio.NewWriter(nc)}, err
}

func (e *echo) fan(conns, _ int, in window) result {
	a := newAudience(conns)
	for i := 0; ; i++ {
		c, err := e.connect()
		if err != nil {
			return result{errors: 1, example: err}
		}
		defer c.close()
		if i == conns {
			return a.play(conns, in, func() error { return c.call(echoNotify) }, nothing)
		}
		if err := c.call(echoWatch); err != nil {
			return result{errors: 1, example: err}
		}
		go func() {
			for c.receive() == nil {
				a.told(1)
			}
		}()
	}
}

// handover does what a handover in ZooKeeper's recipe must wait for: the release is synced, and the next holder lists the directory. The
// other requests of the recipe could run meanwhile, and are left out.
func (e *echo) handover(_ int, in window) result {
	return handover(func(int) (lockClient, error) { return e.connect() }, 1, in)
}

func (c *echoConn) acquire() (uint64, error) { return 0, c.call(echoNow) }
func (c *echoConn) release() error           { return c.call(echoDurable) }

type echoConn struct {
	nc              net.Conn
	in              *bufio.Reader
	out             *bufio.Writer
	request, answer [echoBytes]byte
}

func (c *echoConn) put(kind byte) error {
	c.request[0] = kind
	if kind == echoDurable {
		copy(c.request[1:], newValue())
	}
	_, err := c.out.Write(c.request[:])
	return err
}

func (c *echoConn) send(o operation, _ int) error {
	switch o {
	case opGet:
		return c.put(echoNow)
	case opGetFresh:
		return c.put(echoQuorum)
	}
	return c.put(echoDurable)
}

func (c *echoConn) receive() error {
	_, err := io.ReadFull(c.in, c.answer[:])
	return err
}

func (c *echoConn) call(kind byte) error { return errors.Join(c.put(kind), c.flush(), c.receive()) }
func (c *echoConn) lock() error          { return errors.Join(c.call(echoDurable), c.call(echoDurable)) }
func (c *echoConn) flush() error         { return c.out.Flush() }
func (c *echoConn) waiting() bool        { return c.in.Buffered() > 0 }
func (c *echoConn) close()               { c.nc.Close() }

// echoServer commits requests in groups: the goroutine that starts a group waits for the previous one, and then does the I/O.
type echoServer struct {
	mu       sync.Mutex
	next     *echoGroup
	conns    int
	watchers sync.Map // of net.Conn

	commit    sync.Mutex // guards the rest
	log       *os.File
	off       int64
	followers []*echoConn
	round     int
	acks      chan int // rounds that a follower has answered
}

type echoGroup struct {
	requests []byte
	done     chan struct{}
}

// echoLogBytes is the size of the log, which is written over and over. That is the cheapest case for a file system.
const echoLogBytes = 16 << 20

// serveEcho has its log in the working directory.
func serveEcho(ln net.Listener, followers []string) (err error) {
	s := &echoServer{acks: make(chan int, 1024)}
	if s.log, err = os.Create("echo.log"); err != nil {
		return err
	}
	for range echoLogBytes / 4096 {
		if _, err := s.log.Write(make([]byte, 4096)); err != nil {
			return err
		}
	}
	for _, addr := range followers {
		c, err := (&echo{addr: addr}).connect()
		for ; err != nil; c, err = (&echo{addr: addr}).connect() {
			time.Sleep(10 * time.Millisecond) // it is starting
		}
		s.followers = append(s.followers, c)
		go func() {
			for round := 1; c.receive() == nil; round++ {
				s.acks <- round
			}
		}()
	}
	for {
		nc, err := ln.Accept()
		if err != nil {
			return err
		}
		go s.serve(nc)
	}
}

func (s *echoServer) count(by int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns += by
}

func (s *echoServer) serve(nc net.Conn) {
	s.count(1)
	defer s.count(-1)
	defer nc.Close()
	defer s.watchers.Delete(nc)
	buf := make([]byte, 32*echoBytes)
	for {
		n, err := nc.Read(buf) // on loopback, a short write arrives as a whole
		if err != nil {
			return
		}
		switch buf[0] {
		case echoWatch:
			s.watchers.Store(nc, nil)
		case echoQuorum, echoDurable:
			s.join(buf[:n])
		case echoNotify:
			s.join(buf[:n])
			for w := range s.watchers.Range {
				w.(net.Conn).Write(buf[:n])
			}
		}
		nc.Write(buf[:n])
	}
}

// join returns when the requests are committed. All requests of a workload are of one kind.
func (s *echoServer) join(requests []byte) {
	s.mu.Lock()
	first, alone := s.next == nil, s.conns == 1
	if first {
		s.next = &echoGroup{done: make(chan struct{})}
	}
	g := s.next
	g.requests = append(g.requests, requests...)
	s.mu.Unlock()
	if !first {
		<-g.done
		return
	}
	defer close(g.done)
	s.commit.Lock()
	defer s.commit.Unlock()
	if !alone {
		runtime.Gosched() // lets others join
	}
	s.mu.Lock()
	s.next = nil
	s.mu.Unlock()
	if err := s.replicate(g.requests); err != nil {
		panic(err)
	}
}

func (s *echoServer) replicate(requests []byte) (err error) {
	for _, f := range s.followers {
		err = errors.Join(err, f.put(requests[0]), f.flush())
	}
	if requests[0] != echoQuorum {
		_, failed := s.log.WriteAt(requests, s.off)
		s.off = (s.off + int64(len(requests))) % echoLogBytes
		err = errors.Join(err, failed, syscall.Fdatasync(int(s.log.Fd())))
	}
	for s.round++; err == nil && len(s.followers) > 0 && <-s.acks < s.round; {
	}
	return err
}
