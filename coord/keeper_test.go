package coord_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/group"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/test/testenv"
)

// kept is something that a function Keep holds as an ephemeral node in a directory.
type kept struct {
	dir  string
	keep func(context.Context, *coord.Keeper) error
	gone error // of Keep if another client deletes the node; nil if Keep goes on, and ids needn't be unique
}

var keptThings = map[string]kept{
	"instance": {"/services/web", func(ctx context.Context, k *coord.Keeper) error {
		return discovery.Keep(ctx, k, discovery.Instance{Service: "web", Address: "10.0.0.1", Port: 80})
	}, discovery.ErrGone},
	"member": {"/groups/workers", func(ctx context.Context, k *coord.Keeper) error {
		return group.Keep(ctx, k, "workers", "w1")
	}, group.ErrNotMember},
	"candidate": {"/elections/boss", func(ctx context.Context, k *coord.Keeper) error {
		return election.Keep(ctx, k, "boss", func(ctx context.Context, _ *election.Term) error { <-ctx.Done(); return nil })
	}, nil},
}

// keeping is a running call of Keep.
type keeping struct {
	*testing.T
	kept
	c       *coord.Client
	reports chan error
	result  chan error
	stop    func()
}

func (x kept) start(t *testing.T, c *coord.Client) *keeping {
	ctx, stop := context.WithCancel(t.Context())
	k := &keeping{t, x, c, make(chan error, 100), make(chan error, 1), stop}
	go func() {
		k.result <- x.keep(ctx, c.Keeper(func(gap error) { k.reports <- gap }, coord.TTL(clustertest.TTL)))
	}()
	return k
}

// expect lets a minute pass, and checks what was reported.
func (k *keeping) expect(want ...error) {
	k.Helper()
	time.Sleep(time.Minute) // virtual
	if len(k.reports) != len(want) {
		k.Fatalf("%d reports, want %v", len(k.reports), want)
	}
	for _, w := range want {
		if got := <-k.reports; !errors.Is(got, w) {
			k.Fatalf("the report is %v, want %v", got, w)
		}
	}
}

// node returns the only ephemeral node in the directory, or nil.
func (k *keeping) node() (found *coord.Node) {
	k.Helper()
	for n, err := range k.c.Children(k.Context(), k.dir) {
		if err == nil && n.Stat.EphemeralOwner != 0 {
			if found != nil {
				k.Fatalf("there are %s and %s", found.Path, n.Path)
			}
			found = n
		}
	}
	return found
}

func forKeptThings(t *testing.T, test func(*clustertest.World, kept)) {
	for name, x := range keptThings {
		t.Run(name, func(t *testing.T) { clustertest.Run(t, 1, func(w *clustertest.World) { test(w, x) }) })
	}
}

// TestKeep: what is kept comes back after each loss of its session, with one report for the gap and one for its end. It is
// gone when Keep has returned.
func TestKeep(t *testing.T) {
	forKeptThings(t, func(w *clustertest.World, x kept) {
		w.Cluster.Pause(0)
		k := x.start(w.T, w.Client)
		k.expect(context.DeadlineExceeded)
		w.Cluster.Resume(0)
		k.expect(nil)

		w.Cluster.ExpireSession(k.node().Stat.EphemeralOwner.String())
		k.expect(coord.ErrSessionExpired, nil)

		k.outage(func() { w.Cluster.Kill(0) }, func() { w.Cluster.Restart(0) })
		k.stop()
		if err := <-k.result; err != context.Canceled || k.node() != nil {
			w.Errorf("in the end: %v, %v", err, k.node())
		}
	})
}

// outage causes an outage that is longer than the session.
func (k *keeping) outage(begin, end func()) {
	k.Helper()
	before := k.node().Stat.EphemeralOwner
	begin()
	k.expect(coord.ErrSessionExpired)
	end()
	k.expect(nil)
	// A candidate must give up its session. For the others, a new session would be a moment without them.
	if same, want := k.node().Stat.EphemeralOwner == before, k.gone != nil; same != want {
		k.Errorf("the node has the same session as before the outage: %t, want %t", same, want)
	}
}

