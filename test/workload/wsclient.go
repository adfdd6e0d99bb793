package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// wsClient speaks JSON over WebSocket, and makes one call at a time. After any trouble, it resumes its session at a random machine,
// and sends its request again. It writes only in a session.
type wsClient struct {
	r        *Round
	dial     Dialer
	token    string
	conn     *websocket.Conn // may be nil
	lastID   int
	watching bool // on this connection
	ttl      time.Duration
	expired  bool
	session  struct {
		Session op.SessionID
		Secret  string
		NextSeq uint64 `json:"next_seq"`
	}
}

type fields map[string]any

// wsMessage is a response, a part of a watch, or news about the connection.
type wsMessage struct {
	ID        int
	Zxid      op.Zxid
	Staleness *float64
	OK        json.RawMessage
	Error     *problem

	Events        []spec.Event
	Pos, Bookmark op.Zxid
	Ended         *problem

	Goaway any
}

func (c *wsClient) hangUp() {
	if c.conn != nil {
		c.conn.Close()
	}
	c.conn, c.watching = nil, false
}

// connect tries one machine, unless there is a connection.
func (c *wsClient) connect() bool {
	if c.conn != nil || c.expired {
		return !c.expired
	}
	dialer := websocket.Dialer{NetDialContext: c.dial, TLSClientConfig: c.r.TLS, HandshakeTimeout: CallTime / 2}
	url := strings.Replace(c.r.URL(c.r.Machines[c.r.Rand.IntN(len(c.r.Machines))]), "http", "ws", 1)
	conn, _, err := dialer.Dial(url+"/v1/ws", nil)
	if err != nil {
		return false
	}
	hello := fields{"op": "hello"}
	if c.token != "" {
		hello["credentials"] = c.token
	}
	if c.session.Session != 0 {
		hello["session"] = fields{"resume": c.session.Session, "secret": c.session.Secret}
	} else if c.ttl > 0 {
		hello["session"] = fields{"ttl": c.ttl.String()}
	}
	c.conn = conn
	c.send(hello, CallTime)
	m := c.response()
	if m == nil || !c.decode(m.OK, &c.session) {
		c.hangUp()
	} else if c.ttl > 0 && c.lastID > 1 {
		c.r.note(func(*check.History) { c.r.Resumed++ })
	}
	return c.conn != nil
}

func (c *wsClient) decode(text []byte, answer any) bool {
	err := json.Unmarshal(text, answer)
	if err != nil && len(text) > 0 {
		c.r.Violate("a client of WebSocket has got %q: %v", text, err)
	}
	return err == nil
}

func (c *wsClient) send(request fields, limit time.Duration) {
	c.lastID++
	request["id"] = c.lastID
	c.conn.SetWriteDeadline(time.Now().Add(limit))
	c.conn.SetReadDeadline(time.Now().Add(limit))
	c.conn.WriteJSON(request) // after an error, the next read fails
}

// receive returns the next message. It hangs up and returns nil after anything that is a reason to use another member.
func (c *wsClient) receive() *wsMessage {
	m := new(wsMessage)
	_, text, err := c.conn.ReadMessage()
	usable := err == nil && c.decode(text, m) && m.Goaway == nil
	for _, p := range []*problem{m.Error, m.Ended} {
		if p != nil {
			e := p.err()
			c.r.expect(WebSocket, e)
			c.expired = c.expired || e.Code == op.SessionExpired
			usable = usable && m.ID != 0 && e.Outcome == op.Decided && !c.expired
		}
	}
	if !usable {
		c.hangUp()
		return nil
	}
	return m
}

// response waits for the response to the last request.
func (c *wsClient) response() *wsMessage {
	for {
		if m := c.receive(); m == nil || (m.ID == c.lastID && (m.OK != nil || m.Error != nil)) {
			return m
		}
	}
}

// ask sends a request until it has a decision, a few times at most. Sometimes it hangs up without a reason, so that the member
// still works on the request while the session moves. A field seq gets the number of the write.
func (c *wsClient) ask(request fields, limit time.Duration) *wsMessage {
	for range 4 {
		if !c.connect() {
			continue
		}
		if request["seq"] == true { // hello has told the number, so a write that was given up leaves no gap
			request["seq"], request["ack"] = c.session.NextSeq, c.session.NextSeq
		}
		c.send(request, limit)
		if c.r.Rand.IntN(50) == 0 {
			c.hangUp()
		} else if m := c.response(); m != nil {
			return m
		}
		if c.r.ctx.Err() != nil {
			break
		}
	}
	return nil
}

