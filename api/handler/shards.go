package handler

import (
	"context"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/recipe/attempt"
	"github.com/coord-kv/coord/internal/recipe/shard"
	"github.com/coord-kv/coord/op"
)

// The functions that answer requests about shards.
var (
	GetShards    = on(shard.New, getShards)
	ShardChanges = changes(shard.New)
	DeleteShards = on(shard.New, deleteShards)
)

// ListShards answers spec.ListShards.
func ListShards(ctx context.Context, x Request, in *spec.Page) (*spec.ShardSets, error) {
	out := &spec.ShardSets{Sets: []spec.ShardSet{}}
	page, err := eachName(x, shard.Dir, *in, func(name string) error {
		t, err := GetShards(ctx, x, &spec.PollNamed{Name: name})
		if is(err, op.BadPath) || (err == nil && t.Count == 0) { // a node of another program
			return nil
		}
		if err != nil {
			return err
		}

		set := spec.ShardSet{Name: name, Count: t.Count, Workers: len(t.Workers)}
		for _, owner := range t.Owners {
			if owner == nil {
				set.Unowned++
			}
		}
		out.Sets = append(out.Sets, set)
		return nil
	})
	out.Next, out.Omitted = page.Next, page.Omitted
	return out, err
}

func getShards(ctx context.Context, x Request, set *shard.Set, in *spec.PollNamed) (*spec.Shards, error) {
	state, _, err := set.Read(ctx, op.ReadOptions{})
	if err != nil {
		return nil, err
	}

	out := &spec.Shards{
		Name: in.Name, Count: state.Count(), Next: x.State().Zxid(),
		Workers: []spec.ShardWorker{}, Owners: make([]*spec.ShardOwner, state.Count()),
	}
	owned := map[string]int{}
	for i := range out.Owners {
		if l := state.Owner(i); l.Token != 0 {
			out.Owners[i] = &spec.ShardOwner{Worker: l.ID, Value: l.Value, Token: l.Token, Since: l.Since}
			owned[l.ID]++
		}
	}
	for _, w := range state.Workers() {
		out.Workers = append(out.Workers, spec.ShardWorker{ID: w.ID, Value: w.Value, Shards: owned[w.ID]})
	}
	return out, nil
}

func deleteShards(ctx context.Context, x Request, set *shard.Set, in *spec.Named) (*spec.DeletedName, error) {
	err, refusal := set.Remove(ctx), op.NoNode
	if is(err, op.NotEmpty) { // new workers may have created the set again since the first attempt
		refusal = op.NotEmpty
	}
	return &spec.DeletedName{Name: in.Name, Deleted: true}, attempt.Excuse(ctx, x, err, refusal)
}