// TestKeepWithoutMajority: members answer, but can't open a session. A change of the leader is no gap.
func TestKeepWithoutMajority(t *testing.T) {
	testenv.Long(t)
	clustertest.Run(t, 3, func(w *clustertest.World) {
		k := keptThings["instance"].start(w.T, w.Client)
		k.expect(nil)
		k.outage(func() { w.Cluster.Partition(0); w.Cluster.Partition(1) }, w.Cluster.Heal)
		w.Cluster.Kill(w.Cluster.Leader())
		k.expect()
	})
}

// TestKeepAndOthers: Keep waits while its id is taken, and gives up if another client removes it.
func TestKeepAndOthers(t *testing.T) {
	testenv.Long(t)
	forKeptThings(t, func(w *clustertest.World, x kept) {
		crashed := w.Cluster.Client(w)
		first := x.start(w.T, crashed)
		first.expect(nil)
		k := x.start(w.T, w.Client)
		if x.gone == nil {
			k.expect(nil) // a candidate that waits has no gap
			return
		}
		if gap := <-k.reports; !errors.Is(gap, coord.ErrNodeExists) || !strings.HasSuffix(gap.Error(), ".Replace") {
			w.Errorf("the report is %v; want that the id is taken, and the option", gap)
		}
		k.expect()
		crashed.Close()
		if err := <-first.result; !errors.Is(err, coord.ErrClosed) {
			w.Errorf("with a closed client: %v", err)
		}
		first.expect() // that is no gap
		k.expect(nil)
		clustertest.Must(0, w.Client.Delete(w.Context(), k.node().Path))
		if err := <-k.result; !errors.Is(err, x.gone) {
			w.Errorf("after the removal: %v", err)
		}
	})
}

func TestKeepInReplacedCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, replace := clustertest.Replaceable(t)
		k := keptThings["instance"].start(t, client)
		k.expect(nil)
		replace()
		client.Sync(t.Context()) // it may fail, because it is the first to find the new cluster
		time.Sleep(time.Minute)
		if k.node() == nil || len(k.result) > 0 { // virtual
			t.Error("the new cluster doesn't have the instance")
		}
	})
}

// TestShutdown: locks with a delay are free at once, also if the context has ended, and Keep opens no new session.
func TestShutdown(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		c := w.Cluster.Client(w)
		k := keptThings["member"].start(w.T, c)
		k.expect(nil)
		names := []string{"a", "b"}
		for _, name := range names {
			clustertest.Must(lock.New(clustertest.Must(c.Session(w.Context())), name, lock.Delay(time.Minute)).Lock(w.Context()))
		}
		ended, cancel := context.WithCancel(w.Context())
		cancel()
		clustertest.Must(0, c.Shutdown(ended))
		for _, name := range names {
			clustertest.Must(lock.New(w.Session(), name).TryLock(w.Context()))
		}
		k.c = w.Client
		if k.node() != nil {
			w.Error("the member is still there")
		}
		if err := <-k.result; !errors.Is(err, coord.ErrClosed) {
			w.Errorf("Keep has returned %v", err)
		}
		k.expect()
	})
}

// Keep doesn't wait for a slow cluster, so the end of the Client must.
func TestClientEndsTheSessionOfAKeeper(t *testing.T) {
	for name, end := range map[string]func(*coord.Client) error{
		"Close":    (*coord.Client).Close,
		"Shutdown": func(c *coord.Client) error { return c.Shutdown(context.Background()) },
	} {
		clustertest.Run(t, 1, func(w *clustertest.World) {
			c := w.Cluster.Client(w)
			k := keptThings["candidate"].start(w.T, c)
			k.expect(nil)

			w.Cluster.Pause(0)
			k.stop()
			<-k.result
			defer time.AfterFunc(100*time.Millisecond, func() { w.Cluster.Resume(0) }).Stop()
			clustertest.Must(0, end(c))

			w.Cluster.Resume(0)
			list, _, err := coord.Ask(w.Context(), w.Client, spec.ListSessions, &spec.SessionPage{})
			if err != nil || len(list.Sessions) > 0 {
				w.Errorf("after %s, the sessions are %+v, %v; want none", name, list, err)
			}
		})
	}
}
