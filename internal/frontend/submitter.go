package frontend

import "github.com/coord-kv/coord/op"

// Submitter is [Backend.DoLater] for one request after another, without garbage. It differs in who owns the memory:
//
//   - The bytes of the operation's data may be overwritten when the Submitter has returned.
//   - After done was called and the Submitter has returned, the operation may be released, and the Submitter may be called again.
//   - The result, its Stat and abandon are valid only until then. So whoever calls abandon must not use the Submitter again.
type Submitter = func(r op.Request) (abandon func() bool)
