package discovery_test

import (
	"context"
	"testing"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/follow"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// replacedCluster is a member of release 0.4 whose cluster is replaced after the first read. It doesn't report that, but refuses
// reads at a position of the old cluster.
type replacedCluster struct {
	recipe.Conn
	reads int
}

func (c *replacedCluster) Context() context.Context { return context.Background() }

func (c *replacedCluster) Read(_ context.Context, _ op.Op, o op.ReadOptions) (*op.Result, error) {
	c.reads++
	switch {
	case c.reads == 1:
		return &op.Result{Zxid: 100, Data: []byte("old"), Stat: &op.Stat{Mzxid: 100, DataLength: 3}}, nil
	case o.MinZxid > 2:
		return nil, &op.Error{Code: op.FutureZxid}
	}
	return &op.Result{Zxid: 2, Data: []byte("new"), Stat: &op.Stat{Mzxid: 2, DataLength: 3}}, nil
}

func (c *replacedCluster) Watch(context.Context, watch.Filter, op.Zxid) (recipe.Events, error) {
	return c, nil
}

func (c *replacedCluster) Next(context.Context) ([]op.Event, op.Zxid, error) {
	return []op.Event{{Type: op.Changed, Path: "/x", Zxid: 101}}, 101, nil
}

func (c *replacedCluster) Close() {}

func TestMirrorReadsAReplacedCluster(t *testing.T) {
	text := func(n *op.Node) (string, bool) { return string(n.Data), true }
	m := follow.NewMirror(&replacedCluster{}, watch.Filter{Path: "/x", Scope: watch.Exact}, text)
	for _, want := range []string{"old", "new"} {
		if got, _, err := m.Next(t.Context()); err != nil || len(got) != 1 || got[0] != want {
			t.Fatalf("Next() = %q, %v; want %q", got, err, want)
		}
	}
}
