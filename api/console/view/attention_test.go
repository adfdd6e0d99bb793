package view

import (
	"context"
	"fmt"
	"iter"
	"reflect"
	"testing"
	"time"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// counting is a request that counts the nodes which it reads.
type counting struct {
	handler.Request
	state *fsm.View
	nodes int
}

func (c *counting) State() *fsm.View { return c.state }

func (c *counting) Auth() []op.Identity { return nil }

func (c *counting) Now() time.Time { return time.UnixMilli(0) }

func (c *counting) Names(dir, after string) (iter.Seq2[string, bool], error) {
	return c.state.Names(dir, after, nil)
}

func (c *counting) Read(_ context.Context, o op.Op, _ op.ReadOptions) (*op.Result, error) {
	res := c.state.Read(o, nil)
	if res.Err != nil {
		return nil, res.Err
	}
	c.nodes += len(res.Nodes)
	return &res, nil
}

// TestStuckQueuesAreCheap: neither delays nor a foreign queue are read, and they hide nothing.
func TestStuckQueuesAreCheap(t *testing.T) {
	paths := []string{"/queues/jobs/failed/a", "/queues/jobs/items"}
	for i := range maxChecked {
		paths = append(paths, fmt.Sprint("/queues/curator/queue-", i), fmt.Sprint("/queues/jobs/claims/due-", i))
	}
	m := fsm.New()
	for _, path := range paths {
		if err := m.Apply(&op.Batch{Requests: []*op.Request{{Op: &op.Create{Path: path, Parents: true}}}}).Results[0].Err; err != nil {
			t.Fatal(err)
		}
	}
	x := &counting{state: m.View()}
	got, complete := stuckQueues(t.Context(), x)
	if !reflect.DeepEqual(got, []concern{{Name: "jobs", Kind: "failed", Count: 1}}) || !complete || x.nodes > 110 {
		t.Errorf("%d nodes were read, to find %+v (complete: %t)", x.nodes, got, complete)
	}

	// Claims are read only up to the bound, and the end of that page.
	for i := range 2 * maxChecked {
		m.Apply(&op.Batch{Requests: []*op.Request{{Op: &op.Create{Path: fmt.Sprint("/queues/jobs/claims/99-", i)}}}})
	}
	x = &counting{state: m.View()}
	if _, complete := stuckQueues(t.Context(), x); complete || x.nodes > maxChecked*11/10 {
		t.Errorf("%d nodes were read (complete: %t)", x.nodes, complete)
	}
}
