package access

import (
	"context"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// A member has no state to show until it has caught up with a leader, but it accepts writes, and
// submits them later. Whether a front end admits a request depends on the rules, the limits and the
// state version. Defaults in their place would give wrong answers, so a request first waits for a
// state.

// AwaitState returns a state of this member, of any age. It waits for one until ctx ends, for at most the timeout of requests.
func (g *Guard) AwaitState(ctx context.Context) (*fsm.View, error) {
	if v := g.stateNow(); v != nil {
		return v, nil
	}
	ctx, cancel := context.WithTimeout(ctx, g.cfg.Timeout)
	defer cancel()
	v, _, err := g.cfg.Member.View(ctx, op.ReadOptions{Level: op.Eventual})
	if err != nil {
		return nil, err
	}
	g.noteVersion(v)
	return v, nil
}

// StateVersion returns the highest state version that this member has served, for
// support.CheckWrite, or 0 before AwaitState has succeeded. The version never falls, so it stays
// valid while the member serves no state, as in a quarantine.
func (g *Guard) StateVersion() uint32 {
	if g.version.Load() < fsm.MaxLevel {
		g.stateNow()
	}
	return g.version.Load()
}

// stateNow returns the member's state, or nil if it serves none.
func (g *Guard) stateNow() *fsm.View {
	v, _, err, ok := g.cfg.Member.ViewNow(op.ReadOptions{Level: op.Eventual})
	if !ok || err != nil {
		return nil
	}
	g.noteVersion(v)
	return v
}

func (g *Guard) noteVersion(v *fsm.View) {
	for {
		known := g.version.Load()
		if v.Level() <= known || g.version.CompareAndSwap(known, v.Level()) {
			return
		}
	}
}
