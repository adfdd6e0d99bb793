package check

import (
	"fmt"
	"time"

	"github.com/coord-kv/coord/op"
)

// Clock checks the cluster clock, which is the sum of the times in the batches since the previous batch. It must never
// be ahead of real time, and each leader must continue from the time when it received the previous batch. The bounds of a
// batch's time must contain the true time, so that TTL nodes never end early.
func Clock(h *History) error {
	var clock, rounding time.Duration
	term := uint64(0)
	for _, e := range h.Log {
		if len(e.Data) == 0 {
			continue
		}
		b, err := op.DecodeBatch(e.Data)
		if err != nil {
			return fmt.Errorf("entry %d can't be decoded: %w", e.Index, err)
		}
		if e.Term != term {
			term, rounding = e.Term, rounding+time.Millisecond
		}
		age := time.Duration(b.Age) * time.Millisecond
		clock += age
		if passed := e.Proposed.At; clock > passed+drift(passed)+rounding {
			return fmt.Errorf("the clock shows %v at entry %d, but only %v have passed", clock, e.Index, passed)
		}
		if passed := e.Proposed.At - e.Since; age < passed-drift(passed) {
			return fmt.Errorf("entry %d says that %v have passed since the batch before, but its leader had that for %v", e.Index, age, passed)
		}
		if now := h.Start + op.Time(e.Proposed.At.Milliseconds()); h.Start != 0 && (b.Earliest > now || (b.Latest != 0 && b.Latest < now)) {
			return fmt.Errorf("entry %d says that the time is between %d and %d, but it is %d", e.Index, b.Earliest, b.Latest, now)
		}
	}
	return nil
}
