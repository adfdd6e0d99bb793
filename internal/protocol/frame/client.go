package frame

import (
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
	"github.com/coord-kv/coord/watch"
)

// Frames from clients. ID is the client's number for the request. It must be above 0 and not in use for another
// unanswered request. The response has the same ID.

// Hello is the first frame of a connection, and must not be repeated. It may open or resume a session.
type Hello struct {
	ID          uint64
	Client      string // name and version of the client program, for people; up to op.MaxLabel bytes
	Credentials string // a token, or "user:password" as in HTTP Basic; may be empty
	Open        *Open
	Resume      *Resume // not together with Open
}

// Open requests a new session. If the response is lost, the client repeats the request with Secret also as ProofSecret.
// With an Identity, the new session then replaces the one that may already be open.
type Open struct {
	Secret      []byte        // 16 random bytes that only the owner knows
	TTL         time.Duration // 0 for the server's default
	Name        string        // for people
	Identity    string        // of the client instance, for takeover; may be empty
	ProofSecret []byte        // secret of the session to take over; may be nil
	Metadata    []byte
}

// Resume binds a session to this connection. The server closes the session's previous connection.
type Resume struct {
	Session op.SessionID
	Secret  []byte
	// Nonce is a random number above 0. Repeating it means the same attachment, so a Hello whose answer was lost can be
	// sent again. The TTL in Welcome then counts from the first attempt.
	Nonce uint64
}

// Write requests a change. With Seq or Key it takes effect at most once. The requests of a session without Seq may take
// effect in any order.
type Write struct {
	ID  uint64
	Seq uint64 // next sequence number of the session, from 1; 0 for none
	Ack uint64 // with Seq: the lowest sequence number without a response; the server deletes lower results
	Key string // idempotency key, not together with Seq; may be empty
	Op  op.Op
}

// Read requests one read operation.
type Read struct {
	ID      uint64
	Options op.ReadOptions
	Op      op.Op // get, exists, children, subtree, get_acl or rank
}

// Start says at which position a watch begins.
type Start uint8

// The positions.
const (
	FromNow     Start = iota // at a state that is as fresh as Options require
	FromSince                // after Since, a position in this cluster's history
	FromInitial              // like FromNow, but the server first sends that state
	numStarts
)

// Watch requests the changes of a node, or also of its descendants. The watch keeps the ID until it ends.
type Watch struct {
	ID      uint64
	Path    string
	Scope   watch.Scope
	Types   watch.Types // empty for all types
	Start   Start
	Since   op.Zxid        // with FromSince
	Options op.ReadOptions // with FromNow and FromInitial
	Data    bool           // include the data of created and changed nodes
}

// Await requests a read operation that is answered after the next matching change since Since, with a state that
// includes the change. The response may also come without a change, but never too late. The client can end it like a
// watch, and then gets a response that says so.
type Await struct {
	ID    uint64
	Path  string
	Scope watch.Scope
	Types watch.Types // empty for all types
	Since op.Zxid     // a position in this cluster's history
	Op    op.Op       // get, exists, children, subtree, get_acl or rank
}

// Unwatch ends a watch. More events may arrive before its Reply.
type Unwatch struct{ ID, Watch uint64 }

// Ping asks for a confirmation that the session is alive; see Pong.
type Ping struct{ ID uint64 }

// Bye ends the session, if there is one, and then the connection.
type Bye struct{ ID uint64 }

// Kind returns the kind of the frame.
func (*Hello) Kind() Kind   { return KindHello }
func (*Write) Kind() Kind   { return KindWrite }
func (*Read) Kind() Kind    { return KindRead }
func (*Watch) Kind() Kind   { return KindWatch }
func (*Unwatch) Kind() Kind { return KindUnwatch }
func (*Ping) Kind() Kind    { return KindPing }
func (*Bye) Kind() Kind     { return KindBye }
func (*Await) Kind() Kind   { return KindAwait }

const (
	helloPlain = iota
	helloOpen
	helloResume
)

func (x *Hello) append(b []byte) []byte {
	b = wire.String(wire.String(wire.Uint(b, x.ID), x.Client), x.Credentials)
	switch {
	case x.Open != nil:
		return x.Open.append(append(b, helloOpen))
	case x.Resume != nil:
		return x.Resume.append(append(b, helloResume))
	}
	return append(b, helloPlain)
}

func (x *Hello) decode(r *wire.Reader) {
	x.ID = r.Uint()
	x.Client = r.String()
	x.Credentials = r.String()
	switch what := r.Byte(); what {
	case helloPlain:
	case helloOpen:
		x.Open = decodeOpen(r)
	case helloResume:
		x.Resume = &Resume{op.SessionID(r.Uint()), r.Bytes(), r.Uint()}
	default:
		r.Fail("a hello of kind %d", what)
	}
}

