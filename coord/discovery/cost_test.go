package discovery_test

import (
	"context"
	"fmt"
	"iter"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/config"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/group"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/op"
)

// metered returns a client, and the number of bytes that it has received.
func metered(w *clustertest.World) (*coord.Client, *atomic.Int64) {
	var received atomic.Int64
	return w.Cluster.Client(w, coord.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := w.Cluster.Dialer()(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return meteredConn{c, &received}, nil
	})), &received
}

type meteredConn struct {
	net.Conn
	received *atomic.Int64
}

func (c meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, err
}

const instanceData = `{"address":"10.0.0.1","port":80,"tags":["v1"],"meta":{"zone":"a"},"status":"passing"}`

// fill creates the children from..to-1 of dir, 500 in each transaction.
func fill(w *clustertest.World, dir string, from, to int, data string) {
	txn := &op.Txn{}
	for i := from; i < to; i++ {
		txn.Then = append(txn.Then, &op.Create{Path: fmt.Sprintf("%s/i%04d", dir, i), Data: []byte(data), Parents: true})
		if len(txn.Then) == 500 || i == to-1 {
			clustertest.Must(w.Client.Conn().Do(w.Context(), txn))
			txn = &op.Txn{}
		}
	}
}

// bytesOfChange returns how many bytes a watcher of n nodes receives for one more. watch yields their number.
func bytesOfChange[T any](w *clustertest.World, dir string, n int, watch func(*coord.Client) iter.Seq2[T, error], size func(T) int) int64 {
	fill(w, dir, 0, n, instanceData)
	c, received := metered(w)
	next, stop := iter.Pull2(watch(c))
	defer stop()
	shows := func(want int) int64 {
		if v, err, _ := next(); err != nil || size(v) != want {
			w.Fatalf("the watch of %s yields %d nodes, %v; want %d", dir, size(v), err, want)
		}
		synctest.Wait()
		return received.Load()
	}
	before := shows(n)
	fill(w, dir, n, n+1, instanceData)
	return shows(n+1) - before
}

// TestBytesOfChange: a change costs a watcher the same among many nodes as among few. -v prints the bytes.
func TestBytesOfChange(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		compare := func(what string, many int, cost func(name string, n int) int64) {
			small, large := cost("small", 50), cost("large", many)
			w.Logf("%s: %d bytes with 50, %d with %d: %.2f", what, small, large, many, float64(large)/float64(small))
			if float64(large) > 1.2*float64(small) {
				w.Errorf("one change of %s costs %d bytes with %d nodes; want at most 1.2 times the %d with 50", what, large, many, small)
			}
		}
		compare("a service", 5000, func(name string, n int) int64 {
			watch := func(c *coord.Client) iter.Seq2[[]discovery.Instance, error] {
				return discovery.Watch(w.Context(), c, name)
			}
			return bytesOfChange(w, "/services/"+name, n, watch, func(list []discovery.Instance) int { return len(list) })
		})
		compare("a group", 500, func(name string, n int) int64 {
			watch := func(c *coord.Client) iter.Seq2[[]group.Member, error] { return group.Watch(w.Context(), c, name) }
			return bytesOfChange(w, "/groups/"+name, n, watch, func(list []group.Member) int { return len(list) })
		})
		compare("a configuration", 500, func(name string, n int) int64 {
			watch := func(c *coord.Client) iter.Seq2[config.Config, error] { return config.Watch(w.Context(), c, name) }
			return bytesOfChange(w, "/config/"+name, n, watch, func(c config.Config) int { return len(c.Values) })
		})
	})
}

// BenchmarkChange measures the work for one change of a service, from its write to the result of Watch.
func BenchmarkChange(b *testing.B) {
	for _, n := range []int{50, 5000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			c := coordtest.Start(b, 1, coordtest.InMemory()).Client(b)
			put := func(i int) {
				o := &op.Create{Path: fmt.Sprint("/services/web/", i%n), Data: []byte(instanceData), Parents: true, Replace: true}
				clustertest.Must(c.Conn().Do(b.Context(), o))
			}
			for i := range n {
				put(i)
			}
			next, stop := iter.Pull2(discovery.Watch(b.Context(), c, "web"))
			defer stop()
			next()
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				put(i)
				if list, err, _ := next(); len(list) != n {
					b.Fatalf("Watch yields %d instances, %v; want %d", len(list), err, n)
				}
			}
		})
	}
}

// TestBindTransfersNoValues: a bound configuration stays confirmed without its values, when it is idle and when another
// key changes more often than it is checked.
func TestBindTransfersNoValues(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		const size = 50_000
		fill(w, "/config/shop", 0, 1, strings.Repeat("x", size))
		c, received := metered(w)
		v := clustertest.Must(config.Bind[map[string]string](w.Context(), c, "shop"))
		defer v.Close()
		before := received.Load()
		for i := range 20 {
			if i >= 10 {
				clustertest.Must(config.Set(w.Context(), w.Client, "shop", map[string]string{"n": fmt.Sprint(i)}))
			}
			// Virtual time. A check at the very instant of a change would be ahead of its event, and rightly read everything.
			time.Sleep(7*time.Second + time.Millisecond)
			if age := time.Since(v.AsOf()); age > 10*time.Second {
				w.Errorf("AsOf is %s old in round %d; want at most the 10 s of CheckEvery", age, i)
			}
		}
		if got := received.Load() - before; got > size/4 || v.Get()["n"] != "19" {
			w.Errorf("Bind has received %d bytes, and n is %q; want far less than the %d of the unchanged value, and 19", got, v.Get()["n"], size)
		}
	})
}

// TestWatchResultsAreOwned: a caller that changes a result doesn't change the next one.
func TestWatchResultsAreOwned(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		fill(w, "/services/web", 0, 1, instanceData)
		for list, err := range discovery.Watch(w.Context(), w.Client, "web") {
			if err != nil || list[0].Tags[0] != "v1" || list[0].Meta["zone"] != "a" {
				w.Fatalf("Watch yields %#v, %v; want the registered tags and meta", list, err)
			}
			if len(list) == 2 {
				return
			}
			list[0].Tags[0], list[0].Meta["zone"] = "changed", "changed"
			fill(w, "/services/web", 1, 2, instanceData)
		}
	})
}
