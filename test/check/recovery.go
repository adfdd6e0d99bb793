package check

import (
	"fmt"
	"time"
)

// Recovery describes what happened after the last fault.
type Recovery struct {
	Healed Moment        // Never if faults continued until the end
	Equal  Moment        // when all members first had the same index and one of them was the leader
	Probed Moment        // when a write that started after that was answered
	End    Moment        // end of the history
	Bound  time.Duration // maximum time from Healed to Probed
	Expiry time.Duration // maximum time from a session's timeout to its end
}

// Recovered checks that, after the last fault, the cluster elects a leader, all members reach the same state, and
// writes succeed, without intervention and within the bound.
func Recovered(h *History) error {
	r := h.Recovery
	switch {
	case r.Healed.Never():
		return nil
	case r.Equal.Never():
		return fmt.Errorf("at %v, %v after the last fault, the members were not yet at the same index under a leader", r.End.At, r.End.At-r.Healed.At)
	case r.Probed.Never():
		return fmt.Errorf("at %v, %v after the last fault, no write had been answered", r.End.At, r.End.At-r.Healed.At)
	case r.Probed.At-r.Healed.At > r.Bound:
		return fmt.Errorf("it took %v from the last fault to the first answered write; the bound is %v", r.Probed.At-r.Healed.At, r.Bound)
	}
	return nil
}
