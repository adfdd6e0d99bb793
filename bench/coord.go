package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// service is coord, with a client that sends frames directly.
type service struct {
	variant, addr string
	tls           *tls.Config // nil without TLS
	dir           string      // of the data
	token         string      // empty without rules
}

func (s *service) name() string { return s.variant }

type coordConn struct {
	ws      socket
	out     []byte
	unread  []byte // of the latest message
	id, seq uint64
	// The number of answered writes, which are answered in order. In a workload that only reads, it counts the reads.
	answered uint64
	self     int
	reply    *frame.Reply
}

func (s *service) dial(i int) (conn, error) { return s.connect(i, 10*time.Second) }

// A member limits what one address may have, so the connections come from several.
const connsPerAddress = 1000

// choosePortLate lets connect choose the port. bind would skip those of recently closed connections, and run out of ports.
func choosePortLate(_, _ string, c syscall.RawConn) error {
	const bindAddressNoPort = 24 // IP_BIND_ADDRESS_NO_PORT
	return c.Control(func(fd uintptr) { syscall.SetsockoptInt(int(fd), syscall.IPPROTO_IP, bindAddressNoPort, 1) })
}

// dialerOf returns the dialer for connection i.
func dialerOf(i int) *net.Dialer {
	return &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(1+i/connsPerAddress))}, Control: choosePortLate}
}

func (s *service) connect(i int, ttl time.Duration) (*coordConn, error) {
	d := websocket.Dialer{
		Subprotocols: []string{"coord.v1.bin"}, NetDialContext: dialerOf(i).DialContext,
		TLSClientConfig: s.tls,
	}
	ws, _, err := d.DialContext(context.Background(), s.scheme("ws")+s.addr+"/v1/ws", nil)
	if err != nil {
		return nil, err
	}
	secret := make([]byte, 16)
	rand.Read(secret)
	c := &coordConn{ws: socket{Conn: ws.NetConn(), in: bufio.NewReader(ws.NetConn())}, self: i}
	c.id++
	c.put(&frame.Hello{ID: c.id, Client: "bench", Credentials: s.token, Open: &frame.Open{Secret: secret, TTL: ttl}})
	if err := c.flush(); err != nil {
		return nil, err
	}
	f, err := c.next()
	if err != nil {
		return nil, err
	}
	w, ok := f.(*frame.Welcome)
	if !ok {
		return nil, fmt.Errorf("coord answered a hello with %T %+v", f, f)
	}
	c.seq = w.NextSeq - 1
	return c, nil
}

func (c *coordConn) put(f frame.Frame) { c.out = frame.Append(c.out, f) }

func (c *coordConn) flush() error {
	if len(c.out) == 0 {
		return nil
	}
	err := c.ws.write(websocket.BinaryMessage, c.out)
	c.out = c.out[:0]
	if err != nil {
		if f, last := c.next(); last == nil {
			return fmt.Errorf("%w, after %+v", err, f)
		}
	}
	return err
}

// peek returns the kind and the body of the next frame, and the rest of its message.
func (c *coordConn) peek() (kind frame.Kind, body, rest []byte, err error) {
	if len(c.unread) == 0 {
		if c.unread, err = c.ws.read(); err != nil {
			return 0, nil, nil, err
		}
	}
	size, n := binary.Uvarint(c.unread[1:])
	p := c.unread[1+n:]
	return frame.Kind(c.unread[0]), p[:size], p[size:], nil
}

// next decodes the next frame. A later one may overwrite its bytes, but not its strings.
func (c *coordConn) next() (frame.Frame, error) {
	_, _, rest, err := c.peek()
	if err != nil {
		return nil, err
	}
	f, err := frame.FromServer(c.unread).Next()
	c.unread = rest
	return f, err
}

func (c *coordConn) waiting() bool { return len(c.unread) > 0 || c.ws.in.Buffered() > 0 }

func (c *coordConn) write(o op.Op) {
	c.id++
	c.seq++
	c.put(&frame.Write{ID: c.id, Seq: c.seq, Ack: c.answered + 1, Op: o})
}

func (c *coordConn) read(o op.Op, level op.Level) {
	c.id++
	c.put(&frame.Read{ID: c.id, Options: op.ReadOptions{Level: level}, Op: o})
}

func (c *coordConn) send(o operation, i int) error {
	switch o {
	case opCreate, opFill:
		c.write(&op.Create{Path: newKey(o, i), Data: newValue()})
	case opSet:
		c.write(&op.Set{Path: key(i), Data: newValue(), If: op.Always})
	case opGet:
		c.read(&op.Get{Path: key(i)}, op.Eventual)
	case opGetFresh:
		c.read(&op.Get{Path: key(i)}, op.Linearizable)
	}
	return nil
}

func (c *coordConn) close() { c.ws.Close() }

// receive decodes only as much of a response as shows that it is no error, like the clients for ZooKeeper and HTTP.
func (c *coordConn) receive() error {
	kind, body, rest, err := c.peek()
	if err != nil {
		return err
	}
	r := wire.NewReader(body)
	_ = r.Uint()
	_ = r.Byte()
	_ = r.Uint()
	_ = r.Int() // id, consistency, zxid, staleness
	if hasError := r.Byte()&1 != 0; kind != frame.KindReply || hasError {
		return c.decodeAnswer()
	}
	c.unread = rest
	c.answered++
	return nil
}

func (c *coordConn) decodeAnswer() error {
	for {
		f, err := c.next()
		if err != nil {
			return err
		}
		switch x := f.(type) {
		case *frame.Reply:
			if x.Result.Err != nil {
				return fmt.Errorf("%w", x.Result.Err)
			}
			c.reply = x
			if x.Result.Rank == nil {
				c.answered++
			}
			return nil
		case *frame.Failed:
			return x.Err
		case *frame.Pong:
			return nil
		}
	}
}

func (c *coordConn) call() (*op.Result, error) {
	if err := c.flush(); err != nil {
		return nil, err
	}
	if err := c.decodeAnswer(); err != nil {
		return nil, err
	}
	return c.reply.Result, nil
}

// lock creates the lock node and reads its position in one transaction.
func (c *coordConn) lock() error {
	dir := fmt.Sprintf("/bench/lock%d", c.self)
	c.write(&op.Txn{Then: []op.Op{
		&op.Create{Path: dir + "/x-lock-", Kind: op.Ephemeral, Sequence: true, Parents: true},
		&op.Rank{Of: 1},
	}})
	res, err := c.call()
	if err != nil {
		return err
	}
	if res.Results[1].Rank.Position != 0 {
		return fmt.Errorf("another client holds a lock that only this one uses")
	}
	mine := res.Results[0]
	c.write(&op.Delete{Path: mine.Path, If: op.Cond{Version: op.AnyVersion, Mzxid: mine.Stat.Mzxid}})
	_, err = c.call()
	return err
}

func (s *service) prepare(n int) error {
	if err := s.setRules(); err != nil {
		return err
	}
	c, err := s.connect(0, 10*time.Second)
	if err != nil {
		return err
	}
	defer c.close()
	for i := range n {
		c.write(&op.Create{Path: key(i), Data: newValue(), Parents: true, Replace: true})
		if _, err := c.call(); err != nil {
			return err
		}
	}
	return nil
}

func (s *service) idle(i int, ttl time.Duration) (idleSession, error) { return s.connect(i, ttl) }

func (c *coordConn) ping() error {
	c.id++
	c.put(&frame.Ping{ID: c.id})
	return c.flush()
}
