package coord_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
)

// clientAt returns a client with the endpoint of one member.
func clientAt(t *testing.T, cluster *coordtest.Cluster, member int, opts ...coord.Option) *coord.Client {
	c := ok(coord.Dial(t.Context(), append(opts, coord.WithEndpoints(cluster.Endpoints()[member]), coord.WithDialer(cluster.Dialer()))...))(t)
	t.Cleanup(func() { c.Close() })
	return c
}

// A watch continues at another member if its own is cut off, and a write that waits there isn't left in doubt.
func TestClientLeavesStaleMember(t *testing.T) {
	bubble(t, 3, func(t *testing.T, cluster *coordtest.Cluster) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		c := cluster.Client(t)
		ok(c.Create(ctx, "/flag", nil))(t)
		changes := make(chan string, 3)
		since := c.Zxid()
		go func() {
			for e, err := range c.Watch(ctx, "/flag", coord.Since(since)) {
				if err == nil {
					changes <- string(e.Data)
				}
			}
		}()
		for i, value := range []string{"a", "b", "c"} { // one of the members has the watch
			synctest.Wait()
			cluster.Partition(i)
			time.Sleep(3 * time.Second) // until the member has no leader, so that it doesn't forward the write
			writer := clientAt(t, cluster, (i+1)%3)
			ok(writer.Set(ctx, "/flag", []byte(value)))(t)
			ok(c.Create(ctx, "/"+value, nil))(t)
			select {
			case got := <-changes:
				if got != value {
					t.Fatalf("got %q instead of %q", got, value)
				}
			case <-ctx.Done():
				t.Fatal("the watch is silent")
			}
			cluster.Heal()
			time.Sleep(3 * time.Second)
		}
	})
}

// Without a majority, a client that watches still gets eventual reads.
func TestEventualReadsOfStaleMember(t *testing.T) {
	bubble(t, 3, func(t *testing.T, cluster *coordtest.Cluster) {
		c := clientAt(t, cluster, 0)
		ok(c.Create(t.Context(), "/flag", nil))(t)
		go func() {
			for range c.Watch(t.Context(), "/flag") {
			}
		}()
		cluster.Partition(0)
		for range 20 {
			time.Sleep(time.Second)
			ok(c.Get(t.Context(), "/flag", coord.Eventual()))(t)
		}
	})
}

// lostConnections counts what a client logs as lost connections.
type lostConnections struct {
	slog.Handler
	n atomic.Int32
}

func (*lostConnections) Enabled(context.Context, slog.Level) bool { return true }

func (l *lostConnections) Handle(_ context.Context, r slog.Record) error {
	if r.Message == "connection lost" {
		l.n.Add(1)
	}
	return nil
}

// The loss of the leader's machine disconnects no client of another member.
func TestElectionDisconnectsNobody(t *testing.T) {
	bubble(t, 3, func(t *testing.T, cluster *coordtest.Cluster) {
		leader, lost := cluster.Leader(), &lostConnections{Handler: slog.DiscardHandler}
		c := clientAt(t, cluster, (leader+1)%3, coord.WithLogger(slog.New(lost)))
		ses := ok(c.Session(t.Context()))(t)
		cluster.Pause(leader)
		time.Sleep(20 * time.Second)
		ok(ses.Create(t.Context(), "/a", nil))(t)
		if n := lost.n.Load(); n != 0 {
			t.Errorf("%d connections were lost", n)
		}
	})
}
