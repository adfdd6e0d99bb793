// Package barrier has three ways to wait for others. A Barrier is closed until a client lifts it. A Latch opens after a
// number of counts. A Double barrier lets several members begin together and end together.
//
// Guarantees: in the order of all writes, no client passes too early, and no waiting client is missed. When a wait
// returns, the state may have changed again.
//
// Limitations: waiting clients don't continue at exactly the same time, but each one as soon as its member of the
// cluster has the change.
package barrier

import (
	"context"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/follow"
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Directories of barriers and latches. Each double barrier has a directory of its own.
const (
	Dir        = "/barriers"
	LatchesDir = "/latches"
	DoublesDir = recipenode.DoublesDir
)

// Barrier is closed while its node exists. It can be used by several goroutines and clients, and needs no session.
type Barrier struct {
	conn recipe.Conn
	path string
}

// New returns the barrier with this name, which is one path segment. The error is bad_path.
func New(c recipe.Conn, name string) (*Barrier, error) {
	if err := recipe.CheckName(name); err != nil {
		return nil, err
	}
	return &Barrier{c, op.Join(Dir, name)}, nil
}

// Close closes the barrier. It does nothing if the barrier is already closed.
func (b *Barrier) Close(ctx context.Context) error {
	_, err := b.conn.Do(ctx, &op.Create{Path: b.path, Parents: true})
	return recipe.Unless(err, op.NodeExists)
}

// Lift opens the barrier for all waiting clients. It does nothing if the barrier isn't closed.
func (b *Barrier) Lift(ctx context.Context) error {
	_, err := b.conn.Do(recipe.Finishing(ctx), &op.Delete{Path: b.path, If: op.Always})
	return recipe.Unless(err, op.NoNode)
}

// Closed reports whether the barrier is closed, and the position of the state that was read.
func (b *Barrier) Closed(ctx context.Context, o op.ReadOptions) (bool, op.Zxid, error) {
	res, err := b.conn.Read(ctx, &op.Exists{Path: b.path}, o)
	if err != nil {
		return false, 0, err
	}
	return res.Stat != nil, res.Zxid, nil
}

// Wait waits until the barrier is lifted, even if it is closed again at once. It returns at once if the barrier isn't closed.
func (b *Barrier) Wait(ctx context.Context) error {
	var closed op.Zxid // the closing that the first read has found
	lifted := func(ctx context.Context, o op.ReadOptions) (bool, op.Zxid, error) {
		res, err := b.conn.Read(ctx, &op.Exists{Path: b.path}, o)
		if err != nil {
			return false, 0, err
		}
		if res.Stat != nil && closed == 0 {
			closed = res.Stat.Czxid
		}
		return res.Stat == nil || res.Stat.Czxid != closed, res.Zxid, nil
	}
	_, err := follow.Until(ctx, b.conn, b.Filter(), lifted, func(lifted bool) bool { return lifted })
	return err
}

// Filter matches all changes of the barrier.
func (b *Barrier) Filter() watch.Filter { return watch.Filter{Path: b.path, Scope: watch.Exact} }
