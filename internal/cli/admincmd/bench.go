package admincmd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

// bench is a measurement of a cluster with the Go client. It is a closed loop: each goroutine sends the next request as
// soon as the last one was answered.
type bench struct {
	*command.Globals
	connections, inFlight, keys, size int
	duration                          time.Duration

	control *coord.Client // for everything but the load
	name    string
	dir     string
	filled  int // number of keys that fill has created
	value   []byte
	done    atomic.Int64
}

func newBench(g *command.Globals) *cobra.Command {
	c := command.Parent(&cobra.Command{
		Use:   "bench",
		Short: "Measure a cluster: writes, reads, watches and locks",
		Long: `Measure a cluster with the Go client: throughput, latencies, the limits of disk and network, and the
bottleneck. The figures of the disk come from the metrics of one member, so name the leader first in --endpoints.

The nodes are below /coord-bench, and are deleted at the end. The
results include the cluster, the network and this program, which share the CPUs if they run on one machine.
Compare only results of the same setup. The comparison with other services is a separate program;
see ` + manual.Ref("docs/reference/performance.md") + `.`,
		Example: "  coord bench write\n  coord bench read --consistency eventual",
	})
	c.AddCommand(
		newBenchOf(g, "write", "Set nodes, each to a value of --size bytes", "--connections 1 --in-flight 1", (*bench).write),
		newBenchOf(g, "read", "Read nodes, as fresh as --consistency says", "--consistency eventual --connections 64", (*bench).read),
		newBenchOf(g, "watch", "Change a node, and wait until the last of all watchers knows", "--connections 20 --in-flight 500",
			(*bench).watch),
		newBenchOf(g, "lock", "Acquire and release uncontended locks", "--connections 16 --in-flight 1", (*bench).lock),
		newBenchOf(g, "handover", "Acquire and release one contended lock", "--connections 32 --in-flight 1",
			(*bench).handOver),
	)
	return c
}

type benchRun = func(*bench, context.Context) (*tally, error)

func newBenchOf(g *command.Globals, name, short, example string, run benchRun) *cobra.Command {
	b := &bench{Globals: g, name: name}
	c := &cobra.Command{Use: name, Short: short, Args: cobra.NoArgs, Example: "  coord bench " + name + " " + example}
	f := c.Flags()
	f.IntVar(&b.connections, "connections", 8, "number of connections, 1 to 10000")
	f.IntVar(&b.inFlight, "in-flight", 16, "number of concurrent requests or watchers on each connection, 1 to 10000")
	f.IntVar(&b.keys, "keys", 1000, "number of nodes")
	command.SizeVar(f, &b.size, "size", 100, "size of a value, in bytes or with a unit such as KiB")
	f.DurationVar(&b.duration, "duration", 5*time.Second, "duration of the measurement")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if err := b.Prepare(c); err != nil {
			return err
		}
		if b.connections < 1 || b.connections > 10_000 || b.inFlight < 1 || b.inFlight > 10_000 || b.keys < 1 || b.size < 0 || b.duration <= 0 {
			return command.UsageError(c, fmt.Errorf("--connections and --in-flight are 1 to 10000, --keys and --duration more than 0"))
		}
		return b.measure(c, run)
	}
	return g.WithFlags(c)
}

// measure runs a benchmark and prints the result.
func (b *bench) measure(c *cobra.Command, run benchRun) error {
	ctx := c.Context()
	b.dir, b.value = "/coord-bench/"+rand.Text(), make([]byte, b.size)
	cl, err := b.Dial(ctx)
	if err != nil {
		return b.failed(err)
	}
	defer cl.Close()
	if _, err := cl.Create(ctx, b.dir, nil, coord.Parents()); err != nil {
		return b.failed(err)
	}
	b.control = cl
	defer b.cleanUp()
	t, err := run(b, ctx)
	if err != nil {
		return b.failed(err)
	}
	return b.show(c, b.name, t)
}

func (b *bench) failed(err error) error {
	e := &command.Error{Code: command.ExitUnavailable, Err: fmt.Errorf("couldn't measure: %w", err), Why: coord.Hint(err), Next: "coord status"}
	if errors.Is(err, &op.Error{Code: op.Denied}) {
		e.Next = "a benchmark needs write on /coord-bench, and slows everybody who shares the cluster; measure a test cluster, such as coord dev"
	}
	b.AdviseError(e)
	return e
}

// progress prints the progress of the measurement every second.
func (b *bench) progress() (stop func()) {
	end := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for last := int64(0); ; {
			select {
			case <-end:
				return
			case <-tick.C:
				now := b.done.Load()
				b.Note("%s: %d in the last second", b.name, now-last)
				last = now
			}
		}
	})
	return func() { close(end); wg.Wait() }
}

func (b *bench) key(i int) string { return fmt.Sprintf("%s/k%d", b.dir, i%b.keys) }

// tally is the result of a measurement.
type tally struct {
	took   time.Duration
	waits  []time.Duration
	failed int
	first  error // of those that failed
	limits benchLimits
}

func (t *tally) quantile(q float64) time.Duration {
	if len(t.waits) == 0 {
		return 0
	}
	return t.waits[min(len(t.waits)-1, int(q*float64(len(t.waits))))]
}

// askOne sends request i of worker w.
type askOne func(ctx context.Context, w, i int) error

