package vitals

import (
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// tokenTimes has the times at which the tokens that expire have appeared, which the state doesn't store. A token that the member found
// at its start has the time 0. The map is nil before that.
type tokenTimes map[op.Hash]op.Time

// next returns the times of the tokens that exist now.
func (t tokenTimes) next(access *fsm.Access, now op.Time) tokenTimes {
	if t == nil {
		now = 0
	}
	next := tokenTimes{}
	for a := range access.Accounts() {
		for _, token := range a.Tokens {
			if at, known := t[token.Hash]; known {
				next[token.Hash] = at
			} else if token.Expires != 0 {
				next[token.Hash] = now
			}
		}
	}
	return next
}
