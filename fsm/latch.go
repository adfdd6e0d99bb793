package fsm

import (
	"strconv"
	"strings"

	"github.com/coord-kv/coord/op"
)

// leavesLatchClosed reports whether the new node at path is a count of a latch that needs more counts. The data of
// /latches/NAME is the number of children at which it opens. The result only spares waiters an event: it is neither
// stored nor decides anything, so it needs no state version.
func (s *state) leavesLatchClosed(path string) bool {
	rest, ok := strings.CutPrefix(path, "/latches/")
	if !ok || strings.Count(rest, "/") != 1 {
		return false
	}
	latch, ok := s.nodes.Get(op.Parent(path))
	if !ok {
		return false
	}
	needed, err := strconv.Atoi(string(latch.bytes()))
	return err == nil && latch.children() < needed
}
