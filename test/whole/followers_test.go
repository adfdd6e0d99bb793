package whole

import (
	"context"
	"fmt"
	"iter"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/config"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/group"
	"github.com/coord-kv/coord/op"
)

// useFollowers: the watches of a service, a group and a configuration show whole transactions, never go back, and follow the
// writes. Transaction n sets the node a to n, and lets the node b exist with n if n is even.
func (w *world) useFollowers() {
	reader := w.client(w.Machines)
	newest := []*atomic.Int64{
		followPairs(w, "a service", func(ctx context.Context) iter.Seq2[[]discovery.Instance, error] {
			return discovery.Watch(ctx, reader, "paired")
		}, func(list []discovery.Instance) (data []string) {
			for _, x := range list {
				data = append(data, pairData(x.Reason))
			}
			return data
		}),
		followPairs(w, "a group", func(ctx context.Context) iter.Seq2[[]group.Member, error] {
			return group.Watch(ctx, reader, "paired")
		}, func(list []group.Member) (data []string) {
			for _, m := range list {
				data = append(data, string(m.Data))
			}
			return data
		}),
		followPairs(w, "a configuration", func(ctx context.Context) iter.Seq2[config.Config, error] {
			return config.Watch(ctx, reader, "paired")
		}, func(c config.Config) (data []string) {
			for _, value := range c.Values {
				data = append(data, value)
			}
			return data
		}),
	}
	n := int64(0)
	w.repeat("changes a service, a group and a configuration, whose watches then show it", func(ctx context.Context, c *coord.Client) bool {
		for range 2 { // the second write often overtakes the reads for the first one
			n++
			if !w.Worked(writePairs(ctx, c, n)) {
				return false
			}
		}
		return soon(ctx, func() bool { return min(newest[0].Load(), newest[1].Load(), newest[2].Load()) >= n })
	})
}

const pairFormat = `{"address":"10.9.0.1","port":80,"status":"passing","reason":"%v"}`

func pairData(n any) string { return fmt.Sprintf(pairFormat, n) }

// writePairs makes transaction n. Its condition keeps a write that was given up from overwriting a later one.
func writePairs(ctx context.Context, c *coord.Client, n int64) error {
	guard, err := c.Conn().Do(ctx, &op.Create{Path: "/paired", Replace: true})
	if err != nil {
		return err
	}
	ops := []op.Op{&op.Check{Path: "/paired", If: op.Cond{Version: guard.Stat.Version}}}
	for _, dir := range []string{"/services/paired", "/groups/paired", "/config/paired"} {
		for _, name := range []string{"/a", "/b"} {
			ops = append(ops, &op.Create{Path: dir + name, Data: []byte(pairData(n)), Parents: true, Replace: true})
		}
		if n%2 == 1 {
			ops = append(ops, &op.Delete{Path: dir + "/b", If: op.Always})
		}
	}
	_, err = c.Conn().Do(ctx, &op.Txn{Then: ops})
	return err
}

// followPairs checks the results of a watch, and returns the number of the newest transaction that it has shown.
func followPairs[T any](w *world, what string, watch func(context.Context) iter.Seq2[T, error], dataOf func(T) []string) *atomic.Int64 {
	var newest atomic.Int64
	w.background(func(ctx context.Context) {
		for sleep(ctx, 100*time.Millisecond) {
			for value, err := range watch(ctx) {
				if !w.Worked(err) {
					break
				}
				data, n := dataOf(value), int64(0)
				if len(data) == 0 && newest.Load() == 0 {
					continue
				}
				if len(data) > 0 {
					fmt.Sscanf(data[0], pairFormat, &n)
				}
				if n < max(1, newest.Load()) || int64(len(data)) != 2-n%2 || data[0] != data[len(data)-1] {
					w.Violate("the watch of %s shows %q after transaction %d; want one whole transaction, and no older one", what, data, newest.Load())
				}
				newest.Store(n)
			}
		}
	})
	return &newest
}
