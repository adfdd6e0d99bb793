package coordtest

import (
	"context"
	"slices"

	"github.com/coord-kv/coord/op"
)

// Observers adds n observers, which are numbered after the voters. An observer is a learner: it serves clients like any
// member, but has no vote.
func Observers(n int) Option { return func(c *config) { c.observers = max(0, n) } }

func (c *Cluster) addObserver(n *node) {
	c.t.Helper()
	if len(c.members) > op.MaxMembers {
		c.t.Fatalf("coordtest: a cluster of %d members; it can have %d", len(c.members), op.MaxMembers)
	}
	ctx, cancel := context.WithTimeout(context.Background(), readyLimit)
	defer cancel()
	m := c.anyRunning()
	c.poll("the cluster has no member "+n.name, func() bool {
		m.Do(ctx, &op.Request{Op: &op.SetMember{Name: n.name, Action: op.AddLearner}, Auth: []op.Identity{op.Super}})
		return slices.ContainsFunc(m.Status().Plan.Members, func(p op.MemberProgress) bool { return p.Name == n.name })
	})
	n.start()
	c.awaitReady(n.index)
}
