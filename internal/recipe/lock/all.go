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
// do the same can't deadlock. If one is broken while it waits for another, it begins again. The grants are in the order of the
// specs. The error names the lock that failed.
func AcquireAll(ctx context.Context, c recipe.Conn, specs ...Spec) ([]*Grant, error) {
	for {
		grants, broken, err := all(c, specs, func(l *Lock) (*Grant, error) { return l.Acquire(ctx) })
		if !broken || ctx.Err() != nil {
			return grants, err
		}
	}
}

// TryAll acquires several locks if all of them are free.
func TryAll(ctx context.Context, c recipe.Conn, specs ...Spec) ([]*Grant, error) {
	grants, _, err := all(c, specs, func(l *Lock) (*Grant, error) { return l.Try(ctx) })
	return grants, err
}

// all makes one attempt. broken says that it has failed because one of the locks was lost before the last one was granted.
func all(c recipe.Conn, specs []Spec, take func(*Lock) (*Grant, error)) (_ []*Grant, broken bool, _ error) {
	locks, order, err := sorted(c, specs)
	if err != nil {
		return nil, false, err
	}
	grants := make([]*Grant, len(specs))
	undo := func(l *Lock, err error) error {
		for _, i := range slices.Backward(order) {
			if grants[i] != nil {
				err = errors.Join(err, recipe.Unless(grants[i].Undo(c.Context()), op.NotHolder))
			}
		}
		return fmt.Errorf("couldn't acquire %s; the other locks were released: %w", l.dir, err)
	}
	for _, i := range order {
		if grants[i], err = take(locks[i]); err != nil {
			return nil, false, undo(locks[i], err)
		}
	}
	for _, i := range order[:max(0, len(order)-1)] {
		if err := grants[i].check(); err != nil {
			return nil, errors.Is(err, &op.Error{Code: op.NotHolder}), undo(locks[i], err)
		}
	}
	return grants, false, nil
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
