package core

import (
	"testing"

	"github.com/coord-kv/coord/fsm"
)

// unheard starts three new members, whose third one is silent towards the others until the test lets its frames through.
func unheard(t *testing.T) *cluster {
	c := &cluster{t: t}
	c.drop = func(e envelope) bool { return e.from == 3 && e.m.Kind == FrameMemberState }
	c.launch(3, Config{})
	return c
}

// Otherwise the first request of a script could be told to upgrade a cluster that it has just started.
func TestNewClusterIsReadyWithItsStateVersion(t *testing.T) {
	c := unheard(t)
	for id, core := range c.cores {
		if core.Status().Ready {
			t.Errorf("%d is ready with state version %d", id, core.machine.Level())
		}
	}
	c.drop = nil
	c.ticks(2)
	for id, core := range c.cores {
		if s := core.Status(); !s.Ready || core.machine.Level() != fsm.MaxLevel {
			t.Errorf("%d has state version %d, and isn't ready because %q", id, core.machine.Level(), s.Reason)
		}
	}
}

func TestNewClusterIsReadyWithoutOneMember(t *testing.T) {
	c := unheard(t)
	c.ticks(c.cores[1].cfg.ElectionTicks)
	for id := range uint64(2) {
		if s := c.cores[id+1].Status(); !s.Ready || s.Level != fsm.MaxLevel {
			t.Errorf("after an election timeout, %d has state version %d, and isn't ready because %q", id+1, s.Level, s.Reason)
		}
	}
}
