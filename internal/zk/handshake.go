package zk

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/socket"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/health/condition"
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

// refusal is why a handshake gets no session.
type refusal struct {
	// code is for the metrics. Only op.SessionExpired gets a response. The client then gives up its session, and applications drop
	// their locks or exit. After any other failure, it tries another member.
	code op.Code
	ending
}

func refuse(code op.Code, why *reason, attrs ...any) *refusal {
	return &refusal{code, ending{why, attrs}}
}

// refusalOf returns the refusal for an error of the member.
func refusalOf(err error) *refusal {
	e, ok := errors.AsType[*op.Error](err)
	switch {
	case !ok:
		return refuse(op.Timeout, noSession, "error", err)
	case e.Code == op.SessionExpired:
		return refuse(e.Code, sessionEnded)
	}
	return refuse(e.Code, noSession, "error", e.Error())
}

// greet handles the first frame, or a four-letter word. It closes the connection unless that gets a session.
func (c *conn) greet(ctx context.Context) {
	defer c.closeOnPanic()
	defer context.AfterFunc(ctx, func() { c.close(stopping) })()
	h, end := c.readHello()
	if end != nil {
		c.close(end.reason, end.attrs...)
		return
	}
	c.id = h.id // for the log, and for resume
	start := c.s.now()
	opening, cancel := context.WithTimeout(ctx, max(minHandshakeTime, h.timeout/3))
	defer cancel()
	info, no := c.openSession(opening, &h)
	if no != nil {
		c.s.Metrics.RequestDone(metrics.ZooKeeper, "hello", no.code, c.s.now()-start)
		if no.code == op.SessionExpired {
			h.password = make([]byte, jute.PasswordBytes)
			c.stream.Write(h.appendReply(nil, &op.SessionInfo{}))
		}
		c.close(no.reason, no.attrs...)
		return
	}
	c.s.Metrics.RequestDone(metrics.ZooKeeper, "hello", op.OK, c.s.now()-start)
	if h.id == 0 {
		c.s.Metrics.SampleWrites(&c.who.Caller, 1, op.OK)
	}
	c.begin(info, start)
	c.recent.received, c.recent.sent = 1, 1
	c.out.buf = h.appendReply(nil, info)
	c.follow(c.who)
	c.s.add(c)
	stop := context.AfterFunc(ctx, func() {
		c.leave(stopping)
		time.AfterFunc(c.s.Limits.DrainTimeout, func() { c.close(stopping) })
	})
	c.onEnd = append(c.onEnd, c.s.Member.FollowSession(c.id, c.sessionChanged), func() { stop() })
}

func (h *hello) appendReply(b []byte, s *op.SessionInfo) []byte {
	b = jute.AppendInt(jute.AppendInt(jute.BeginFrame(b), 0), int32(s.Timeout))
	b = jute.AppendBuffer(jute.AppendLong(b, s.ID), h.password)
	if h.readOnly {
		b = jute.AppendBool(b, false)
	}
	return jute.EndFrame(b, 0)
}

func (c *conn) readHello() (h hello, _ *ending) {
	c.raw.SetReadDeadline(time.Now().Add(c.s.Limits.HeaderTimeout))
	if secure, ok := c.stream.(*tls.Conn); ok {
		if err := secure.Handshake(); err != nil {
			return h, endingOfRead(err)
		}
		state := secure.ConnectionState()
		c.s.Guard.Certify(c.who, &state)
	}
	head := make([]byte, lengthBytes)
	if _, err := io.ReadFull(c.stream, head); err != nil {
		return h, endingOfRead(err)
	}
	if c.answerWord(string(head)) {
		return h, because(probed)
	}
	n := frameLength(head)
	if n < 0 || n > maxHello {
		return h, because(otherProtocol, "begins", string(head))
	}
	frame := make([]byte, n)
	if _, err := io.ReadFull(c.stream, frame); err != nil {
		return h, endingOfRead(err)
	}
	c.raw.SetReadDeadline(time.Time{})
	r := jute.NewReader(frame)
	r.Int() // the version of the protocol; the response's 0 declines extensions
	h = hello{lastZxid: op.Zxid(max(r.Long(), 0)), timeout: time.Duration(r.Int()) * time.Millisecond, id: op.SessionID(r.Long()), password: r.Buffer()}
	h.timeout, h.readOnly = min(h.timeout, c.s.SessionMax), r.Len() > 0
	if r.Err() != nil {
		return h, because(invalidFrame, "request", "hello")
	}
	return h, nil
}

