package whole

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/barrier"
	"github.com/coord-kv/coord/coord/config"
	"github.com/coord-kv/coord/coord/counter"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/group"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/test/workload"
)

// startRecipes starts the clients of the Go client's other recipes, and of its workers.
func (w *world) startRecipes() {
	w.useCounter()
	w.useWorkers()
	w.useBarriers()
	w.useConfig()
	w.useDiscovery()
	w.useCache()
	w.useFollowers()
}

// repeat adds a client without a session.
func (w *world) repeat(does string, attempt func(ctx context.Context, c *coord.Client) bool) {
	c := w.client(w.Machines)
	w.Repeat(workload.Go, does, 2*time.Second, func() bool {
		ctx, cancel := context.WithTimeout(w.Context(), attemptTime)
		defer cancel()
		return attempt(ctx, c)
	})
}

// soon reports whether a condition holds before ctx ends.
func soon(ctx context.Context, holds func() bool) bool {
	for !holds() {
		if !sleep(ctx, 100*time.Millisecond) {
			return false
		}
	}
	return true
}

// keep runs a worker, which must go on through all faults.
func (w *world) keep(what string, run func(ctx context.Context, k *coord.Keeper) error) {
	k := w.client(w.Machines).Keeper(func(error) {}, coord.TTL(holderTTL), coord.Name("worker"))
	w.background(func(ctx context.Context) {
		if err := run(ctx, k); ctx.Err() == nil {
			w.Violate("%s has returned by itself: %v", what, err)
		}
	})
}

// useCounter: each addition counts once.
func (w *world) useCounter() {
	var begun, done atomic.Int64
	for range 2 {
		w.repeat("adds to a counter", func(ctx context.Context, c *coord.Client) bool {
			least := done.Load() + 1
			begun.Add(1)
			n, err := counter.New(c, "visits").Add(ctx, 1)
			if !w.Worked(err) {
				return false
			}
			if most := begun.Load(); n < least || n > most {
				w.Violate("Add has returned %d, but the counter must be between %d and %d", n, least, most)
			}
			done.Add(1)
			return true
		})
	}
}

// useWorkers: each item is done, and is with one job at a time.
func (w *world) useWorkers() {
	var jobs, done sync.Map // by the data of an item
	for range 2 {
		w.keep("queue.Keep", func(ctx context.Context, k *coord.Keeper) error {
			return queue.Keep(ctx, k, "tasks", func(ctx context.Context, item *queue.Item) error {
				all, _ := jobs.LoadOrStore(string(item.Data), new(holderLog))
				all.(*holderLog).hold(ctx, w, 1, 1, "the item "+item.ID)
				if item.Attempts == 1 && w.Rand.IntN(4) == 0 {
					return errors.New("the first attempt fails")
				}
				done.Store(string(item.Data), true)
				return nil
			}, queue.Parallel(2), queue.JobTimeout(holderTTL))
		})
	}
	w.repeat("has an item done by a worker", func(ctx context.Context, c *coord.Client) bool {
		data := fmt.Sprint(w.Now().Order)
		_, err := queue.New(c, "tasks").Push(ctx, []byte(data))
		return w.Worked(err) && soon(ctx, func() bool {
			_, ok := done.Load(data)
			return ok
		})
	})
}

// useBarriers: nobody passes before the others have come.
func (w *world) useBarriers() {
	helper := w.client(w.Machines)
	w.inSession("passes a latch, a barrier and a double barrier", func(ctx context.Context, c *coord.Client, s *coord.Session) bool {
		name := s.ID()
		other, err := helper.Session(ctx, coord.TTL(holderTTL))
		if !w.Worked(err) {
			return false
		}
		defer other.Close(ctx)
		latch, gate := barrier.NewLatch(c, name), barrier.New(c, "gate-"+name)
		nothing := func(context.Context) error { return nil }
		return w.Worked(latch.Set(ctx, 1)) && w.Worked(gate.Close(ctx)) &&
			w.passesAfter(ctx, "a latch", latch.Wait, func(ctx context.Context) error {
				_, err := barrier.NewLatch(other, name).CountDown(ctx, "one")
				return err
			}) &&
			w.passesAfter(ctx, "a barrier", gate.Wait, barrier.New(other, "gate-"+name).Lift) &&
			w.passesAfter(ctx, "a double barrier",
				func(ctx context.Context) error { return barrier.NewDouble(s, "pair-"+name, 2).Do(ctx, nothing) },
				func(ctx context.Context) error { return barrier.NewDouble(other, "pair-"+name, 2).Do(ctx, nothing) })
	})
}

// passesAfter checks that wait doesn't succeed before open is called. It reports whether both have worked.
func (w *world) passesAfter(ctx context.Context, what string, wait, open func(context.Context) error) bool {
	var opening, opened atomic.Bool
	var opener sync.WaitGroup
	opener.Go(func() {
		sleep(ctx, w.UpTo(500*time.Millisecond))
		opening.Store(true)
		opened.Store(w.Worked(open(ctx)))
	})
	err := wait(ctx)
	if err == nil && !opening.Load() {
		w.Violate("a client has passed %s that was still closed", what)
	}
	opener.Wait()
	return w.Worked(err) && opened.Load()
}

