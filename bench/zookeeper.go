package main

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"time"
)

// zookeeper is used through a minimal client for its protocol: a length, a header and the record. Answers arrive in the
// order of the requests.
type zookeeper struct{ addr string }

func (z *zookeeper) name() string { return "zookeeper" }

type zkConn struct {
	nc   net.Conn
	in   *bufio.Reader
	out  *bufio.Writer
	xid  int32
	buf  []byte
	self int

	events int // events that have arrived and weren't waited for yet
}

const (
	zkCreate       = 1
	zkDelete       = 2
	zkExists       = 3
	zkGetData      = 4
	zkSetData      = 5
	zkGetChildren  = 8
	zkPing         = 11
	zkMulti        = 14
	zkCloseSession = 1<<32 - 11
	zkAddWatch     = 106
)

// dial asks for a timeout that outlasts the turns of the other systems, during which the connection sends no pings.
func (z *zookeeper) dial(i int) (conn, error) { return z.connect(i, 2*time.Minute) }

func (z *zookeeper) connect(i int, timeout time.Duration) (*zkConn, error) {
	return z.resume(i, timeout, new(zkSession))
}

// connectPatiently repeats a handshake that a garbage collection or many other sessions have delayed.
func (z *zookeeper) connectPatiently(i int, timeout time.Duration) (*zkConn, error) {
	c, err := z.connect(i, timeout)
	for tries := 0; tries < 20 && errors.Is(err, os.ErrDeadlineExceeded); tries++ {
		c, err = z.connect(i, timeout)
	}
	return c, err
}

// zkSession is what a client needs to reconnect. The zero value asks for a new session.
type zkSession struct {
	id, zxid uint64
	password [16]byte
}

var errExpired = errors.New("the session has expired")

func (z *zookeeper) resume(i int, timeout time.Duration, s *zkSession) (*zkConn, error) {
	nc, err := dialerOf(i).Dial("tcp", z.addr)
	if err != nil {
		return nil, err
	}
	nc.SetDeadline(time.Now().Add(2 * time.Second)) // a server that is starting may never answer an early request
	c := &zkConn{nc: nc, in: bufio.NewReaderSize(nc, 4096), out: bufio.NewWriterSize(nc, 4096), self: i}
	var b []byte
	b = binary.BigEndian.AppendUint32(b, 0) // protocol version
	b = binary.BigEndian.AppendUint64(b, s.zxid)
	b = binary.BigEndian.AppendUint32(b, uint32(timeout.Milliseconds()))
	b = binary.BigEndian.AppendUint64(b, s.id)
	b = zkBytes(b, s.password[:])
	b = append(b, 0) // not read-only
	c.write(b)
	err = c.flush()
	if err == nil {
		b, err = c.frame()
	}
	if err == nil && binary.BigEndian.Uint32(b[4:]) == 0 {
		err = errExpired
	}
	if err != nil {
		c.close()
		return c, err
	}
	nc.SetDeadline(time.Time{})
	s.id, s.password = binary.BigEndian.Uint64(b[8:]), [16]byte(b[20:])
	return c, nil
}

func zkBytes(b, v []byte) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(v))), v...)
}

func (c *zkConn) write(b []byte) {
	var n [4]byte
	binary.BigEndian.PutUint32(n[:], uint32(len(b)))
	c.out.Write(n[:])
	c.out.Write(b)
}

// frame reads the next response. It is valid until the next call.
func (c *zkConn) frame() ([]byte, error) {
	var n [4]byte
	if _, err := io.ReadFull(c.in, n[:]); err != nil {
		return nil, err
	}
	size := int(binary.BigEndian.Uint32(n[:]))
	if cap(c.buf) < size {
		c.buf = make([]byte, size)
	}
	_, err := io.ReadFull(c.in, c.buf[:size])
	return c.buf[:size], err
}

func (c *zkConn) request(kind uint32, body func([]byte) []byte) {
	c.xid++
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 256), uint32(c.xid))
	c.write(body(binary.BigEndian.AppendUint32(b, kind)))
}

func appendCreate(b []byte, path string, data []byte, flags uint32) []byte {
	b = zkBytes(zkBytes(b, []byte(path)), data)
	b = binary.BigEndian.AppendUint32(b, 1) // one ACL, which allows everything to everyone
	b = binary.BigEndian.AppendUint32(b, 31)
	b = zkBytes(zkBytes(b, []byte("world")), []byte("anyone"))
	return binary.BigEndian.AppendUint32(b, flags)
}

func (c *zkConn) create(path string, data []byte, flags uint32) {
	c.request(zkCreate, func(b []byte) []byte { return appendCreate(b, path, data, flags) })
}

