package hold_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/barrier"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/group"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/once"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// All times in this file are virtual.

// holders has each recipe that holds something, by the directory of its nodes. The context ends with the loss.
var holders = map[string]func(ctx context.Context, s *coord.Session) context.Context{
	"/locks": func(ctx context.Context, s *coord.Session) context.Context {
		return clustertest.Must(lock.New(s, "x").Lock(ctx)).Context()
	},
	"/elections": func(ctx context.Context, s *coord.Session) context.Context {
		return clustertest.Must(election.New(s, "x").Campaign(ctx)).Context()
	},
	"/groups": func(ctx context.Context, s *coord.Session) context.Context {
		return clustertest.Must(group.Join(ctx, s, "x", "a")).Context()
	},
	"/services": func(ctx context.Context, s *coord.Session) context.Context {
		return clustertest.Must(discovery.Register(ctx, s, discovery.Instance{Service: "x", Address: "10.0.0.1", Port: 80})).Context()
	},
	"/once": func(ctx context.Context, s *coord.Session) context.Context {
		return clustertest.Must(once.New(s, "x", time.Hour).Begin(ctx)).Context()
	},
	"/queues": func(ctx context.Context, s *coord.Session) context.Context {
		clustertest.Must(queue.New(s, "x").Push(ctx, nil))
		return clustertest.Must(queue.New(s, "x").Receive(ctx)).Context()
	},
	"/double-barriers": func(ctx context.Context, s *coord.Session) context.Context {
		in := make(chan context.Context)
		go barrier.NewDouble(s, "x", 1).Do(ctx, func(ctx context.Context) error {
			in <- ctx
			<-ctx.Done()
			return nil
		})
		return <-in
	},
}

// useUpWatches starts as many watches as one connection may have.
func useUpWatches(w *clustertest.World, s *coord.Session) {
	at := clustertest.Must(s.Conn().Read(w.Context(), &op.Exists{Path: op.Root}, op.ReadOptions{})).Zxid
	for i := range api.DefaultLimits().ConnWatches {
		clustertest.Must(s.Conn().Watch(w.Context(), watch.Filter{Path: fmt.Sprint("/w", i)}, at))
	}
	time.Sleep(time.Second)
}

// TestLossIsNoticed: each holder keeps what it has until an operator deletes it, and then learns that within its timeout, also if the
// member has no room for its watch.
func TestLossIsNoticed(t *testing.T) {
	for _, full := range []bool{false, true} {
		clustertest.Run(t, 1, func(w *clustertest.World) {
			s := w.Session()
			if full {
				useUpWatches(w, s)
			}
			for dir, take := range holders {
				held := take(w.Context(), s)
				time.Sleep(clustertest.TTL)
				if held.Err() != nil {
					w.Errorf("%s, watches used up: %t: the context ended with %v; want it to last", dir, full, context.Cause(held))
				}
				clustertest.Must(w.Client.Conn().Do(w.Context(), &op.Delete{Path: dir + "/x", If: op.Always, Recursive: true}))
				time.Sleep(clustertest.TTL / 2)
				if err := context.Cause(held); !errors.Is(err, queue.ErrNotHeld) && !errors.Is(err, discovery.ErrGone) {
					w.Errorf("%s, watches used up: %t: the cause after the deletion is %v; want the loss", dir, full, err)
				}
			}
		})
	}
}

// TestDeletedItemIsNoticed: a consumer learns that its item was deleted without its claim, and leaves nothing of the receipt behind.
func TestDeletedItemIsNoticed(t *testing.T) {
	for name, end := range map[string]func(*queue.Item, context.Context) error{"Ack": (*queue.Item).Ack, "Return": (*queue.Item).Return} {
		clustertest.Run(t, 1, func(w *clustertest.World) {
			ctx := w.Context()
			q := queue.New(w.Session(), "x")
			clustertest.Must(q.Push(ctx, nil))
			x := clustertest.Must(q.Receive(ctx))
			time.Sleep(clustertest.TTL)
			clustertest.Must(w.Client.Conn().Do(ctx, &op.Delete{Path: "/queues/x/items/" + x.ID, If: op.Always}))
			time.Sleep(clustertest.TTL / 2)
			if err := context.Cause(x.Context()); !errors.Is(err, queue.ErrNotHeld) {
				w.Errorf("the cause after the deletion is %v; want ErrNotHeld", err)
			}
			if err := end(x, ctx); !errors.Is(err, queue.ErrNotHeld) {
				w.Errorf("%s = %v; want ErrNotHeld", name, err)
			}
			if info := clustertest.Must(q.Info(ctx)); info.Received != 0 {
				w.Errorf("after %s, Info = %+v; want no received item", name, info)
			}
		})
	}
}

// TestWaiterWithoutWatches: a waiter gets its turn although the member has no room for its watch.
func TestWaiterWithoutWatches(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
		defer cancel()
		s := w.Session()
		useUpWatches(w, s)
		first := clustertest.Must(lock.New(w.Session(), "x").Lock(ctx))
		time.AfterFunc(5*time.Second, func() { first.Unlock(ctx) })
		if _, err := lock.New(s, "x").Lock(ctx); err != nil {
			w.Errorf("Lock = %v; want the lock after its release", err)
		}
		time.AfterFunc(5*time.Second, func() { queue.New(w.Client, "x").Push(ctx, nil) })
		if _, err := queue.New(s, "x").Receive(ctx); err != nil {
			w.Errorf("Receive = %v; want the item that was pushed", err)
		}
	})
}
