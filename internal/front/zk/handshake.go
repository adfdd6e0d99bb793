package zk

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"io"
	"math"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/front/audit"
	"github.com/coord-kv/coord/internal/front/metrics"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// hello is the first frame of a client.
type hello struct {
	lastZxid op.Zxid
	timeout  time.Duration
	id       op.SessionID // 0 for a new session
	password []byte
	readOnly bool // the frame has this field, which clients before 3.4 don't know
}

const (
	maxHello = 1 << 10
	// minHandshakeTime is how long a member tries to open a session. After that, the client tries another one.
	minHandshakeTime = 2 * time.Second
)

// errExpired makes the client give up its session. Applications then drop their locks or exit, so every other failure closes
// the connection without a reply.
var errExpired = &op.Error{Code: op.SessionExpired}

// greet handles the first frame, or a four-letter word. It reports whether the connection has a session.
func (c *conn) greet(ctx context.Context) bool {
	defer context.AfterFunc(ctx, c.close)()
	h, ok := c.readHello()
	if !ok {
		return false
	}
	start := c.s.now()
	ctx, cancel := context.WithTimeout(ctx, max(minHandshakeTime, h.timeout/3))
	defer cancel()
	info, err := c.openSession(ctx, &h)
	code := op.OK
	if e, ok := errors.AsType[*op.Error](err); ok {
		code = e.Code
	} else if err != nil {
		code = op.Timeout
	}
	c.s.Metrics.RequestDone(metrics.ZooKeeper, "hello", code, c.s.now()-start)
	switch code {
	case op.OK:
	case op.SessionExpired:
		h.password = make([]byte, jute.PasswordBytes)
		c.stream.Write(h.appendReply(nil, &op.SessionInfo{}))
		return false
	default:
		c.s.Log.Debug("a ZooKeeper client got no session", "client", c.raw.RemoteAddr().String(), "error", err)
		return false
	}
	c.begin(info, start)
	c.recent.received, c.recent.sent = 1, 1
	c.out.buf = h.appendReply(nil, info)
	c.s.Guard.Follow(c.who, func(*op.Error) { c.close() })
	c.s.add(c)
	return true
}

func (h *hello) appendReply(b []byte, s *op.SessionInfo) []byte {
	b = jute.AppendInt(jute.AppendInt(jute.BeginFrame(b), 0), int32(s.Timeout))
	if b = jute.AppendBuffer(jute.AppendLong(b, s.ID), h.password); h.readOnly {
		b = jute.AppendBool(b, false)
	}
	return jute.EndFrame(b, 0)
}

func (c *conn) readHello() (h hello, ok bool) {
	c.raw.SetReadDeadline(time.Now().Add(c.s.Limits.HeaderTimeout))
	if secure, ok := c.stream.(*tls.Conn); ok {
		if err := secure.Handshake(); err != nil {
			if !errors.Is(err, io.EOF) { // probes only connect
				c.warn("the TLS handshake with a ZooKeeper client failed", "error", err)
			}
			return h, false
		}
		state := secure.ConnectionState()
		c.s.Guard.Certify(c.who, &state)
	}
	head := make([]byte, lengthBytes)
	if _, err := io.ReadFull(c.stream, head); err != nil || c.answerWord(string(head)) {
		return h, false
	}
	n := jute.NewReader(head).Int()
	if n < 0 || n > maxHello {
		c.warn("a client of the ZooKeeper port speaks another protocol, such as HTTP or TLS", "begins", string(head))
		return h, false
	}
	frame := make([]byte, n)
	if _, err := io.ReadFull(c.stream, frame); err != nil {
		return h, false
	}
	c.raw.SetReadDeadline(time.Time{})
	r := jute.NewReader(frame)
	r.Int() // the version of the protocol; the reply's 0 declines extensions
	h = hello{lastZxid: op.Zxid(max(r.Long(), 0)), timeout: time.Duration(r.Int()) * time.Millisecond, id: op.SessionID(r.Long()), password: r.Buffer()}
	h.timeout, h.readOnly = min(h.timeout, c.s.SessionMax), r.Len() > 0
	return h, r.Err() == nil
}

