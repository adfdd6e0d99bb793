package coord_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/barrier"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/once"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/op"
)

// TestWaiterLosesRights: a waiter whose rights are taken away leaves its line, although its session goes on. All times are virtual.
func TestWaiterLosesRights(t *testing.T) {
	type waiting = func(context.Context, *coord.Session) error
	for name, x := range map[string]struct {
		dir, line string
		held      bool
		wait      waiting
	}{
		"lock": {"/locks/x", "/locks/x", true, func(ctx context.Context, s *coord.Session) error { return errOf(lock.New(s, "x").Lock(ctx)) }},
		"semaphore": {"/locks/x", "/locks/x", true, func(ctx context.Context, s *coord.Session) error {
			return errOf(lock.NewSemaphore(s, "x", 1).Lock(ctx))
		}},
		"election": {"/elections/x", "/elections/x", true, func(ctx context.Context, s *coord.Session) error {
			return errOf(election.New(s, "x").Campaign(ctx))
		}},
		"queue": {"/queues/x", "/waiting/queues/x", false, func(ctx context.Context, s *coord.Session) error {
			return errOf(queue.New(s, "x").Receive(ctx))
		}},
		"barrier": {"/double-barriers/x", "/double-barriers/x/members", false, func(ctx context.Context, s *coord.Session) error {
			return barrier.NewDouble(s, "x", 2).Enter(ctx)
		}},
	} {
		for _, left := range []op.Perm{0, op.Read} {
			t.Run(name, func(t *testing.T) {
				clustertest.Run(t, 1, func(w *clustertest.World) {
					ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
					defer cancel()
					clustertest.Must(w.Client.Conn().Do(ctx, &op.Create{Path: x.dir, Parents: true}))
					holder := w.Session()
					if x.held {
						clustertest.Must(0, x.wait(ctx, holder))
					}
					ended, s := make(chan error), w.Session()
					go func() { ended <- x.wait(ctx, s) }()
					time.Sleep(time.Second)
					setRights := func(p op.Perm) {
						acl := []op.ACL{{Perms: p | op.Admin, Scheme: "world", ID: "anyone"}}
						clustertest.Must(w.Client.Conn().Do(w.Context(), &op.SetACL{Path: x.dir, ACL: acl, Version: op.AnyVersion}))
					}
					setRights(left)
					clustertest.Must(0, holder.Close(ctx))
					err := <-ended
					setRights(op.AllPerm)
					for n, listed := range w.Client.Children(w.Context(), x.line) {
						if !errors.Is(listed, coord.ErrNoNode) {
							t.Errorf("with the rights %v, the wait has ended with %v, and left %+v, %v; want no place", left, err, n, listed)
						}
					}
				})
			})
		}
	}
}

// TestWorkerLosesRights: a run and an item don't stay with a session that may no longer record their result.
func TestWorkerLosesRights(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		setRights := func(p op.Perm, dirs ...string) error {
			for _, dir := range dirs {
				acl := []op.ACL{{Perms: p | op.Admin, Scheme: "world", ID: "anyone"}}
				clustertest.Must(w.Client.Conn().Do(ctx, &op.SetACL{Path: dir, ACL: acl, Version: op.AnyVersion}))
			}
			return nil
		}
		err := once.New(w.Session(), "x", time.Hour).Do(ctx, func(context.Context) error { return setRights(op.Read, "/once/x") })
		setRights(op.AllPerm, "/once/x")
		if _, next := once.New(w.Session(), "x", time.Hour).Begin(ctx); !errors.Is(err, coord.ErrDenied) || next != nil {
			t.Errorf("Do returns %v, and the next Begin %v; want denied, and a run", err, next)
		}

		clustertest.Must(queue.New(w.Client, "x").Push(ctx, nil))
		dirs := []string{"/queues/x/items", "/queues/x/claims", "/queues/x/attempts"}
		for _, result := range []error{nil, errors.New("no disk")} {
			err := queue.New(w.Session(), "x").Do(ctx, func(context.Context, *queue.Item) error {
				return errors.Join(result, setRights(op.Read, dirs...))
			})
			setRights(op.AllPerm, dirs...)
			if info := clustertest.Must(queue.New(w.Client, "x").Info(ctx)); err == nil || info.Len != 1 || info.Received != 0 {
				t.Fatalf("after a job with the result %v, Do returns %v, and the queue is %+v; want an error, and an available item", result, err, info)
			}
		}
	})
}
