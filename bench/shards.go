package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/shard"
)

const (
	shardsID     = "shards"
	shardWorkers = 4 // before the join
)

var shardSizes = []struct {
	name  string
	count int
}{{"400 shards", 400}, {"1,024 shards", 1024}, {"4,000 shards", 4000}}

// shards measures how a set of shards settles when a worker joins and leaves. The peers have no
// such recipe.
func (b *bench) shards() error {
	for _, system := range b.among("") {
		for _, size := range shardSizes {
			if err := b.rebalance(system, size.name, size.count); err != nil {
				return fmt.Errorf("%s on %s: %w", size.name, system, err)
			}
		}
	}
	return nil
}

func (b *bench) rebalance(system, name string, count int) error {
	s, err := b.start(system, 3)
	if err != nil {
		return err
	}
	defer b.stop(s)

	f := newShardFleet(s.system.(*service), count)
	defer f.close()
	for range shardWorkers {
		f.start()
	}
	if err := f.settle(shardWorkers); err != nil {
		return err
	}

	var join, leave float64
	millis := series{}
	before := s.cpu() + ownCPU()
	for range b.repeats {
		began := time.Now()
		drain := f.start()
		err := f.settle(shardWorkers + 1)
		join = millis.add("join", time.Since(began).Seconds()*1000)

		began = time.Now()
		drain()
		if err = errors.Join(err, f.settle(shardWorkers)); err != nil {
			return err
		}
		leave = millis.add("drain", time.Since(began).Seconds()*1000)
	}

	spent := (s.cpu() + ownCPU() - before) / time.Duration(b.repeats)
	b.report.add(name+": settled after a join", "ms", system, join)
	b.report.add(name+": settled after a drain", "ms", system, leave)
	b.report.add(name+": CPU of a join and a drain", "ms", system, spent.Seconds()*1000)
	return nil
}

// shardFleet runs workers whose work does nothing, and counts their shares.
type shardFleet struct {
	service *service
	count   int
	ctx     context.Context
	end     context.CancelCauseFunc
	workers sync.WaitGroup
	started int

	mu      sync.Mutex
	shares  map[string]int // of the workers that have shards
	changed chan struct{}
}

func newShardFleet(s *service, count int) *shardFleet {
	f := &shardFleet{service: s, count: count, shares: map[string]int{}, changed: make(chan struct{}, 1)}
	f.ctx, f.end = context.WithCancelCause(context.Background())
	return f
}

// start starts a worker with a client of its own. drain ends it, and doesn't wait.
func (f *shardFleet) start() (drain func()) {
	f.started++
	id := fmt.Sprint("w", f.started)
	ctx, drain := context.WithCancel(f.ctx)
	f.workers.Go(func() {
		if err := f.work(ctx, id); ctx.Err() == nil {
			f.end(err)
		}
	})
	return drain
}

func (f *shardFleet) work(ctx context.Context, id string) error {
	opts := []coord.Option{coord.WithEndpoints(f.service.scheme("http") + f.service.addr)}
	if f.service.tls != nil {
		opts = append(opts, coord.WithTLS(f.service.tls))
	}
	if f.service.token != "" {
		opts = append(opts, coord.WithToken(f.service.token))
	}
	client, err := coord.Dial(ctx, opts...)
	if err != nil {
		return err
	}
	defer client.Close()

	return shard.Keep(ctx, client.Keeper(nil), "bench", f.count, func(ctx context.Context, _ *shard.Term) error {
		f.add(id, 1)
		defer f.add(id, -1)
		<-ctx.Done()
		return nil
	}, shard.Worker(id))
}

func (f *shardFleet) add(id string, n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.shares[id] += n
	if f.shares[id] == 0 {
		delete(f.shares, id)
	}
	select {
	case f.changed <- struct{}{}:
	default:
	}
}

// settle waits until this many workers have all shards, in even shares.
func (f *shardFleet) settle(workers int) error {
	limit := time.After(time.Minute)
	for !f.isEven(workers) {
		select {
		case <-f.changed:
		case <-f.ctx.Done():
			return context.Cause(f.ctx)
		case <-limit:
			return fmt.Errorf("%d workers haven't settled", workers)
		}
	}
	return nil
}

func (f *shardFleet) isEven(workers int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	total := 0
	for _, n := range f.shares {
		if more := n - f.count/workers; more < 0 || more > 1 {
			return false
		}
		total += n
	}
	return total == f.count && len(f.shares) == workers
}

func (f *shardFleet) close() {
	f.end(nil)
	f.workers.Wait()
}
