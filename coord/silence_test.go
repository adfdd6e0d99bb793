package coord_test

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/barrier"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/group"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/once"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/test/testenv"
)

// link is a client with all endpoints, whose first connections all go to one member.
type link struct {
	*coord.Client
	lost lostConnections

	mu   sync.Mutex
	free bool // the other members accept connections too
}

// linkTo returns such a client. wrap changes its connections to the member.
func linkTo(t *testing.T, cluster *coordtest.Cluster, member int, wrap func(net.Conn) net.Conn) *link {
	l := &link{lost: lostConnections{Handler: slog.DiscardHandler}}
	l.Client = cluster.Client(t, coord.WithLogger(slog.New(&l.lost)), coord.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		l.mu.Lock()
		free := l.free
		l.mu.Unlock()
		first := strings.HasSuffix(cluster.Endpoints()[member], addr)
		if !first && !free {
			return nil, net.ErrClosed
		}
		c, err := cluster.Dialer()(ctx, network, addr)
		if err == nil && first {
			c = wrap(c)
		}
		return c, err
	}))
	return l
}

func (l *link) open() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.free = true
}

// A watch and a waiter leave a frozen member within three seconds, whenever it freezes, and also if it was the leader.
func TestFrozenMemberIsLeft(t *testing.T) {
	testenv.Long(t)
	for i := range 6 {
		bubble(t, 3, func(t *testing.T, cluster *coordtest.Cluster) {
			frozen := (cluster.Leader() + i%2) % 3
			holder := ok(clientAt(t, cluster, (frozen+1)%3).Session(t.Context()))(t)
			held := ok(lock.New(holder, "x").Lock(t.Context()))(t)
			ok(holder.Create(t.Context(), "/flag", nil))(t)
			l := linkTo(t, cluster, frozen, narrow(0))
			waiter := ok(l.Session(t.Context()))(t)
			got := make(chan error, 2)
			go func() {
				_, err := lock.New(waiter, "x").Lock(t.Context())
				got <- err
			}()
			go func() {
				for _, err := range l.Watch(t.Context(), "/flag") {
					got <- err
					break
				}
			}()
			time.Sleep(6*time.Second + time.Duration(i/2)*time.Second + time.Millisecond)
			l.open()
			cluster.Pause(frozen)
			limit := time.After(3 * time.Second)
			ok(holder.Set(t.Context(), "/flag", nil))(t)
			if err := held.Unlock(t.Context()); err != nil {
				t.Fatal(err)
			}
			for range 2 {
				select {
				case err := <-got:
					if err != nil {
						t.Fatal(err)
					}
				case <-limit:
					t.Fatal("a client is still at the frozen member")
				}
			}
		})
	}
}

// narrowConn has a delay and a bandwidth. Like a socket, it accepts writes long before they arrive.
type narrowConn struct {
	net.Conn
	delay time.Duration // of each read
	sent  chan []byte
	gone  context.Context
	close func()
}

const narrowRate = 50 << 10 // bytes per second

func narrow(delay time.Duration) func(net.Conn) net.Conn {
	return func(inner net.Conn) net.Conn {
		c := &narrowConn{Conn: inner, delay: delay, sent: make(chan []byte, 1<<10)}
		c.gone, c.close = context.WithCancel(context.Background())
		go func() {
			for c.gone.Err() == nil {
				select {
				case p := <-c.sent:
					c.carry(len(p), 0)
					inner.Write(p)
				case <-c.gone.Done():
				}
			}
		}()
		return c
	}
}

func (c *narrowConn) carry(bytes int, delay time.Duration) {
	select {
	case <-time.After(delay + time.Duration(bytes)*time.Second/narrowRate):
	case <-c.gone.Done():
	}
}

func (c *narrowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), 4<<10)])
	c.carry(n, c.delay)
	return n, err
}

func (c *narrowConn) Write(p []byte) (int, error) {
	for part := range slices.Chunk(bytes.Clone(p), 4<<10) {
		c.sent <- part
	}
	return len(p), nil
}

func (c *narrowConn) SetWriteDeadline(time.Time) error { return nil }

func (c *narrowConn) Close() error {
	c.close()
	return c.Conn.Close()
}

