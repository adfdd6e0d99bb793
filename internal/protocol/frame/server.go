package frame

import (
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// Frames from servers.

// Welcome is the response to Hello. Without a session, Session, Epoch, NextSeq and TTL are 0.
type Welcome struct {
	ID        uint64
	Session   op.SessionID
	Epoch     uint64        // of this attachment
	NextSeq   uint64        // requests with a lower number are decided; a retry gets the first response
	TTL       time.Duration // timeout of the session, counted from the first attempt to send Hello
	Zxid      op.Zxid       // of the server's state
	Oldest    op.Zxid       // position from which watches can resume
	Member    string        // name of the serving member
	Cluster   uint64        // positions are valid only in this cluster
	KeyWindow time.Duration // how long answers to idempotency keys are stored
	Message   uint64        // maximum size of a message to the server in bytes; a longer one ends the connection
	Requests  uint64        // maximum number of unanswered requests on this connection; the server doesn't read more
	Watches   uint64        // maximum number of watches on this connection
	Endpoints []string      // URLs of members that the server knows
}

// Reply is the response to Write, Read, Unwatch and Bye.
type Reply struct {
	ID     uint64
	Info   op.ReadInfo // of a read; a write sets only its Zxid
	Result *op.Result  // has an Err if the request was refused or rejected, or if its outcome is unknown
}

// Watching is the response to Watch: all matching events after Pos will follow. With FromInitial, Pos is the position of
// the state, whose Initial frames follow.
type Watching struct {
	Watch uint64
	Pos   op.Zxid
}

// Initial is a part of the state at the start of a watch, in the order of the paths. It is empty if the node doesn't
// exist.
type Initial struct {
	Watch uint64
	Pos   op.Zxid // of the state
	Nodes []op.Node
	More  bool // more parts follow
}

// Event is a change. It has the node's data if the client asked for it, the node hasn't changed again, and the data
// isn't too large.
type Event struct {
	op.Event      // without the ACL
	HasData  bool // if false, the client has to read the data, or gets it with a later event
	Data     []byte
}

// Events has complete transactions in order, all after the last position of the watch. Pos is the new position.
type Events struct {
	Watch  uint64
	Pos    op.Zxid
	Events []Event
}

// Bookmark says that all events up to Pos have been sent. The server sends it from time to time while there are no
// events.
type Bookmark struct {
	Watch uint64
	Pos   op.Zxid
}

// Ended says that a watch has ended. The connection and other watches stay open. All events up to Pos were sent, so a
// new watch can start there. After history_gone, the earliest possible position is Oldest.
type Ended struct {
	Watch uint64
	Pos   op.Zxid
	Err   *op.Error
}

// Pong says that the leader has confirmed a keep-alive that arrived after the Ping with this ID. The session stays
// valid for at least TTL, counted from the time when the Ping was sent. Without a leader, there may be no Pong. Without
// a session, it is sent at once.
type Pong struct {
	ID  uint64
	TTL time.Duration
}

// Failed says that Hello, Watch or Ping was refused. With ID 0, it has the reason why the server closes the connection.
type Failed struct {
	ID  uint64
	Err *op.Error
}

// SessionEnded is the last frame of a connection whose session has ended (session_expired), or was resumed on another
// connection (superseded).
type SessionEnded struct {
	Session op.SessionID
	Err     *op.Error
}

// Goaway asks the client to switch to another member. For some time, the server still answers requests in progress.
type Goaway struct {
	Reason    string
	Endpoints []string
}

// Kind returns the kind of the frame.
func (*Welcome) Kind() Kind      { return KindWelcome }
func (*Reply) Kind() Kind        { return KindReply }
func (*Watching) Kind() Kind     { return KindWatching }
func (*Initial) Kind() Kind      { return KindInitial }
func (*Events) Kind() Kind       { return KindEvents }
func (*Bookmark) Kind() Kind     { return KindBookmark }
func (*Ended) Kind() Kind        { return KindEnded }
func (*Pong) Kind() Kind         { return KindPong }
func (*Failed) Kind() Kind       { return KindFailed }
func (*SessionEnded) Kind() Kind { return KindSessionEnded }
func (*Goaway) Kind() Kind       { return KindGoaway }

func (x *Welcome) append(b []byte) []byte {
	for _, v := range [...]uint64{x.ID, uint64(x.Session), x.Epoch, x.NextSeq} {
		b = wire.Uint(b, v)
	}
	b = wire.Uint(wire.Uint(appendMillis(b, x.TTL), uint64(x.Zxid)), uint64(x.Oldest))
	b = appendMillis(wire.Uint(wire.String(b, x.Member), x.Cluster), x.KeyWindow)
	for _, v := range [...]uint64{x.Message, x.Requests, x.Watches} {
		b = wire.Uint(b, v)
	}
	return appendStrings(b, x.Endpoints)
}

func (x *Welcome) decode(r *wire.Reader) {
	x.ID = r.Uint()
	x.Session = op.SessionID(r.Uint())
	x.Epoch = r.Uint()
	x.NextSeq = r.Uint()
	x.TTL = millis(r)
	x.Zxid = op.Zxid(r.Uint())
	x.Oldest = op.Zxid(r.Uint())
	x.Member = r.String()
	x.Cluster = r.Uint()
	x.KeyWindow = millis(r)
	x.Message = r.Uint()
	x.Requests = r.Uint()
	x.Watches = r.Uint()
	x.Endpoints = stringsOf(r)
}

func (x *Reply) append(b []byte) []byte {
	b = append(wire.Uint(b, x.ID), byte(x.Info.Level))
	b = wire.Int(wire.Uint(b, uint64(x.Info.Zxid)), int64(x.Info.Staleness))
	return x.Result.Append(b)
}

func (x *Reply) decode(r *wire.Reader) {
	x.ID = r.Uint()
	x.Info = op.ReadInfo{Level: level(r), Zxid: op.Zxid(r.Uint()), Staleness: time.Duration(r.Int())}
	x.Result = op.DecodeResultFrom(r)
}

func (x *Watching) append(b []byte) []byte { return wire.Uint(wire.Uint(b, x.Watch), uint64(x.Pos)) }
func (x *Watching) decode(r *wire.Reader)  { x.Watch, x.Pos = r.Uint(), op.Zxid(r.Uint()) }

func (x *Initial) append(b []byte) []byte {
	b = op.AppendNodes(wire.Uint(wire.Uint(b, x.Watch), uint64(x.Pos)), x.Nodes)
	return wire.Bool(b, x.More)
}

func (x *Initial) decode(r *wire.Reader) {
	x.Watch = r.Uint()
	x.Pos = op.Zxid(r.Uint())
	x.Nodes = op.DecodeNodes(r)
	x.More = r.Bool()
}

// eventBytes is the minimum size of an encoded event.
const eventBytes = 6

func (x *Events) append(b []byte) []byte {
	b = wire.Uint(wire.Uint(wire.Uint(b, x.Watch), uint64(x.Pos)), uint64(len(x.Events)))
	last := op.Zxid(0)
	for i := range x.Events {
		b = x.Events[i].append(b, last)
		last = x.Events[i].Zxid
	}
	return b
}

// append appends the event. The zxid is encoded as the difference to the previous one.
func (e *Event) append(b []byte, last op.Zxid) []byte {
	b = append(wire.Uint(b, uint64(e.Zxid-last)), byte(e.Type), byte(e.Kind))
	b = wire.Bool(wire.Int(wire.String(b, e.Path), int64(e.Version)), e.HasData)
	if e.HasData {
		b = wire.Bytes(b, e.Data)
	}
	return b
}

func (x *Events) decode(r *wire.Reader) {
	x.Watch, x.Pos = r.Uint(), op.Zxid(r.Uint())
	n := r.Count(eventBytes)
	if n == 0 {
		return
	}
	x.Events = make([]Event, n)
	last := op.Zxid(0)
	for i := range x.Events {
		x.Events[i].decode(r, last)
		last = x.Events[i].Zxid
	}
}

func (e *Event) decode(r *wire.Reader, last op.Zxid) {
	e.Zxid = last + op.Zxid(r.Uint())
	if e.Zxid < last {
		r.Fail("a zxid above 2^64")
	}
	e.Type = op.EventType(small(r, uint8(op.ACLChanged)+1, "event"))
	e.Kind = op.NodeKind(small(r, uint8(op.TTL)+1, "node kind"))
	e.Path, e.Version = r.String(), r.Int32()
	if e.Type == 0 {
		r.Fail("an event of no type")
	}
	e.HasData = r.Bool()
	if e.HasData {
		e.Data = r.Bytes()
	}
}

func (x *Bookmark) append(b []byte) []byte { return wire.Uint(wire.Uint(b, x.Watch), uint64(x.Pos)) }
func (x *Bookmark) decode(r *wire.Reader)  { x.Watch, x.Pos = r.Uint(), op.Zxid(r.Uint()) }

func (x *Ended) append(b []byte) []byte {
	return x.Err.Append(wire.Uint(wire.Uint(b, x.Watch), uint64(x.Pos)))
}
func (x *Ended) decode(r *wire.Reader) {
	x.Watch = r.Uint()
	x.Pos = op.Zxid(r.Uint())
	x.Err = op.DecodeError(r)
}

func (x *Pong) append(b []byte) []byte { return appendMillis(wire.Uint(b, x.ID), x.TTL) }
func (x *Pong) decode(r *wire.Reader)  { x.ID, x.TTL = r.Uint(), millis(r) }

func (x *Failed) append(b []byte) []byte { return x.Err.Append(wire.Uint(b, x.ID)) }
func (x *Failed) decode(r *wire.Reader)  { x.ID, x.Err = r.Uint(), op.DecodeError(r) }

func (x *SessionEnded) append(b []byte) []byte { return x.Err.Append(wire.Uint(b, uint64(x.Session))) }
func (x *SessionEnded) decode(r *wire.Reader) {
	x.Session, x.Err = op.SessionID(r.Uint()), op.DecodeError(r)
}

func (x *Goaway) append(b []byte) []byte { return appendStrings(wire.String(b, x.Reason), x.Endpoints) }
func (x *Goaway) decode(r *wire.Reader)  { x.Reason, x.Endpoints = r.String(), stringsOf(r) }

func appendStrings(b []byte, list []string) []byte {
	b = wire.Uint(b, uint64(len(list)))
	for _, s := range list {
		b = wire.String(b, s)
	}
	return b
}

func stringsOf(r *wire.Reader) []string {
	n := r.Count(1)
	if n == 0 {
		return nil
	}
	list := make([]string, n)
	for i := range list {
		list[i] = r.String()
	}
	return list
}
