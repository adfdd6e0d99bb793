// Package clustertest runs tests of recipes against a cluster on virtual time.
package clustertest

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/test/testenv"
)

// World is a cluster on virtual time. All goroutines that a test starts must have ended at its end.
type World struct {
	*testing.T
	Cluster *coordtest.Cluster
	Client  *coord.Client
}

// Run runs a test in a bubble of testing/synctest, with a new cluster.
func Run(t *testing.T, members int, test func(w *World)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := Start(t, members)
		test(&World{t, c, c.Client(t)})
	})
}

// Replaceable returns a client, and a function that replaces its cluster by another, empty one at the same addresses.
func Replaceable(t *testing.T) (c *coord.Client, replace func()) {
	t.Helper()
	old, fresh := coordtest.Start(t, 1, coordtest.InMemory()), coordtest.Start(t, 1, coordtest.InMemory())
	if old.Endpoints()[0] != fresh.Endpoints()[0] {
		t.Fatal("the clusters have different addresses, so the test would be useless")
	}
	var replaced atomic.Bool
	c = old.Client(t, coord.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		if replaced.Load() {
			return fresh.Dialer()(ctx, network, addr)
		}
		return old.Dialer()(ctx, network, addr)
	}))
	return c, func() {
		replaced.Store(true)
		old.Kill(0)
	}
}

// TTL is the session timeout in these tests.
const TTL = 10 * time.Second

// Session opens a session.
func (w *World) Session() *coord.Session {
	w.Helper()
	s, err := w.Client.Session(w.Context(), coord.TTL(TTL))
	if err != nil {
		w.Fatal(err)
	}
	return s
}

// Must returns v, and panics if err isn't nil.
func Must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Seeds returns the number of random runs in a test: n, or 1 in a sample.
func Seeds(t testing.TB, n uint64) uint64 {
	if testenv.Sample(t) {
		return 1
	}
	return n
}