// A client stays at a member that is only slow, although the others answer at once.
func TestSlowMemberIsKept(t *testing.T) {
	testenv.Long(t)
	for name, c := range map[string]struct {
		delay            time.Duration
		upload, download int
	}{
		"300 ms of round trip": {delay: 300 * time.Millisecond},
		"upload":               {upload: 4 * narrowRate},
		"download":             {download: 11 * narrowRate},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(t *testing.T, cluster *coordtest.Cluster) {
				ok(cluster.Client(t).Create(t.Context(), "/large", make([]byte, c.download)))(t)
				l := linkTo(t, cluster, 0, narrow(c.delay))
				s := ok(l.Session(t.Context(), coord.TTL(20*time.Second)))(t)
				ok(lock.New(s, "x").Lock(t.Context()))(t)
				l.open()
				time.Sleep(12 * time.Second)
				ok(s.Get(t.Context(), "/large"))(t)
				ok(s.Set(t.Context(), "/large", make([]byte, c.upload)))(t)
				if n := l.lost.n.Load(); n != 0 {
					t.Errorf("%d connections were lost", n)
				}
			})
		})
	}
}

// A client waits for a silent member if it has no other endpoint, or if the others are silent too.
func TestSilentMemberWithoutAlternative(t *testing.T) {
	bubble(t, 3, func(t *testing.T, cluster *coordtest.Cluster) {
		lost := &lostConnections{Handler: slog.DiscardHandler}
		logged := coord.WithLogger(slog.New(lost))
		for _, c := range []*coord.Client{clientAt(t, cluster, 0, logged), cluster.Client(t, logged)} {
			go func() {
				for range c.Watch(t.Context(), "/") {
				}
			}()
		}
		time.Sleep(time.Second)
		for i := range 3 {
			cluster.Pause(i)
		}
		time.Sleep(3500 * time.Millisecond)
		if n := lost.n.Load(); n != 0 {
			t.Errorf("%d connections were lost", n)
		}
	})
}

// Calls that are cancelled during an outage leave nothing behind in a session that survives it.
func TestCancelledInOutage(t *testing.T) {
	testenv.Long(t)
	for _, waitsFirst := range []bool{true, false} {
		bubble(t, 3, func(t *testing.T, cluster *coordtest.Cluster) {
			c, leader := clientAt(t, cluster, cluster.Leader()), cluster.Leader()
			holder, s := ok(c.Session(t.Context(), coord.TTL(time.Hour)))(t), ok(c.Session(t.Context(), coord.TTL(time.Hour)))(t)
			ok(lock.New(holder, "x").Lock(t.Context()))(t)
			ok(lock.NewSemaphore(holder, "slots", 1).Lock(t.Context()))(t)
			ok(election.New(holder, "x").Campaign(t.Context()))(t)
			ctx, cancel := context.WithCancel(t.Context())
			calls := []func(){
				func() { lock.New(s, "x").Lock(ctx) },
				func() { lock.NewSemaphore(s, "slots", 1).Lock(ctx) },
				func() { election.New(s, "x").Campaign(ctx) },
				func() { barrier.NewDouble(s, "x", 2).Enter(ctx) },
				func() { queue.New(s, "x").Receive(ctx) },
			}
			if !waitsFirst {
				cluster.Partition(leader)
				calls = append(calls,
					func() { lock.New(s, "free").Lock(ctx) },
					func() { group.Join(ctx, s, "x", "m") },
					func() { once.New(s, "x", time.Hour).Begin(ctx) },
					func() {
						discovery.Register(ctx, s, discovery.Instance{Service: "x", ID: "i", Address: "10.0.0.1", Port: 1})
					},
				)
			}
			var all sync.WaitGroup
			for _, call := range calls {
				all.Go(call)
			}
			time.Sleep(time.Second)
			cluster.Partition(leader)
			cancel()
			all.Wait()
			time.Sleep(12 * time.Second)
			cluster.Heal()
			time.Sleep(time.Minute)
			synctest.Wait()
			answer := ok(c.Do(t.Context(), &coord.Request{Method: "GET", Path: "/v1/sessions/" + s.ID()}))(t)
			if !bytes.Contains(answer.Body, []byte(`"ephemerals":0`)) {
				t.Errorf("the session is %s", answer.Body)
			}
		})
	}
}
