package ws

import (
	"io"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// codec encodes and decodes messages in one of the two formats. Both contain the same frames.
type codec interface {
	messageType() int
	// next returns the next request of a message, or io.EOF at its end. The request is a frame.Frame or, only in JSON,
	// a *recipeRequest. After a *refusal error, which applies to one request, the next one can be read. After any other
	// error, the rest of the message is ignored.
	next(in *decoding) (any, error)
	// append appends a frame.
	append(b []byte, f frame.Frame) []byte
	// appendReply appends the result of o.
	appendReply(b []byte, o op.Op, r *frame.Reply) []byte
	// appendFailed appends the error of a request.
	appendFailed(b []byte, id uint64, err error) []byte
	// message splits the appended bytes into the first message and the rest.
	message(b []byte) (message, rest []byte)
}

// decoding is a message that is being decoded.
type decoding struct {
	message []byte
	begun   bool
	frames  frame.Decoder // valid if begun is set
}

// refusal is the error of an invalid request that has an id, so that it can be answered.
type refusal struct {
	id  uint64
	op  string // name of the operation; "" if it is unknown
	err error

	asReply bool // the response is a Reply, not Failed
}

func (e *refusal) Error() string { return e.err.Error() }

// binCodec is the binary format of internal/protocol/frame.
type binCodec struct{}

func (binCodec) messageType() int { return websocket.BinaryMessage }

func (binCodec) next(in *decoding) (any, error) {
	if !in.begun {
		in.begun, in.frames = true, *frame.FromClient(in.message)
	}
	f, err := in.frames.Next()
	if unknown, ok := err.(*frame.UnknownVerb); ok {
		return nil, &refusal{id: unknown.ID, err: unknown.Err, asReply: true}
	}
	if err != nil && err != io.EOF {
		err = op.Errorf(op.BadRequest, "%s", err)
	}
	return f, err
}

func (binCodec) append(b []byte, f frame.Frame) []byte { return frame.Append(b, f) }

func (binCodec) appendReply(b []byte, _ op.Op, r *frame.Reply) []byte { return frame.Append(b, r) }

func (binCodec) appendFailed(b []byte, id uint64, err error) []byte {
	return frame.Append(b, &frame.Failed{ID: id, Err: problem.Of(err).What})
}

func (binCodec) message(b []byte) (message, rest []byte) { return b, nil }