// openSession opens or resumes the session of a client.
func (c *conn) openSession(ctx context.Context, h *hello) (*op.SessionInfo, error) {
	if stale, _ := c.s.pools.Stale(); stale != nil {
		return nil, stale
	}
	if c.s.pools.IsDraining() {
		return nil, &op.Error{Code: op.Draining}
	}
	v, _, err := c.s.Member.View(ctx, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return nil, err
	}
	if err := c.admit(ctx, v, h); err != nil {
		return nil, err
	}
	if h.id != 0 {
		return c.resume(ctx, v, h)
	}
	h.password = make([]byte, jute.PasswordBytes)
	rand.Read(h.password)
	res := c.s.Guard.Do(ctx, c.who, &op.Request{Op: &op.OpenSession{
		Secret: jute.HashPassword(h.password), Timeout: h.timeout, Name: "zookeeper " + c.raw.RemoteAddr().String(), ZooKeeper: true,
	}})
	if res.Err != nil && res.Err.Code != op.OutcomeUnknown {
		c.warn("couldn't open a session for a ZooKeeper client", "error", res.Err.Error())
	}
	return sessionOf(res)
}

func sessionOf(res *op.Result) (*op.SessionInfo, error) {
	if res.Err != nil {
		return nil, res.Err
	}
	return res.Session, nil
}

// admit returns an error unless the cluster serves this client. A client can send credentials only when it has a session, so
// its certificate or its address must do.
func (c *conn) admit(ctx context.Context, v *fsm.View, h *hello) error {
	if err := checkLevel(v); err != nil {
		return op.Errorf(op.Unsupported, "%v", err)
	}
	if err := c.s.Guard.Admit(ctx, c.who, spec.ByRules); err != nil {
		c.s.Metrics.AuthFailed("bad_hello")
		c.s.Guard.Failed(c.who, audit.Action{Op: "hello"}, &op.Error{Code: op.Unauthenticated})
		c.warn("the rules admit neither a certificate nor the address of a ZooKeeper client; a rule for an address admits it on all ports",
			"repair", "use zk-tls-listen with client certificates, or: coord rules set /zookeeper ip:NETWORK=read")
		return err
	}
	if h.lastZxid > v.Zxid() {
		c.warn("a ZooKeeper client has seen a higher zxid than this cluster: it comes from another one. Import that one's data, or restart the client",
			"client_zxid", h.lastZxid, "zxid", v.Zxid())
		return &op.Error{Code: op.FutureZxid}
	}
	return nil
}

// resume attaches a session. It checks the password first, so that a wrong one costs no log entry.
func (c *conn) resume(ctx context.Context, v *fsm.View, h *hello) (*op.SessionInfo, error) {
	s, alive := v.Session(h.id)
	secret := jute.HashPassword(h.password)
	if !alive {
		return nil, errExpired
	}
	if subtle.ConstantTimeCompare(secret[:], s.Secret[:]) != 1 {
		c.s.Metrics.AuthFailed("bad_session_secret")
		return nil, errExpired
	}
	// Old files must not revive a lock that the client has released. The first zxid of an epoch belongs to no write.
	if last, ok := jute.ImportedAt(s.Metadata); ok && h.lastZxid > last && h.lastZxid < v.Floor() && h.lastZxid&math.MaxUint32 != 0 {
		c.warn("the import has missed writes that a ZooKeeper client has seen, so its session counts as expired",
			"client_zxid", h.lastZxid, "imported_zxid", last)
		return nil, errExpired
	}
	info, err := sessionOf(c.s.Guard.Do(ctx, c.who, &op.Request{Op: &op.Attach{Session: h.id, Secret: secret}}))
	limits := v.Limits()
	if err != nil || min(max(h.timeout, limits.SessionMin), limits.SessionMax).Milliseconds() == info.Timeout {
		return info, err
	}
	changed, err := sessionOf(c.s.Guard.Do(ctx, c.who, &op.Request{Session: h.id, Op: &op.SetTimeout{Session: h.id, Timeout: h.timeout}}))
	if err == nil {
		info.Timeout = changed.Timeout // not its epoch, which may be that of a later connection
	}
	return info, err
}
