package core

import (
	"testing"

	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

// TestPeerTooOld: a member of a release before the window gets no frames and counts as down, until it is upgraded.
func TestPeerTooOld(t *testing.T) {
	c := &cluster{t: t}
	c.found(3, Config{MaxLevel: 4, MinLevel: 4})
	reported := map[string]bool{}
	for _, id := range []uint64{1, 2} {
		cfg := &c.cores[id].cfg
		cfg.MaxLevel, cfg.MinLevel = 5, 5
		cfg.Raise = func(k *condition.Kind, subject, _ string, _ ...any) {
			reported[subject] = reported[subject] || k == condition.PeerTooOld
		}
		cfg.Clear = func(k *condition.Kind, subject string) {
			reported[subject] = reported[subject] && k != condition.PeerTooOld
		}
	}
	c.ticks(2)
	old := c.cores[1].Name(3)
	c.drop = func(e envelope) bool {
		if e.m.To == 3 {
			t.Errorf("%d has sent the old member a frame of kind %d", e.from, e.m.Kind)
		}
		return false
	}
	c.do(1, &op.Create{Path: "/a"})
	c.ticks(50)
	if up := c.cores[1].contacts.up(3); up || !reported[old] {
		t.Errorf("the old member: up %t, reported %t; want it down and reported", up, reported[old])
	}

	c.drop = nil
	c.cores[3].cfg.MaxLevel = 5
	c.ticks(5)
	if up := c.cores[1].contacts.up(3); !up || reported[old] || c.cores[3].applied != c.cores[1].applied {
		t.Errorf("the upgraded member: up %t, reported %t, applied %d of %d", up, reported[old], c.cores[3].applied, c.cores[1].applied)
	}
}
