package shard

import (
	"context"
	"sync"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/shard"
	"github.com/coord-kv/coord/op"
)

// Via is a *coord.Client or a *coord.Session.
type Via interface {
	Conn() recipe.Conn
	Cache(ctx context.Context, path string, changed func(*coord.Cache, []coord.CacheChange)) (*coord.Cache, error)
}

// Owner is the worker that owns a shard. Its zero value means that there is none.
type Owner struct {
	Worker string
	Value  string
	Token  coord.Zxid // of the term
}

// Table tells a router the owner of each shard, without a request. It follows the changes like a
// coord.Cache, and stays usable while no member can be reached. So an owner can be out of date: a
// worker must refuse a request for a shard that it doesn't own. A Table is safe for concurrent use.
type Table struct {
	cache *coord.Cache

	mu    sync.RWMutex
	state *shard.State
}

// Follow reads the set with this name, which needn't exist yet, and keeps the Table up to date
// until it is closed, or the Client or Session ends. ctx limits only the first read.
func Follow(ctx context.Context, via Via, name string) (*Table, error) {
	set, err := shard.New(via.Conn(), name)
	if err != nil {
		return nil, err
	}

	t := &Table{state: set.NewState()}
	t.cache, err = via.Cache(ctx, set.Filter().Path, func(_ *coord.Cache, changes []coord.CacheChange) {
		t.mu.Lock()
		defer t.mu.Unlock()
		for _, c := range changes {
			apply(t.state, c)
		}
	})
	if err != nil {
		return nil, err
	}
	return t, nil
}

func apply(state *shard.State, c coord.CacheChange) shard.Change {
	if c.New == nil {
		return state.Apply(c.Path, nil)
	}
	return state.Apply(c.Path, &op.Node{Data: c.New.Data, Stat: op.Stat{Mzxid: c.New.Mzxid}})
}

// Count returns the number of shards, or 0 while the set doesn't exist.
func (t *Table) Count() int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.state.Count()
}

// Owner returns the owner of a shard, or the zero Owner if it has none or doesn't exist.
func (t *Table) Owner(shard int) Owner {
	t.mu.RLock()
	defer t.mu.RUnlock()
	l := t.state.Owner(shard)
	return Owner{l.ID, l.Value, l.Token}
}

// AsOf returns a time before which every change is in the Table; see coord.Cache.AsOf.
func (t *Table) AsOf() time.Time { return t.cache.AsOf() }

// Err returns why the Table doesn't follow changes, or nil; see coord.Cache.Err.
func (t *Table) Err() error { return t.cache.Err() }

// Close stops following changes. The Table can still be read.
func (t *Table) Close() { t.cache.Close() }