func (x *Open) append(b []byte) []byte {
	b = appendMillis(wire.Bytes(b, x.Secret), x.TTL)
	b = wire.String(wire.String(b, x.Name), x.Identity)
	return wire.Bytes(wire.Bytes(b, x.ProofSecret), x.Metadata)
}

func decodeOpen(r *wire.Reader) *Open {
	return &Open{
		Secret: r.Bytes(), TTL: millis(r), Name: r.String(), Identity: r.String(),
		ProofSecret: r.Bytes(), Metadata: r.Bytes(),
	}
}

func (x *Resume) append(b []byte) []byte {
	return wire.Uint(wire.Bytes(wire.Uint(b, uint64(x.Session)), x.Secret), x.Nonce)
}

func (x *Write) append(b []byte) []byte {
	b = wire.Uint(wire.Uint(wire.Uint(b, x.ID), x.Seq), x.Ack)
	return op.AppendOp(wire.String(b, x.Key), x.Op)
}

func (x *Write) decode(r *wire.Reader) {
	x.ID = r.Uint()
	x.Seq = r.Uint()
	x.Ack = r.Uint()
	x.Key = r.String()
	x.Op = op.DecodeOp(r)
}

func (x *Read) append(b []byte) []byte {
	return op.AppendOp(appendOptions(wire.Uint(b, x.ID), x.Options), x.Op)
}

func (x *Read) decode(r *wire.Reader) {
	x.ID = r.Uint()
	x.Options = options(r)
	x.Op = op.DecodeOp(r)
}

func (x *Watch) append(b []byte) []byte {
	b = wire.String(wire.Uint(b, x.ID), x.Path)
	b = append(b, byte(x.Scope), byte(x.Types), byte(x.Start))
	b = appendOptions(wire.Uint(b, uint64(x.Since)), x.Options)
	return wire.Bool(b, x.Data)
}

func (x *Watch) decode(r *wire.Reader) {
	x.ID, x.Path = r.Uint(), r.String()
	x.Scope, x.Types = watch.Scope(small(r, uint8(watch.Subtree)+1, "scope")), watch.Types(r.Byte())
	x.Start = Start(small(r, uint8(numStarts), "start"))
	x.Since = op.Zxid(r.Uint())
	x.Options = options(r)
	x.Data = r.Bool()
}

func (x *Await) append(b []byte) []byte {
	b = append(wire.String(wire.Uint(b, x.ID), x.Path), byte(x.Scope), byte(x.Types))
	return op.AppendOp(wire.Uint(b, uint64(x.Since)), x.Op)
}

func (x *Await) decode(r *wire.Reader) {
	x.ID, x.Path = r.Uint(), r.String()
	x.Scope, x.Types = watch.Scope(small(r, uint8(watch.Subtree)+1, "scope")), watch.Types(r.Byte())
	x.Since, x.Op = op.Zxid(r.Uint()), op.DecodeOp(r)
}

func (x *Unwatch) append(b []byte) []byte { return wire.Uint(wire.Uint(b, x.ID), x.Watch) }
func (x *Unwatch) decode(r *wire.Reader)  { x.ID, x.Watch = r.Uint(), r.Uint() }
func (x *Ping) append(b []byte) []byte    { return wire.Uint(b, x.ID) }
func (x *Ping) decode(r *wire.Reader)     { x.ID = r.Uint() }
func (x *Bye) append(b []byte) []byte     { return wire.Uint(b, x.ID) }
func (x *Bye) decode(r *wire.Reader)      { x.ID = r.Uint() }

func appendMillis(b []byte, d time.Duration) []byte { return wire.Int(b, d.Milliseconds()) }

func millis(r *wire.Reader) time.Duration {
	ms := r.Int()
	d := time.Duration(ms) * time.Millisecond
	if d.Milliseconds() != ms {
		r.Fail("a duration of %d ms", ms)
	}
	return d
}

func small(r *wire.Reader, limit uint8, what string) uint8 {
	v := r.Byte()
	if v >= limit {
		r.Fail("%s %d", what, v)
		return 0
	}
	return v
}

func appendOptions(b []byte, o op.ReadOptions) []byte {
	return wire.Uint(appendMillis(append(b, byte(o.Level)), o.Max), uint64(o.MinZxid))
}

func options(r *wire.Reader) op.ReadOptions {
	return op.ReadOptions{Level: level(r), Max: millis(r), MinZxid: op.Zxid(r.Uint())}
}

func level(r *wire.Reader) op.Level { return op.Level(small(r, uint8(op.Eventual)+1, "level")) }
