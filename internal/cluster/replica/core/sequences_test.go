package core

import (
	"testing"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// TestHighSequences: sequence numbers that are too high for some clients are counted, and logged once an hour.
func TestHighSequences(t *testing.T) {
	said := 0
	c := newCluster(t, 1)
	c.fact = func(uint64, LogLevel, string) { said++ }
	core := c.cores[1]
	for range 3 {
		core.announce(&op.Batch{}, &fsm.Applied{High: []string{"/s/n-1932735283", "/s/n-1932735284"}}, core.machine.Zxid())
	}
	if n := core.Status().HighSequences; n != 6 || said != 1 {
		t.Errorf("after 3 announcements of 2 high sequence numbers: HighSequences = %d with %d log lines, want 6 with 1", n, said)
	}
	core.now.Mono += sequenceWarningInterval
	core.announce(&op.Batch{}, &fsm.Applied{High: []string{"/s/n-1932735285"}}, core.machine.Zxid())
	if said != 2 {
		t.Errorf("after an hour it has been said %d times", said)
	}
}