// endingOfRead explains an error before the handshake is complete. The checks of load balancers end with a close or a reset.
func endingOfRead(err error) *ending {
	network, _ := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return because(noHandshake)
	case err == io.EOF, err == io.ErrUnexpectedEOF, network != nil && (network.Op == "read" || network.Op == "write"):
		return because(probed)
	}
	return because(tlsFailed, "error", err)
}

// openSession opens or resumes the session of a client.
func (c *conn) openSession(ctx context.Context, h *hello) (*op.SessionInfo, *refusal) {
	if stale, _ := c.s.pools.Stale(); stale != nil {
		return nil, refuse(stale.Code, notServing, "error", stale.Error())
	}
	if c.s.pools.IsDraining() {
		return nil, refuse(op.Draining, stopping)
	}
	// A member that lags would take a new session for an expired one, and its client for one of another cluster.
	v, _, err := c.s.Member.View(ctx, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return nil, refusalOf(err)
	}
	if no := c.admit(ctx, v, h); no != nil {
		return nil, no
	}
	if h.id != 0 {
		return c.resume(ctx, v, h)
	}
	h.password = make([]byte, jute.PasswordBytes)
	rand.Read(h.password)
	o := &op.OpenSession{Secret: jute.HashPassword(h.password), Timeout: h.timeout, Name: "zookeeper " + c.raw.RemoteAddr().String(), ZooKeeper: true}
	if !c.s.Portable {
		return c.open(ctx, v, o)
	}
	o.Secret = jute.Portable
	info, no := c.open(ctx, v, o)
	if no == nil {
		h.password = jute.Password(info.ID)
	}
	return info, no
}

func (c *conn) open(ctx context.Context, v *fsm.View, o *op.OpenSession) (*op.SessionInfo, *refusal) {
	if c.stranger.Load() {
		return c.openForStranger(ctx, v, o)
	}
	return c.changeSession(ctx, &op.Request{Op: o})
}

// negotiate returns the timeout in milliseconds that the state machine gives a session.
func negotiate(v *fsm.View, asked time.Duration) int64 {
	limits := v.Limits()
	return min(max(asked, limits.SessionMin), limits.SessionMax).Milliseconds()
}

func (c *conn) changeSession(ctx context.Context, r *op.Request) (*op.SessionInfo, *refusal) {
	res := c.s.Guard.Do(ctx, c.who, r)
	if res.Err != nil {
		return nil, refusalOf(res.Err)
	}
	return res.Session, nil
}

// admit returns a refusal unless the cluster serves this client.
func (c *conn) admit(ctx context.Context, v *fsm.View, h *hello) *refusal {
	if err := v.CheckStandby(op.VerbAttach); err != nil { // ZooKeeper may have a session that this state still lacks
		return refuse(err.Code, notServing, "error", err.Error())
	}
	if c.s.Guard.Admit(ctx, c.who, spec.ByRules) != nil {
		c.stranger.Store(true)
	}
	if h.lastZxid > v.Zxid() {
		return refuse(op.FutureZxid, futureZxid, "client_zxid", h.lastZxid, "zxid", v.Zxid())
	}
	return nil
}

