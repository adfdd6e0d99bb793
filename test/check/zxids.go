package check

import (
	"fmt"

	"github.com/coord-kv/coord/op"
)

// Zxids checks zxids against real time. A call that started after another one was answered has no lower zxid, and a
// write a higher one than an earlier write. No two writes have the same zxid. Reads that aren't linearizable may be
// older. Together with Answers and Reads, this checks linearizability in linear time, if zxids are correct.
func Zxids(h *History) error {
	ended := byEnd(h.Calls)
	var last *Call // the call with the highest zxid of those that ended before the current call started
	for _, c := range byStart(h.Calls) {
		for len(ended) > 0 && ended[0].End.Order < c.Start.Order {
			if ended[0].Decided() && (last == nil || zxidOf(ended[0]) > zxidOf(last)) {
				last = ended[0]
			}
			ended = ended[1:]
		}
		if last != nil && c.Decided() && behind(c, last) {
			return fmt.Errorf("%v has zxid %d, but began after the response to %v, which has %d", c, zxidOf(c), last, zxidOf(last))
		}
	}
	return uniqueZxids(h.Calls)
}

func zxidOf(c *Call) op.Zxid {
	if c.Read != nil {
		return c.Info.Zxid
	}
	return c.Result.Zxid
}

// behind reports whether the zxid of c contradicts that c started after last was answered.
func behind(c, last *Call) bool {
	switch {
	case c.Read != nil && c.Read.Level != op.Linearizable:
		return false
	case c.Read == nil && last.Read == nil:
		return zxidOf(c) <= zxidOf(last)
	}
	return zxidOf(c) < zxidOf(last)
}

func uniqueZxids(calls []*Call) error {
	seen := map[op.Zxid]*Call{}
	for _, c := range calls {
		if c.Read != nil || !c.Decided() {
			continue
		}
		if other := seen[zxidOf(c)]; other != nil {
			return fmt.Errorf("%v and %v both have zxid %d", other, c, zxidOf(c))
		}
		seen[zxidOf(c)] = c
	}
	return nil
}
