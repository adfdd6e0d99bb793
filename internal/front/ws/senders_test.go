package ws

import (
	"slices"
	"testing"
)

// TestCohortIsLimited: an event for many connections keeps few buffers in use, and all connections send.
func TestCohortIsLimited(t *testing.T) {
	var s senders
	for range 1000 {
		s.woken.push(new(wsConn))
	}
	var held []*wsConn
	sent, most := 0, 0
	for c, mayHold := s.nextLocked(); c != nil; c, mayHold = s.nextLocked() {
		if mayHold {
			s.encoded.push(c)
			held = append(held, c)
			most = max(most, len(held))
		} else {
			held = slices.DeleteFunc(held, func(h *wsConn) bool { return h == c })
			sent++
		}
	}
	if sent != 1000 || most != cohortSize {
		t.Errorf("%d of 1000 have sent, and up to %d have held output; want %d", sent, most, cohortSize)
	}
}
