package lock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// AcquireAll acquires several locks, or none. It acquires them in the order of their directories, so that clients that
// do the same can't deadlock. The grants are in the order of the specs. The error names the lock that failed.
func AcquireAll(ctx context.Context, c recipe.Conn, specs ...Spec) ([]*Grant, error) {
	return all(c, specs, func(l *Lock) (*Grant, error) { return l.Acquire(ctx) })
}

// TryAll acquires several locks if all of them are free.
func TryAll(ctx context.Context, c recipe.Conn, specs ...Spec) ([]*Grant, error) {
	return all(c, specs, func(l *Lock) (*Grant, error) { return l.Try(ctx) })
}

func all(c recipe.Conn, specs []Spec, take func(*Lock) (*Grant, error)) ([]*Grant, error) {
	locks, order, err := sorted(c, specs)
	if err != nil {
		return nil, err
	}
	grants := make([]*Grant, len(specs))
	for n, i := range order {
		if grants[i], err = take(locks[i]); err == nil {
			continue
		}
		for _, j := range slices.Backward(order[:n]) {
			err = errors.Join(err, grants[j].Release(c.Context()))
		}
		return nil, fmt.Errorf("couldn't acquire %s; the other locks were released: %w", locks[i].dir, err)
	}
	return grants, nil
}

// sorted returns the locks and the order in which to acquire them.
func sorted(c recipe.Conn, specs []Spec) (locks []*Lock, order []int, err error) {
	for i, s := range specs {
		l, err := NewLock(c, s)
		if err != nil {
			return nil, nil, err
		}
		locks, order = append(locks, l), append(order, i)
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(locks[a].dir, locks[b].dir) })
	for n := 1; n < len(order); n++ {
		if dir := locks[order[n]].dir; dir == locks[order[n-1]].dir {
			return nil, nil, op.Errorf(op.BadRequest, "%s is listed twice, but a lock can be acquired only once", dir)
		}
	}
	return locks, order, nil
}
