package coord

import (
	"context"
	"slices"
	"sync"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

var _ recipe.Copier = conn{}

// Copy starts the same kind of watch as a Cache has, but its events have no data.
func (c conn) Copy(f watch.Filter, patient bool) recipe.Updates {
	want := frame.Watch{Path: f.Path, Scope: f.Scope, Types: watch.Copy, Start: frame.FromInitial}
	return &updates{s: c.t.e.subscribe(want, c.t.e.recipePolicy(patient), nil), patient: patient}
}

// updates implements recipe.Updates.
type updates struct {
	s       *subscription
	patient bool
	begun   bool // the first state has arrived
}

func (x *updates) Next(ctx context.Context) (recipe.Update, error) {
	next := x.s.next
	if x.patient {
		next = x.s.nextOrGap
	} else if !x.begun {
		next = x.s.first
	}
	it, err := next(ctx)
	if err != nil {
		return recipe.Update{}, err
	}
	x.begun = true
	return recipe.Update{Zxid: it.pos, Whole: it.state, Nodes: it.nodes, Events: withoutData(it.events)}, nil
}

func (x *updates) Close() { x.s.close() }

// parallelGets limits the reads of GetAll that are in progress, so that other calls of the client don't wait behind many.
const parallelGets = 128

func (c conn) GetAll(ctx context.Context, paths []string, ro op.ReadOptions) ([]*op.Result, []error) {
	results, errs := make([]*op.Result, len(paths)), make([]error, len(paths))
	i := 0
	for part := range slices.Chunk(paths, parallelGets) {
		var reads sync.WaitGroup
		for _, path := range part {
			result, err := &results[i], &errs[i]
			reads.Go(func() { *result, *err = c.Read(ctx, &op.Get{Path: path}, ro) })
			i++
		}
		reads.Wait()
	}
	return results, errs
}