// createTogether creates nodes in one transaction, and waits for it.
func (c *zkConn) createTogether(paths []string, data func() []byte) error {
	const none = 0xffffffff
	header := func(b []byte, kind uint32, done byte) []byte {
		return binary.BigEndian.AppendUint32(append(binary.BigEndian.AppendUint32(b, kind), done), none)
	}
	c.request(zkMulti, func(b []byte) []byte {
		for _, path := range paths {
			b = appendCreate(header(b, zkCreate, 0), path, data(), 0)
		}
		return header(b, none, 1)
	})
	b, err := c.call()
	if err == nil && binary.BigEndian.Uint32(b) != zkCreate { // the results of a failed transaction are all errors
		return fmt.Errorf("the transaction that creates %s has failed", paths[0])
	}
	return err
}

func (c *zkConn) set(path string, data []byte) {
	c.request(zkSetData, func(b []byte) []byte {
		b = zkBytes(zkBytes(b, []byte(path)), data)
		return binary.BigEndian.AppendUint32(b, 0xffffffff)
	})
}

func (c *zkConn) get(path string) {
	c.request(zkGetData, func(b []byte) []byte { return append(zkBytes(b, []byte(path)), 0) })
}

func (c *zkConn) send(o operation, i int) error {
	switch o {
	case opCreate, opFill:
		c.create(newKey(o, i), newValue(), 0)
	case opSet:
		c.set(key(i), newValue())
	case opMixed:
		return c.send([]operation{opGet, opSet}[rand.N(2)], i)
	case opGet:
		c.get(key(i))
	}
	return nil
}

func (c *zkConn) flush() error  { return c.out.Flush() }
func (c *zkConn) waiting() bool { return c.in.Buffered() > 0 }
func (c *zkConn) close()        { c.nc.Close() }

func (c *zkConn) receive() error {
	_, err := c.answer()
	return err
}

// answer returns the body of the next response.
func (c *zkConn) answer() ([]byte, error) {
	b, err := c.frame()
	if err != nil {
		return nil, err
	}
	if isEvent(b) {
		c.events++
		return c.answer()
	}
	if code := int32(binary.BigEndian.Uint32(b[12:16])); code != 0 {
		return nil, fmt.Errorf("ZooKeeper answered with error %d", code)
	}
	return b[16:], nil
}

func isEvent(b []byte) bool { return binary.BigEndian.Uint32(b) == 0xffffffff }

// event waits for an event.
func (c *zkConn) event() error {
	for c.events == 0 {
		b, err := c.frame()
		if err != nil {
			return err
		}
		if isEvent(b) {
			c.events++
		}
	}
	c.events--
	return nil
}

func (c *zkConn) call() ([]byte, error) {
	if err := c.flush(); err != nil {
		return nil, err
	}
	return c.answer()
}

// lock does the same as Curator and kazoo for a free lock: create a node, list the directory, and later delete the
// node.
func (c *zkConn) lock() error {
	dir := fmt.Sprintf("/bench/lock%d", c.self)
	c.create(dir+"/x-lock-", nil, 3)
	b, err := c.call()
	if err != nil {
		if !strings.Contains(err.Error(), "-101") {
			return err
		}
		c.create(dir, nil, 0)
		_, err = c.call()
		return err
	}
	mine := string(b[4:])
	c.request(zkGetChildren, func(b []byte) []byte { return append(zkBytes(b, []byte(dir)), 0) })
	if b, err = c.call(); err != nil {
		return err
	}
	if n := binary.BigEndian.Uint32(b); n != 1 {
		return fmt.Errorf("%d clients in the queue of a lock that only this one uses", n)
	}
	c.request(zkDelete, func(b []byte) []byte {
		return binary.BigEndian.AppendUint32(zkBytes(b, []byte(mine)), 0xffffffff)
	})
	_, err = c.call()
	return err
}

func (z *zookeeper) prepare(n int) error {
	c, err := z.connect(0, 10*time.Second)
	if err != nil {
		return err
	}
	defer c.close()
	paths := []string{"/bench"}
	for i := range n {
		paths = append(paths, key(i))
	}
	for _, p := range paths {
		c.create(p, newValue(), 0)
		if _, err := c.call(); err != nil && !strings.Contains(err.Error(), "-110") {
			return err
		}
	}
	return nil
}

func (z *zookeeper) idle(i int, timeout time.Duration) (idleSession, error) {
	return z.connect(i, timeout)
}

func (c *zkConn) ping() error {
	b := binary.BigEndian.AppendUint32(nil, 0xfffffffe)
	c.write(binary.BigEndian.AppendUint32(b, zkPing))
	return c.flush()
}
