package check

import (
	"fmt"

	"github.com/coord-kv/coord/op"
)

// GivenUp checks that requests don't take effect late. If a client was told that the outcome of its request is unknown,
// the request must already be in the log, or never get there. Otherwise it could overwrite later writes of other
// clients.
func GivenUp(h *History) error {
	inLog := map[op.Tag]*Entry{}
	for d := range h.Replay(NewNamespace()) {
		// After a snapshot, a member sends a request again. It may report the end of the session while that copy is on its
		// way, because a request of an ended session can't have an effect.
		if err := d.Result.Err; err == nil || err.Code != op.SessionExpired {
			inLog[d.Request.Tag] = d.Entry
		}
	}
	for _, c := range h.Calls {
		for _, a := range c.Attempts {
			e := inLog[a.Tag]
			if e != nil && !a.GaveUp.Never() && e.Proposed.At > a.GaveUp.At {
				return fmt.Errorf("%v was given up at %v, and proposed as entry %d of term %d at %v",
					c, a.GaveUp.At, e.Index, e.Term, e.Proposed.At)
			}
		}
	}
	return nil
}
