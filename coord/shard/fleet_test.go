package shard_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/shard"
)

const (
	setName     = "orders"
	stopTimeout = 20 * time.Second
	stopTime    = 500 * time.Millisecond // that healthy work takes
)

// fleet runs the workers of one set, and checks each start of a shard.
type fleet struct {
	*clustertest.World
	count   int
	table   *shard.Table
	workers map[string]*process
	unhang  chan struct{}

	mu     sync.Mutex
	latest []*run // by shard
	starts int
}

// process is one call of Keep.
type process struct {
	id     string
	stop   context.CancelFunc
	result chan error

	// Guarded by the fleet's mu.
	session *coord.Session
	hangs   bool // its work ignores the end of its context
	gaps    []error
}

// run is one call of a shard's function.
type run struct {
	*process
	term     *shard.Term
	fail     chan error
	asked    time.Time // when its context has ended
	returned bool

	hangsAlone bool
}

func newFleet(w *clustertest.World, count int) *fleet {
	f := &fleet{
		World: w, count: count, workers: map[string]*process{}, unhang: make(chan struct{}), latest: make([]*run, count),
		table: clustertest.Must(shard.Follow(w.Context(), w.Client, setName)),
	}
	w.Cleanup(func() {
		close(f.unhang)
		for _, p := range f.workers {
			<-p.result
		}
		f.table.Close()
		time.Sleep(stopTime)
	})
	return f
}

// start starts a worker with a client of its own.
func (f *fleet) start(id string, opts ...coord.SessionOption) *process {
	ctx, stop := context.WithCancel(f.Context())
	p := &process{id: id, stop: stop, result: make(chan error, 1)}
	f.workers[id] = p

	keeper := f.Cluster.Client(f.T).Keeper(func(gap error) {
		f.mu.Lock()
		defer f.mu.Unlock()
		p.gaps = append(p.gaps, gap)
	}, append(opts, coord.TTL(clustertest.TTL))...)
	serve := func(ctx context.Context, term *shard.Term) error { return f.serve(ctx, p, term) }
	go func() {
		p.result <- shard.Keep(ctx, keeper, setName, f.count, serve, shard.Worker(id), shard.Value(id+":80"), shard.StopTimeout(stopTimeout))
	}()
	return p
}

func (f *fleet) serve(ctx context.Context, p *process, term *shard.Term) error {
	r := &run{process: p, term: term, fail: make(chan error, 1)}
	f.begin(r)
	defer f.locked(func() { r.returned = true })

	select {
	case err := <-r.fail:
		return err
	case <-ctx.Done():
	}

	var hangs bool
	f.locked(func() { r.asked, hangs = time.Now(), p.hangs || r.hangsAlone })
	if hangs {
		<-f.unhang
	}
	time.Sleep(stopTime)
	return ctx.Err()
}

// begin checks that the previous owner has stopped, has had its time to stop, or was cut off.
func (f *fleet) begin(r *run) {
	f.mu.Lock()
	defer f.mu.Unlock()

	n := r.term.Shard()
	if old := f.latest[n]; old != nil {
		if r.term.Token().Zxid <= old.term.Token().Zxid {
			f.Errorf("shard %d: %s has the token %d after %d", n, r.id, r.term.Token().Zxid, old.term.Token().Zxid)
		}
		cause := context.Cause(old.term.Context())
		lost := cause != nil && cause != context.Canceled
		overdue := !old.asked.IsZero() && time.Since(old.asked) >= stopTimeout
		if !old.returned && !lost && !overdue {
			f.Errorf("shard %d: %s begins while %s still works", n, r.id, old.id)
		}
	}
	f.latest[n], r.session = r, r.term.Session()
	f.starts++
}

func (f *fleet) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

// drain ends a worker's context, and waits for its Keep.
func (f *fleet) drain(id string) {
	f.Helper()
	p := f.workers[id]
	delete(f.workers, id)
	p.stop()
	if err := <-p.result; !errors.Is(err, context.Canceled) {
		f.Errorf("Keep of %s = %v, want context.Canceled", id, err)
	}
}

// kill lets a worker vanish without a word to the cluster.
func (f *fleet) kill(id string) {
	f.Cluster.PauseSession(f.sessionOf(id).ID())
	f.drain(id)
}

func (f *fleet) sessionOf(id string) (session *coord.Session) {
	f.locked(func() { session = f.workers[id].session })
	return session
}

func (f *fleet) runOf(n int) (r *run) {
	f.locked(func() { r = f.latest[n] })
	return r
}

func (f *fleet) ids() []string { return slices.Sorted(maps.Keys(f.workers)) }

// rest lets virtual time pass, and checks the promises for a set at rest. It returns the workers'
// shares, and the number of starts since the last call.
func (f *fleet) rest(d time.Duration, after string) (shares map[string]int, starts int) {
	f.Helper()
	time.Sleep(d)
	f.mu.Lock()
	defer f.mu.Unlock()

	shares = map[string]int{}
	for n, r := range f.latest {
		if r == nil || r.returned || !r.asked.IsZero() || f.workers[r.id] != r.process {
			f.Fatalf("after %s: no worker serves shard %d", after, n)
		}
		shares[r.id]++
		if got, want := f.table.Owner(n), (shard.Owner{Worker: r.id, Value: r.id + ":80", Token: r.term.Token().Zxid}); got != want {
			f.Fatalf("after %s: Owner(%d) = %v, want %v", after, n, got, want)
		}
	}
	for id := range f.workers {
		if more := shares[id] - f.count/len(f.workers); more < 0 || more > 1 {
			f.Fatalf("after %s: the shares of %v are uneven: %v", after, f.ids(), shares)
		}
	}

	starts, f.starts = f.starts, 0
	return shares, starts
}

// wantStarts is rest for a known number of starts.
func (f *fleet) wantStarts(d time.Duration, after string, want int) map[string]int {
	f.Helper()
	shares, starts := f.rest(d, after)
	if starts != want {
		f.Fatalf("after %s: %d starts of shards, want %d; shares: %v", after, starts, want, shares)
	}
	return shares
}

// startAll starts n workers at once, and waits until they are at rest.
func (f *fleet) startAll(n int) map[string]int {
	f.Helper()
	for i := range n {
		f.start(fmt.Sprint("w", i))
	}
	return f.wantStarts(5*time.Second, "a cold start", f.count)
}

func inFleet(t *testing.T, members, count int, test func(*fleet)) {
	t.Helper()
	clustertest.Run(t, members, func(w *clustertest.World) { test(newFleet(w, count)) })
}
