package replica

import (
	"context"
	"time"

	"github.com/coord-kv/coord/op"
)

// ask calls f with the core and waits for its result.
func ask[T any](ctx context.Context, r *Replica, f func(*Core) T) (result T, err error) {
	if r.blocked.get().paused {
		return result, errBlocked
	}
	ch := make(chan T, 1)
	r.enqueue(func(c *Core) { ch <- f(c) })
	select {
	case result = <-ch:
		return result, nil
	case <-ctx.Done():
		return result, r.notInTime()
	case <-r.done:
		return result, errStopped
	}
}

// Plan returns the members, and what a change of them waits for.
func (r *Replica) Plan(ctx context.Context) (op.Plan, error) { return ask(ctx, r, (*Core).Plan) }

// ChangingMembers is Core.ChangingMembers. The result covers every change that the core has decided on before the call.
func (r *Replica) ChangingMembers(ctx context.Context) (bool, error) {
	return ask(ctx, r, (*Core).ChangingMembers)
}

// TransferTo makes the named member the leader, and waits until it leads or ctx ends. It works on any member.
func (r *Replica) TransferTo(ctx context.Context, name string) error {
	type answer struct {
		done bool
		err  error
	}
	poll := time.NewTicker(r.opt.Config.Tick)
	defer poll.Stop()
	for {
		a, err := ask(ctx, r, func(c *Core) (a answer) {
			a.done, a.err = c.TransferTo(name)
			return a
		})
		if err != nil {
			return err
		}
		if a.done || a.err != nil {
			return a.err
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return op.Errorf(op.Timeout, "%s hasn't become the leader in time", name)
		}
	}
}
