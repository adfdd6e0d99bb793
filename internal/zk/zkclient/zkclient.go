// Package zkclient is the least that a client of ZooKeeper's protocol needs: one connection, on which the caller sends requests
// and receives replies. It doesn't send pings, and it doesn't connect again.
package zkclient

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// Session is what a client needs to open a session, or to resume it on another connection.
type Session struct {
	ID       op.SessionID // 0 opens a new one
	Password []byte
	Timeout  time.Duration
	LastZxid op.Zxid // the highest one that the client has seen
}

// ErrExpired means that the server doesn't have the session.
var ErrExpired = errors.New("the session has expired")

// Conn is a connection with a session. One goroutine may send while another one receives.
type Conn struct {
	net.Conn
	Session Session // as the server has granted it

	in  *bufio.Reader
	out []byte
	xid int32
}

// Connect opens or resumes a session on conn. It closes conn if that fails.
func Connect(conn net.Conn, s Session) (*Conn, error) {
	c := &Conn{Conn: conn, Session: s, in: bufio.NewReader(conn)}
	if err := c.handshake(); err != nil {
		conn.Close()
		return nil, err
	}
	return c, nil
}

func (c *Conn) handshake() error {
	s := &c.Session
	if s.Password == nil {
		s.Password = make([]byte, jute.PasswordBytes)
	}
	b := jute.AppendInt(jute.AppendLong(jute.AppendInt(jute.BeginFrame(nil), 0), s.LastZxid), int32(s.Timeout.Milliseconds()))
	b = jute.AppendBool(jute.AppendBuffer(jute.AppendLong(b, s.ID), s.Password), false)
	if _, err := c.Write(jute.EndFrame(b, 0)); err != nil {
		return err
	}
	r, err := c.frame()
	if err != nil {
		return err
	}
	r.Int() // the version of the protocol
	s.Timeout = time.Duration(r.Int()) * time.Millisecond
	s.ID = op.SessionID(r.Long())
	s.Password = r.Buffer()
	if r.Err() == nil && s.Timeout <= 0 {
		return ErrExpired
	}
	return r.Err()
}

// maxFrame is far above what a server sends. A higher length means that the peer speaks another protocol.
const maxFrame = 1 << 29

func (c *Conn) frame() (*jute.Reader, error) {
	var head [4]byte
	if _, err := io.ReadFull(c.in, head[:]); err != nil {
		return nil, err
	}
	n := jute.NewReader(head[:]).Int()
	if n < 0 || n > maxFrame {
		return nil, fmt.Errorf("the response begins with %q, which isn't ZooKeeper's protocol", head[:])
	}
	b := bytes.NewBuffer(make([]byte, 0, min(n, 1<<20)+bytes.MinRead))
	if _, err := io.CopyN(b, c.in, int64(n)); err != nil {
		return nil, err
	}
	return jute.NewReader(b.Bytes()), nil
}

// Send queues a request until Flush, and returns its xid.
func (c *Conn) Send(o jute.Opcode, body []byte) (xid int32) {
	switch o {
	case jute.OpPing:
		xid = jute.XidPing
	case jute.OpAuth:
		xid = jute.XidAuth
	case jute.OpSetWatches, jute.OpSetWatches2:
		xid = jute.XidSetWatches
	default:
		c.xid++
		xid = c.xid
	}
	start := len(c.out)
	c.out = jute.EndFrame(append(jute.AppendInt(jute.AppendInt(jute.BeginFrame(c.out), xid), o), body...), start)
	return xid
}

// Flush sends the queued requests.
func (c *Conn) Flush() error {
	_, err := c.Write(c.out)
	c.out = c.out[:0]
	return err
}

// Reply is the response to a request, or a notification.
type Reply struct {
	Xid  int32
	Zxid op.Zxid
	Code jute.Code
	Body *jute.Reader
}

// Receive waits for the next response or notification.
func (c *Conn) Receive() (Reply, error) {
	r, err := c.frame()
	if err != nil {
		return Reply{}, err
	}
	return Reply{Xid: r.Int(), Zxid: op.Zxid(r.Long()), Code: jute.Code(r.Int()), Body: r}, r.Err()
}

// Call sends a request while no other one is in progress. It returns the response, and the notifications that came before it.
func (c *Conn) Call(o jute.Opcode, body []byte) (reply Reply, notifications []Reply, err error) {
	xid := c.Send(o, body)
	for err = c.Flush(); err == nil; notifications = append(notifications, reply) {
		if reply, err = c.Receive(); err != nil || reply.Xid == xid {
			break
		}
		if reply.Xid != jute.XidNotification {
			return reply, notifications, fmt.Errorf("the response to %s has xid %d instead of %d", o, reply.Xid, xid)
		}
	}
	return reply, notifications, err
}