// works returns whether a request has succeeded. answer may be nil.
func (c *wsClient) works(answer any, request fields, limit time.Duration) bool {
	m := c.ask(request, limit)
	return m != nil && m.Error == nil && (answer == nil || c.decode(m.OK, answer))
}

func (c *wsClient) do(o op.Op, ro *op.ReadOptions) (*op.Result, op.ReadInfo) {
	var request fields
	switch x := o.(type) {
	case *op.Get:
		request = fields{"op": "get", "path": x.Path, "consistency": consistency(ro)}
		if ro.MinZxid != 0 {
			request["min_zxid"] = ro.MinZxid
		}
	case *op.Set:
		request = fields{"op": "set", "path": x.Path, "data": string(x.Data), "version": x.If.Version, "seq": true}
	case *op.Create:
		request = fields{"op": "create", "path": x.Path, "data": string(x.Data), "kind": x.Kind, "sequence": x.Sequence, "seq": true}
		if x.TTL > 0 {
			request["ttl"] = x.TTL.String()
		}
	}
	m := c.ask(request, CallTime)
	if m == nil && c.expired {
		return &op.Result{Err: &op.Error{Code: op.SessionExpired, Outcome: op.Unknown}}, op.ReadInfo{}
	} else if m == nil {
		return nil, op.ReadInfo{}
	}
	if seq, ok := request["seq"].(uint64); ok {
		c.session.NextSeq = seq + 1
	}
	if m.Error != nil {
		return &op.Result{Zxid: max(m.Zxid, m.Error.Zxid), Err: m.Error.err()}, op.ReadInfo{}
	}
	var n nodeAnswer
	c.decode(m.OK, &n)
	res, info := &op.Result{Zxid: m.Zxid, Path: n.Path, Stat: n.stat()}, op.ReadInfo{Zxid: m.Zxid, Staleness: -1}
	if n.Data != nil {
		res.Data = []byte(*n.Data)
	}
	if m.Staleness != nil {
		info.Staleness = time.Duration(*m.Staleness * float64(time.Second))
	}
	return res, info
}

func (c *wsClient) open(ttl time.Duration) op.SessionID {
	c.ttl = ttl
	c.connect()
	return c.session.Session
}

func (c *wsClient) keepAlive() time.Time {
	sent := time.Now()
	if !c.works(nil, fields{"op": "ping"}, CallTime) {
		return time.Time{}
	}
	return sent.Add(c.ttl - drift)
}

func (c *wsClient) lock() (token, at op.Zxid, unlock func() bool) {
	var grant struct{ Token op.Zxid }
	if !c.works(&grant, fields{"op": "lock", "name": lockName, "wait": fmt.Sprint(lockTime)}, lockTime+CallTime) {
		return 0, 0, nil
	}
	later, _ := c.do(&op.Get{Path: guarded}, new(op.ReadOptions)) // the grant has no zxid
	if later == nil || later.Err != nil {
		return 0, 0, nil
	}
	return grant.Token, later.Zxid, func() bool { return c.works(nil, fields{"op": "unlock", "name": lockName}, CallTime) }
}

func (c *wsClient) wait(ctx context.Context) {
	conn := c.conn
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	c.send(fields{"op": "lock", "name": takenLock}, time.Hour)
	c.response()
	c.hangUp()
}

// changes sometimes goes to another member without a reason.
func (c *wsClient) changes(path string, from op.Zxid) (b check.WatchBatch, ok bool) {
	if c.r.Rand.IntN(500) == 0 {
		c.hangUp()
	}
	if !c.watching {
		c.watching = c.works(nil, fields{"op": "watch", "path": path, "since": from, "data": false}, CallTime)
	}
	if c.watching {
		c.conn.SetReadDeadline(time.Now().Add(CallTime / 2))
		if m := c.receive(); m != nil {
			return batchOf(m.Events, max(m.Pos, m.Bookmark)), true
		}
	}
	return b, false
}

func (c *wsClient) close(abandon bool) {
	if c.session.Session != 0 && !abandon {
		c.ask(fields{"op": "bye"}, CallTime)
	}
	c.hangUp()
}
