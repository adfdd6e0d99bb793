package frontend

import (
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// Submitter is [Backend.DoLater] for one request after another, without garbage. It differs in who owns the memory:
//
//   - The bytes of the operation's data may be overwritten when the Submitter has returned.
//   - After done was called and the Submitter has returned, the operation may be released, and the Submitter may be called again.
//   - The result, its Stat and abandon are valid only until then. So whoever calls abandon must not use the Submitter again.
type Submitter = func(r op.Request) (abandon func() bool)

// NewSubmitter returns a Submitter that passes its results to done.
func NewSubmitter(b Backend, done func(*op.Result)) Submitter {
	if m, ok := b.(SubmitterMaker); ok {
		return m.NewSubmitter(done)
	}
	return func(r op.Request) func() bool {
		r.Op = op.DecodeOp(wire.NewReader(op.AppendOp(nil, r.Op))) // a copy, which DoLater may keep
		return b.DoLater(&r, done)
	}
}
