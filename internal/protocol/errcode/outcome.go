package errcode

import (
	"errors"

	"github.com/coord-kv/coord/op"
)

// done stands for success, which has no op.Error.
const done = max(op.Refused, op.Decided, op.Unknown) + 1

// OutcomeNames has the name of each result of OutcomeOf.
var OutcomeNames = [...]string{op.Refused: "refused", op.Decided: "decided", op.Unknown: "unknown", done: "done"}

// OutcomeOf classifies the result of a call, for statistics.
func OutcomeOf(err error) op.Outcome {
	if err == nil {
		return done
	}
	if e, ok := errors.AsType[*op.Error](err); ok {
		return e.Outcome
	}
	return op.Refused
}
