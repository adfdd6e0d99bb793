package frame

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// Subprotocol is the name by which client and server negotiate this protocol.
const Subprotocol = "coord.v1.bin"

// Kind is the kind of a frame. The list is append-only. The kinds of frames from clients are below 64.
type Kind uint8

// The kinds of frames.
const (
	KindHello   Kind = 1
	KindWrite   Kind = 2
	KindRead    Kind = 3
	KindWatch   Kind = 4
	KindUnwatch Kind = 5
	KindPing    Kind = 6
	KindBye     Kind = 7
	KindAwait   Kind = 8

	KindWelcome      Kind = 64
	KindReply        Kind = 65
	KindWatching     Kind = 66
	KindInitial      Kind = 67
	KindEvents       Kind = 68
	KindBookmark     Kind = 69
	KindEnded        Kind = 70
	KindPong         Kind = 71
	KindFailed       Kind = 72
	KindSessionEnded Kind = 73
	KindGoaway       Kind = 74
)

// FromServer reports whether only servers send frames of this kind.
func (k Kind) FromServer() bool { return k >= 64 }

// String returns the kind's name, such as "hello".
func (k Kind) String() string {
	if int(k) < len(kindNames) && kindNames[k] != "" {
		return kindNames[k]
	}
	return fmt.Sprintf("kind_%d", uint8(k))
}

var kindNames = [...]string{
	KindHello: "hello", KindWrite: "write", KindRead: "read", KindWatch: "watch", KindUnwatch: "unwatch", KindPing: "ping",
	KindBye: "bye", KindAwait: "await", KindWelcome: "welcome", KindReply: "reply", KindWatching: "watching", KindInitial: "initial",
	KindEvents: "events", KindBookmark: "bookmark", KindEnded: "ended", KindPong: "pong", KindFailed: "failed",
	KindSessionEnded: "session_ended", KindGoaway: "goaway",
}

// Frame is a frame. The types that implement it are pointers to the structs of this package.
type Frame interface {
	Kind() Kind
	append(b []byte) []byte
	decode(r *wire.Reader)
}

var (
	writes = sync.Pool{New: func() any { return new(Write) }}
	reads  = sync.Pool{New: func() any { return new(Read) }}
)

// Release is [op.Release] for the frame and its operation.
func (x *Write) Release() {
	op.Release(x.Op)
	*x = Write{}
	writes.Put(x)
}

// Release is [op.Release] for the frame and its operation.
func (x *Read) Release() {
	op.Release(x.Op)
	*x = Read{}
	reads.Put(x)
}

func newFrame(k Kind) Frame {
	switch k {
	case KindHello:
		return new(Hello)
	case KindWrite:
		return writes.Get().(*Write)
	case KindRead:
		return reads.Get().(*Read)
	case KindWatch:
		return new(Watch)
	case KindUnwatch:
		return new(Unwatch)
	case KindPing:
		return new(Ping)
	case KindBye:
		return new(Bye)
	case KindAwait:
		return new(Await)
	case KindWelcome:
		return new(Welcome)
	case KindReply:
		return new(Reply)
	case KindWatching:
		return new(Watching)
	case KindInitial:
		return new(Initial)
	case KindEvents:
		return new(Events)
	case KindBookmark:
		return new(Bookmark)
	case KindEnded:
		return new(Ended)
	case KindPong:
		return new(Pong)
	case KindFailed:
		return new(Failed)
	case KindSessionEnded:
		return new(SessionEnded)
	case KindGoaway:
		return new(Goaway)
	}
	return nil
}

// Append appends the frame to a message.
func Append(b []byte, f Frame) []byte {
	b = append(b, byte(f.Kind()), 0)
	body := len(b)
	b = f.append(b)
	n := uint64(len(b) - body)
	if n < 0x80 {
		b[body-1] = byte(n)
		return b
	}
	var length [binary.MaxVarintLen64]byte
	size := binary.PutUvarint(length[:], n)
	b = append(b, length[1:size]...) // makes space for the length
	copy(b[body-1+size:], b[body:body+int(n)])
	copy(b[body-1:], length[:size])
	return b
}

// Decoder decodes the frames of a message.
type Decoder struct {
	rest       []byte
	fromServer bool
	body       wire.Reader // of the current frame
}

// FromClient returns a decoder for a message from a client. Frames that only servers send are an error.
func FromClient(message []byte) *Decoder { return &Decoder{rest: message} }

// FromServer returns a decoder for a message from a server.
func FromServer(message []byte) *Decoder { return &Decoder{rest: message, fromServer: true} }

// UnknownVerb is the error for a write, read or await with a verb of a newer release. Err is the result for its Reply.
type UnknownVerb struct {
	ID  uint64
	Err *op.Error
}

func (e *UnknownVerb) Error() string { return e.Err.Error() }

// Next returns the next frame, or io.EOF after the last one. The frame aliases the message. After an *UnknownVerb, the next frame
// can be read. Any other error wraps wire.ErrMalformed. The rest of the message, and everything that follows on the connection,
// must then be ignored.
func (d *Decoder) Next() (Frame, error) {
	if len(d.rest) == 0 {
		return nil, io.EOF
	}
	kind := Kind(d.rest[0])
	body, err := d.cut()
	if err != nil {
		return nil, fmt.Errorf("a frame of kind %s: %w", kind, err)
	}
	f := newFrame(kind)
	if f == nil || kind.FromServer() != d.fromServer {
		return nil, fmt.Errorf("%w: a frame of kind %s is not expected from this side", wire.ErrMalformed, kind)
	}
	d.body = *wire.NewReader(body)
	f.decode(&d.body)
	if err := d.body.Done(); err != nil {
		// Of all decoding errors, only that of a verb has a code. Each request begins with its id.
		if e, ok := errors.AsType[*op.Error](err); ok {
			why := op.Errorf(op.Unsupported, "%s: this member's release is older than the client's; upgrade the members", e.Detail)
			return nil, &UnknownVerb{ID: wire.NewReader(body).Uint(), Err: why}
		}
		return nil, fmt.Errorf("a frame of kind %s: %w", kind, err)
	}
	return f, nil
}

// cut removes the next frame from the message and returns its body.
func (d *Decoder) cut() ([]byte, error) {
	r := wire.NewReader(d.rest[1:])
	n := r.Uint()
	if n > uint64(r.Len()) {
		r.Fail("a body of %d bytes, of which %d came", n, r.Len())
	}
	if err := r.Err(); err != nil {
		return nil, err
	}
	start := len(d.rest) - r.Len()
	end := start + int(n)
	body := d.rest[start:end:end]
	d.rest = d.rest[end:]
	return body, nil
}