// resume attaches a session. It checks the password first, so that a wrong one costs no log entry.
func (c *conn) resume(ctx context.Context, v *fsm.View, h *hello) (*op.SessionInfo, *refusal) {
	if no := c.s.stillRefused(v, h.id); no != nil {
		return nil, no
	}

	s, alive := v.Session(h.id)
	secret := jute.HashPassword(h.password)
	if s.Secret == jute.Portable && secret == jute.HashPassword(jute.Password(h.id)) {
		secret = jute.Portable
	}
	if !alive {
		// The session may have begun in writes that the import lacks, but a client of another ensemble looks the same: its epoch can
		// be ours, and every ensemble derives the same password from an id.
		return nil, cmp.Or(c.checkImport(v, h, v.ImportedAt(), condition.ImportInDoubt), refuse(op.SessionExpired, sessionEnded))
	}
	if subtle.ConstantTimeCompare(secret[:], s.Secret[:]) != 1 {
		c.s.Metrics.AuthFailed("bad_session_secret")
		return nil, refuse(op.SessionExpired, wrongPassword)
	}
	// Old files must not revive a lock that the client has released. An import that
	// release 0.3 has stored has its zxid only in the sessions.
	if marked, imported := jute.ImportedAt(s.Metadata); imported {
		if no := c.checkImport(v, h, cmp.Or(v.ImportedAt(), marked), condition.ImportMissedWrites); no != nil {
			return nil, no
		}
	}
	if c.s.barredForToken(s.ID) {
		return nil, refuse(op.Unauthenticated, revoked)
	}
	x := &op.Attach{Session: h.id, Secret: secret}
	if jute.IsPortable(s.ID, s.Secret) && (c.stranger.Load() || !c.owns(v, s)) {
		return c.detach(v, s, x, h.timeout)
	}
	if c.stranger.Load() {
		if no := c.mayStrangerResume(s); no != nil {
			return nil, no
		}
	}
	return c.attach(ctx, v, x, h.timeout)
}

// attach moves the session to this connection.
func (c *conn) attach(ctx context.Context, v *fsm.View, x *op.Attach, timeout time.Duration) (*op.SessionInfo, *refusal) {
	// A client that has given up this attempt may have resumed its session at another member by now, and would lose that connection.
	if hasHungUp(c.raw) {
		return nil, refuse(op.Timeout, abandoned)
	}
	info, no := c.changeSession(ctx, &op.Request{Op: x})
	if no != nil {
		return nil, no
	}
	if negotiate(v, timeout) == info.Timeout {
		c.recordOwner(ctx, timeout)
		return info, nil
	}
	changed, no := c.setTimeout(ctx, timeout)
	if no == nil {
		info.Timeout = changed.Timeout // not its epoch, which may be that of a later connection
	}
	return info, no
}

func (c *conn) setTimeout(ctx context.Context, timeout time.Duration) (*op.SessionInfo, *refusal) {
	return c.changeSession(ctx, &op.Request{Session: c.id, Op: &op.SetTimeout{Session: c.id, Timeout: timeout}})
}

// checkImport raises a condition and returns a refusal if the client has seen a write of ZooKeeper after the last imported one.
func (c *conn) checkImport(v *fsm.View, h *hello, last op.Zxid, kind *condition.Kind) *refusal {
	if last == 0 || h.lastZxid <= last || h.lastZxid >= v.Floor() || h.lastZxid&math.MaxUint32 == 0 { // an epoch begins without a write
		return nil
	}
	// Only the log gets the session, whose password follows from its id.
	c.s.Conditions.Raise(kind, "", fmt.Sprintf("%s has seen zxid %#x, and the import ends at %#x", c.raw.RemoteAddr(), uint64(h.lastZxid), uint64(last)),
		"session", h.id.String())
	return refuse(op.SessionExpired, importedTooOld, "client_zxid", h.lastZxid, "imported_zxid", last)
}

// hasHungUp is a variable for tests, whose connections have no sockets.
var hasHungUp = socket.HungUp
