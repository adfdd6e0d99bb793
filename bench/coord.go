package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/frame"
	"github.com/coord-kv/coord/op"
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
	ws      *websocket.Conn
	out     []byte
	message bytes.Buffer   // the latest one
	in      *frame.Decoder // decodes message
	ahead   frame.Frame    // decoded, but not yet returned by next
	id, seq uint64
	// The number of answered writes, which are answered in order. In a workload that only reads, it counts the reads.
	answered uint64
	value    []byte
	self     int
	reply    *frame.Reply
}

func (s *service) dial(i int) (conn, error) { return s.connect(i, 10*time.Second) }

func (s *service) connect(i int, ttl time.Duration) (*coordConn, error) {
	// A member limits the connections of one address, so use several.
	net := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(1+i/1000))}}
	d := websocket.Dialer{
		Subprotocols: []string{"coord.v1.bin"}, ReadBufferSize: 4096, WriteBufferSize: 4096, NetDialContext: net.DialContext,
		TLSClientConfig: s.tls,
	}
	ws, _, err := d.DialContext(context.Background(), s.scheme("ws")+s.addr+"/v1/ws", nil)
	if err != nil {
		return nil, err
	}
	secret := make([]byte, 16)
	rand.Read(secret)
	c := &coordConn{ws: ws, value: make([]byte, 100), self: i}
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
	err := c.ws.WriteMessage(websocket.BinaryMessage, c.out)
	c.out = c.out[:0]
	if err != nil {
		if f, last := c.next(); last == nil {
			return fmt.Errorf("%w, after %+v", err, f)
		}
	}
	return err
}

// next returns the next frame.
func (c *coordConn) next() (frame.Frame, error) {
	for {
		if f := c.ahead; f != nil {
			c.ahead = nil
			return f, nil
		}
		if c.in != nil {
			if f, err := c.in.Next(); err != io.EOF {
				return f, err
			}
		}
		if err := c.receiveMessage(); err != nil {
			return nil, err
		}
	}
}

// receiveMessage reads the next message into the same buffer. That overwrites the bytes, but not the strings, of frames
// that were decoded before.
func (c *coordConn) receiveMessage() error {
	_, r, err := c.ws.NextReader()
	if err != nil {
		return err
	}
	c.message.Reset()
	_, err = c.message.ReadFrom(r)
	c.in = frame.FromServer(c.message.Bytes())
	return err
}

// waiting decodes the next frame of the message, and reports whether there is one.
func (c *coordConn) waiting() bool {
	if c.ahead == nil && c.in != nil {
		c.ahead, _ = c.in.Next()
	}
	return c.ahead != nil
}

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
		c.write(&op.Create{Path: newKey(o, i), Data: c.value})
	case opSet:
		c.write(&op.Set{Path: key(i), Data: c.value, If: op.Always})
	case opGet:
		c.read(&op.Get{Path: key(i)}, op.Eventual)
	case opGetFresh:
		c.read(&op.Get{Path: key(i)}, op.Linearizable)
	}
	return nil
}

func (c *coordConn) close() { c.ws.Close() }

func (c *coordConn) receive() error {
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
			if c.reply = x; x.Result.Rank == nil {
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
	if err := c.receive(); err != nil {
		return nil, err
	}
	return c.reply.Result, nil
}

// lock creates the lock node and reads its position in one transaction.
func (c *coordConn) lock() error {
	dir := fmt.Sprintf("/bench/lock%d", c.self)
	c.write(&op.Txn{Then: []op.Op{
		&op.Create{Path: dir + "/x-lock-", Data: c.value, Kind: op.Ephemeral, Sequence: true, Parents: true},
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
		c.write(&op.Create{Path: key(i), Parents: true, Replace: true})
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