// loop runs all workers for the duration. start returns the requests for the workers of one connection.
func (b *bench) loop(ctx context.Context, start func(ctx context.Context, cl *coord.Client) (askOne, error)) (*tally, error) {
	asks := make([]askOne, b.connections)
	for i := range asks {
		cl, err := b.Dial(ctx)
		if err != nil {
			return nil, err
		}
		defer cl.Close()
		if asks[i], err = start(ctx, cl); err != nil {
			return nil, err
		}
	}
	var all tally
	defer b.observe(ctx)(&all)
	defer b.progress()()
	begin := time.Now()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for c, ask := range asks {
		for k := range b.inFlight {
			wg.Go(func() {
				t := b.worker(ctx, ask, c*b.inFlight+k, begin.Add(b.duration))
				mu.Lock()
				defer mu.Unlock()
				all.waits, all.failed = append(all.waits, t.waits...), all.failed+t.failed
				if all.first == nil {
					all.first = t.first
				}
			})
		}
	}
	wg.Wait()
	all.took = time.Since(begin)
	slices.Sort(all.waits)
	return &all, nil
}

// worker sends requests until the time is over, and waits for the last response.
func (b *bench) worker(ctx context.Context, ask askOne, self int, until time.Time) (t tally) {
	for i, start := self, time.Now(); i == self || start.Before(until); i, start = i+b.connections*b.inFlight, time.Now() {
		err := ask(ctx, self, i)
		if err == nil {
			t.waits = append(t.waits, time.Since(start))
			b.done.Add(1)
			continue
		}
		t.failed++
		if t.first == nil {
			t.first = err
		}
		if t.failed > 100 || ctx.Err() != nil {
			return t
		}
	}
	return t
}

func (b *bench) write(ctx context.Context) (*tally, error) {
	if err := b.fill(ctx); err != nil {
		return nil, err
	}
	return b.loop(ctx, func(_ context.Context, cl *coord.Client) (askOne, error) {
		return func(ctx context.Context, _, i int) error {
			_, err := cl.Set(ctx, b.key(i), b.value)
			return err
		}, nil
	})
}

func (b *bench) read(ctx context.Context) (*tally, error) {
	if err := b.fill(ctx); err != nil {
		return nil, err
	}
	return b.loop(ctx, func(_ context.Context, cl *coord.Client) (askOne, error) {
		return func(ctx context.Context, _, i int) error {
			_, err := cl.Get(ctx, b.key(i), b.freshness())
			return err
		}, nil
	})
}

// freshness returns the read option for --consistency.
func (b *bench) freshness() coord.ReadOption {
	switch b.Globals.Consistency {
	case op.Eventual.String():
		return coord.Eventual()
	case op.Sequential.String():
		return coord.Sequential()
	}
	if text, ok := strings.CutPrefix(b.Globals.Consistency, op.Bounded.String()+"; max="); ok {
		oldest, _ := units.Duration(text) // prepare has checked it
		return coord.Bounded(oldest)
	}
	return coord.Linearizable()
}

// lock lets each worker acquire and release its own lock.
func (b *bench) lock(ctx context.Context) (*tally, error) {
	return b.locks(ctx, func(w int) string { return fmt.Sprintf("%s/lock%d", b.dir, w) })
}

// handOver lets all workers acquire and release the same lock.
func (b *bench) handOver(ctx context.Context) (*tally, error) {
	return b.locks(ctx, func(int) string { return b.dir + "/lock" })
}

// locks uses one session for each connection.
func (b *bench) locks(ctx context.Context, name func(w int) string) (*tally, error) {
	return b.loop(ctx, func(ctx context.Context, cl *coord.Client) (askOne, error) {
		s, err := cl.Session(ctx, coord.Name("coord bench"))
		if err != nil {
			return nil, err
		}
		return func(ctx context.Context, w, _ int) error {
			l, err := lock.NewLock(s.Conn(), lock.Spec{Name: name(w), Owner: fmt.Sprintf("worker %d", w)})
			if err != nil {
				return err
			}
			g, err := l.Acquire(ctx)
			if err != nil {
				return err
			}
			return g.Release(ctx)
		}, nil
	})
}

// watch measures the time from a write until all watchers have the event.
func (b *bench) watch(ctx context.Context) (*tally, error) {
	cl, err := b.Dial(ctx)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	node, err := cl.Create(ctx, b.key(0), b.value)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	told := make(chan struct{}, b.connections*b.inFlight)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel(nil)
	for range b.connections {
		watcher, err := b.Dial(ctx)
		if err != nil {
			return nil, err
		}
		defer watcher.Close()
		for range b.inFlight {
			wg.Go(func() {
				for ev, err := range watcher.Watch(ctx, b.key(0), coord.Since(node.Stat.Mzxid)) {
					if err != nil {
						cancel(err)
						return
					}
					if ev.Type == coord.Changed {
						told <- struct{}{}
					}
				}
			})
		}
	}
	return b.changes(ctx, cl, told)
}

func (b *bench) changes(ctx context.Context, cl *coord.Client, told <-chan struct{}) (*tally, error) {
	t := &tally{}
	defer b.observe(ctx)(t)
	defer b.progress()()
	for begin := time.Now(); t.took < b.duration; t.took = time.Since(begin) {
		start := time.Now()
		if _, err := cl.Set(ctx, b.key(0), b.value); err != nil {
			return nil, err
		}
		for range b.connections * b.inFlight {
			select {
			case <-told:
			case <-ctx.Done():
				return nil, context.Cause(ctx)
			}
		}
		t.waits = append(t.waits, time.Since(start))
		b.done.Add(1)
	}
	slices.Sort(t.waits)
	return t, nil
}