// useConfig: a bound value follows the commits, never goes back, and never mixes two versions.
func (w *world) useConfig() {
	type settings struct {
		A int64 `config:"A"`
		B int64 `config:"B"`
	}
	var newest atomic.Int64
	reader := w.client(w.Machines)
	w.background(func(ctx context.Context) {
		var value *config.Value[settings]
		if !soon(ctx, func() bool {
			var err error
			value, err = config.Bind[settings](ctx, reader, "shop", config.Default(settings{}))
			return w.Worked(err)
		}) {
			return
		}
		defer value.Close()
		for version := int64(0); sleep(ctx, 100*time.Millisecond); {
			now, s := value.Version().Number, value.Get()
			if now < version || s.A != s.B {
				w.Violate("a bound configuration has version %d with %+v after version %d", now, s, version)
			}
			version = now
			newest.Store(now)
		}
	})
	w.repeat("changes a configuration, which a program then uses", func(ctx context.Context, c *coord.Client) bool {
		n := fmt.Sprint(w.Now().Order)
		v, err := config.Set(ctx, c, "shop", map[string]string{"A": n, "B": n})
		sleep(ctx, 2*time.Second)
		return w.Worked(err) && soon(ctx, func() bool { return newest.Load() >= v.Number })
	})
}

// serviceIP is the address of all instances.
const serviceIP = "10.9.0.1"

// useDiscovery: an instance is listed while it is registered, and a worker registers again after each outage.
func (w *world) useDiscovery() {
	listed := func(ctx context.Context, c *coord.Client, id string) (found, ok bool) {
		all, err := discovery.Resolve(ctx, c, "web")
		return slices.ContainsFunc(all, func(x discovery.Instance) bool { return x.ID == id }), w.Worked(err)
	}
	instance := func(id string) discovery.Instance {
		return discovery.Instance{Service: "web", ID: id, Address: serviceIP, Port: 80}
	}
	w.keep("discovery.Keep", func(ctx context.Context, k *coord.Keeper) error { return discovery.Keep(ctx, k, instance("kept")) })
	w.keep("group.Keep", func(ctx context.Context, k *coord.Keeper) error { return group.Keep(ctx, k, "crew", "kept") })
	var terms atomic.Int64
	w.keep("election.Keep", func(ctx context.Context, k *coord.Keeper) error {
		return election.Keep(ctx, k, "kept", func(ctx context.Context, _ *election.Term) error {
			terms.Add(1)
			defer terms.Add(-1)
			<-ctx.Done()
			return nil
		})
	})
	w.repeat("finds the workers of a service, a group and an election", func(ctx context.Context, c *coord.Client) bool {
		registered, _ := listed(ctx, c, "kept")
		crew, err := group.Members(ctx, c, "crew")
		joined := w.Worked(err) && slices.ContainsFunc(crew, func(m group.Member) bool { return m.ID == "kept" })
		return registered && joined && terms.Load() == 1
	})
	w.inSession("registers an instance", func(ctx context.Context, c *coord.Client, s *coord.Session) bool {
		r, err := discovery.Register(ctx, s, instance(s.ID()))
		if !w.Worked(err) {
			return false
		}
		if found, ok := listed(ctx, c, s.ID()); ok && !found && r.Context().Err() == nil {
			w.Violate("Resolve doesn't list the instance %s, which is registered", s.ID())
		}
		if !w.Worked(r.Close(ctx)) {
			return false
		}
		found, ok := listed(ctx, c, s.ID())
		if found && s.Context().Err() == nil {
			w.Violate("Resolve lists the instance %s after its Close", s.ID())
		}
		return ok
	})
}

// useCache: a cache shows whole transactions, never goes back, and follows the writes.
func (w *world) useCache() {
	var newest atomic.Uint64
	reader := w.client(w.Machines)
	changed := func(c *coord.Cache, _ []coord.CacheChange) {
		a, b := c.Get("/cached/a"), c.Get("/cached/b")
		if a == nil && b == nil {
			return
		}
		if a == nil || b == nil || !bytes.Equal(a.Data, b.Data) || uint64(a.Mzxid) < newest.Load() {
			w.Violate("a cache has %+v and %+v, which are written together, after zxid %d", a, b, newest.Load())
			return
		}
		newest.Store(uint64(a.Mzxid))
	}
	w.background(func(ctx context.Context) {
		soon(ctx, func() bool {
			cache, err := reader.Cache(ctx, "/cached", changed)
			if w.Worked(err) {
				<-ctx.Done()
				cache.Close()
			}
			return false
		})
	})
	w.repeat("writes nodes that a cache then has", func(ctx context.Context, c *coord.Client) bool {
		data := fmt.Append(nil, w.Now().Order)
		txn := c.Txn()
		for _, path := range []string{"/cached", "/cached/a", "/cached/b"} {
			txn.Create(path, data, coord.OrSet())
		}
		_, err := txn.Commit(ctx)
		written := uint64(c.Zxid())
		return w.Worked(err) && soon(ctx, func() bool { return newest.Load() >= written })
	})
}
