package differential

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// batch is what one client sends at once. An empty one waits until the server closes the connection.
type batch struct {
	client   int
	hello    *hello // on a new connection, before the requests
	requests []request
}

// hello is a handshake.
type hello struct {
	resume        bool
	of            int   // the client whose session is resumed
	timeout       int32 // in milliseconds
	short         bool  // without the flag for read-only mode, as old clients send it
	readOnly      bool
	wrongPassword bool
	ahead         bool // the client claims to have seen a zxid that doesn't exist yet
}

// side is one server with its clients.
type side struct {
	addr     string
	clients  map[int]*client
	sessions map[op.SessionID]op.SessionID // numbers them from 1
	zxids    relativeZxids
}

type client struct {
	conn     net.Conn
	in       *bufio.Reader
	session  op.SessionID
	password []byte
	seen     op.Zxid // the highest zxid of a response
}

func newSide(addr string) *side {
	return &side{addr: addr, clients: map[int]*client{}, sessions: map[op.SessionID]op.SessionID{}}
}

// exchange sends a batch, and returns the frames up to its last response. A frame that is nil is the end of the connection.
func (s *side) exchange(b batch) (frames [][]byte, err error) {
	var out []byte
	due := len(b.requests)
	if b.hello != nil {
		if out, err = s.dial(b.client, b.hello); err != nil {
			return nil, err
		}
		due++
	}
	c := s.clients[b.client]
	for i, r := range b.requests {
		start := len(out)
		out = jute.EndFrame(r.appendTo(jute.AppendInt(jute.AppendInt(jute.BeginFrame(out), r.xid(i)), r.Op), c.seen), start)
	}
	c.conn.SetDeadline(time.Now().Add(*patience))
	go c.conn.Write(out) // a server may stop reading until its responses are taken; an error shows when reading
	for due > 0 || len(out) == 0 {
		frame, err := c.read()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return frames, fmt.Errorf("%d replies are missing, and the connection is open: %w", due, err)
		}
		frames = append(frames, frame)
		if err != nil {
			c.conn.Close()
			return frames, nil
		}
		if jute.NewReader(frame).Int() != jute.XidNotification {
			due--
		}
	}
	return frames, nil
}

// dial connects a client, and returns its handshake.
func (s *side) dial(i int, h *hello) (out []byte, err error) {
	c := &client{password: make([]byte, jute.PasswordBytes)}
	if h.resume {
		*c = *s.clients[h.of]
	}
	if c.conn, err = net.Dial("tcp", s.addr); err != nil {
		return nil, err
	}
	c.in, s.clients[i] = bufio.NewReader(c.conn), c
	seen, password := c.seen, c.password
	if h.ahead {
		seen += 1 << 40
	}
	if h.wrongPassword {
		password = []byte("sixteen  letters")
	}
	out = jute.AppendInt(jute.AppendLong(jute.AppendInt(jute.BeginFrame(nil), 0), seen), cmp.Or(h.timeout, longTimeout))
	out = jute.AppendBuffer(jute.AppendLong(out, c.session), password)
	if !h.short {
		out = jute.AppendBool(out, h.readOnly)
	}
	return jute.EndFrame(out, 0), nil
}

func (c *client) read() ([]byte, error) {
	var length [4]byte
	if _, err := io.ReadFull(c.in, length[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, min(uint32(jute.NewReader(length[:]).Int()), 1<<24))
	if _, err := io.ReadFull(c.in, frame); err != nil {
		return nil, err
	}
	return frame, nil
}

// decode decodes the frames that a batch has brought.
func (s *side) decode(b batch, frames [][]byte) (replies []reply) {
	c := s.clients[b.client]
	due := slices.DeleteFunc(slices.Clone(b.requests), func(r request) bool { return r.Op == jute.OpPing })
	var notified op.Zxid
	for i, frame := range frames {
		var r reply
		switch {
		case frame == nil:
			r.Kind = closed
		case i == 0 && b.hello != nil:
			r = s.welcome(c, frame)
		case len(due) == 0:
			r = decodeReply(frame, jute.OpError)
		default:
			r = decodeReply(frame, due[0].Op)
		}
		switch r.Kind {
		case closed, handshake, jute.OpPing.String():
		case notification:
			if r.Zxid != noZxid && (r.Zxid <= c.seen || r.Zxid < notified) {
				r.Fault = "it is late"
			} else if r.Zxid != noZxid {
				notified = r.Zxid
			}
		case jute.OpSetWatches.String(), jute.OpSetWatches2.String():
			due, r.Zxid = due[min(1, len(due)):], 0 // coord repeats the zxid of the request
		default:
			due = due[min(1, len(due)):]
			if r.Zxid == 0 || r.Zxid == noZxid {
				break
			}
			if r.Zxid < max(notified, s.zxids.highest) {
				r.Fault = "its zxid goes back"
			}
			c.seen = r.Zxid
			s.zxids.see(r.Zxid)
		}
		replies = append(replies, r)
	}
	return replies
}

func (s *side) welcome(c *client, frame []byte) reply {
	r, password := decodeHandshake(frame)
	if r.Session == 0 {
		return r
	}
	if c.session == 0 {
		s.sessions[r.Session] = op.SessionID(len(s.sessions) + 1)
	} else if !slices.Equal(password, c.password) {
		r.Fault = "the password has changed"
	}
	c.session, c.password = r.Session, password
	s.zxids.skip = true
	return r
}

const noZxid = ^op.Zxid(0)

// relativeZxids counts zxids without those of handshakes, for which coord needs more than ZooKeeper. All other requests must
// take as many in both.
type relativeZxids struct {
	highest op.Zxid
	skip    bool  // the next response is that of the first read after a handshake
	gaps    []gap // ascending
}

type gap struct{ end, skipped op.Zxid } // skipped includes all earlier gaps

func (z *relativeZxids) see(zxid op.Zxid) {
	if z.skip && zxid > z.highest {
		z.gaps = append(z.gaps, gap{zxid, zxid - z.of(z.highest)})
	}
	z.highest, z.skip = max(z.highest, zxid), false
}

func (z *relativeZxids) of(zxid op.Zxid) op.Zxid {
	i, _ := slices.BinarySearchFunc(z.gaps, zxid+1, func(g gap, next op.Zxid) int { return cmp.Compare(g.end, next) })
	if i > 0 { // not for noZxid
		zxid -= z.gaps[i-1].skipped
	}
	if i < len(z.gaps) && zxid != noZxid {
		zxid = min(zxid, z.gaps[i].end-z.gaps[i].skipped)
	}
	return zxid
}
