package coord_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/clustertest"
)

// lossyConn loses the first hello of a client, or the response to it. That is the second write, after the upgrade to a WebSocket.
type lossyConn struct {
	net.Conn
	writes  *atomic.Int32 // on all connections
	arrives bool
	broken  atomic.Bool
}

func (c *lossyConn) Write(b []byte) (int, error) {
	if c.writes.Add(1) == 2 {
		c.broken.Store(true)
		if !c.arrives {
			return len(b), nil
		}
	}
	return c.Conn.Write(b)
}

func (c *lossyConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.broken.Load() {
		return 0, net.ErrClosed
	}
	return n, err
}

// TestIdentityWithLostHello: the previous session is replaced, whether or not an attempt without a response has taken effect.
func TestIdentityWithLostHello(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		old := clustertest.Must(w.Client.Session(ctx, coord.Identity("worker", nil), coord.TTL(time.Hour)))
		for _, arrives := range []bool{false, true} {
			var writes atomic.Int32
			c := clustertest.Must(coord.New(coord.WithEndpoints(w.Cluster.Endpoints()...),
				coord.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
					c, err := w.Cluster.Dialer()(ctx, network, addr)
					return &lossyConn{Conn: c, writes: &writes, arrives: arrives}, err
				})))
			defer c.Close()
			s, err := c.Session(ctx, coord.Identity("worker", old.Secret()), coord.TTL(time.Hour))
			if err != nil {
				w.Fatalf("the first hello arrives: %t: %v", arrives, err)
			}
			<-old.Context().Done()
			old = s
		}
		if _, err := w.Client.Session(ctx, coord.Identity("worker", make([]byte, 16))); !errors.Is(err, coord.ErrDenied) {
			w.Errorf("with another secret: %v", err)
		}
	})
}

// TestKeeperWithIdentity: a Keeper that starts in an outage replaces the session of a crashed run, and later its own.
func TestKeeperWithIdentity(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, crashed := w.Context(), w.Cluster.Client(w)
		secret := clustertest.Must(crashed.Session(ctx, coord.Identity("worker", nil), coord.TTL(time.Hour))).Secret()
		crashed.Close()
		w.Cluster.Pause(0)
		time.AfterFunc(time.Minute, func() { w.Cluster.Resume(0) }) // virtual
		runs := 0
		err := w.Client.Keeper(nil, coord.Identity("worker", secret)).Run(ctx, func(ctx context.Context, s *coord.Session, _ func()) error {
			runs++
			if runs == 1 {
				w.Cluster.PauseSession(s.ID())
				<-ctx.Done()
			}
			return nil
		})
		if err != nil || runs != 2 {
			w.Errorf("%d runs, %v", runs, err)
		}
	})
}
