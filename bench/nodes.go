package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// restTime is the time without load before memory is measured again.
const restTime = 20 * time.Second

// manyNodes measures memory, restart, growth and latency with a large tree. ZooKeeper comes before coord, which needs its rate.
func (b *bench) manyNodes() error {
	names := peersFirst(b.among("zookeeper,etcd"))
	var servers []*server
	var resting sync.WaitGroup // a server rests while the next one is filled, which isn't timed
	atRest := make([]int, len(names))
	for _, name := range names {
		s, err := b.filled(name, b.nodes)
		if err != nil {
			b.report.fail(err)
			continue
		}
		b.addOfTree(b.nodes, s, "memory, just written", "MiB", float64(s.resident()>>20))
		i := len(servers)
		servers = append(servers, s)
		resting.Go(func() {
			time.Sleep(restTime)
			atRest[i] = s.resident()
		})
	}
	resting.Wait()
	common := 0.0 // half of ZooKeeper's peak load
	for i, s := range servers {
		b.addOfTree(b.nodes, s, "memory at rest", "MiB", float64(atRest[i]>>20))
		if err := b.largeTree(s, &common); err != nil {
			b.report.fail(fmt.Errorf("large tree of %s: %w", s.name(), err))
		}
		b.stop(s)
	}
	return nil
}

func peersFirst(names []string) []string {
	slices.SortStableFunc(names, func(x, y string) int { return strings.Count(x, "coord") - strings.Count(y, "coord") })
	return names
}

// filled starts a server, and creates its nodes.
func (b *bench) filled(name string, nodes int) (*server, error) {
	s, err := b.start(name, 1)
	if err != nil {
		return nil, err
	}
	if r := s.drive(workload{op: opFill, conns: 64, window: 16, nodes: nodes}, time.Hour); r.errors > 0 {
		b.stop(s)
		return nil, fmt.Errorf("couldn't fill %s: %w", name, r.err())
	}
	return s, nil
}

func (b *bench) addOfTree(nodes int, s *server, what, unit string, value float64) {
	b.report.add(number(float64(nodes))+" nodes: "+what, unit, s.name(), value)
}

const ownHalf = "p99 at half that rate"

func (b *bench) largeTree(s *server, common *float64) (err error) {
	add := func(what, unit string, value float64) { b.addOfTree(b.nodes, s, what, unit, value) }
	w := workload{op: opSet, conns: 64, window: 16, nodes: b.nodes}
	took, err := b.timeRestart(s)
	if err != nil {
		return err
	}
	add(restarted, "s", took.Seconds())
	if s.name() == "etcd" {
		return nil
	}

	reader := retrying{to: s.system}
	defer reader.close()
	if err := errors.Join(b.profileRestart(s), reader.do(opGet, 0)); err != nil {
		return err
	}
	long := 50 * b.took // for a p99, which needs several garbage collections, and a checkpoint
	x, isCoord := s.system.(*service)
	var peak, small float64
	if isCoord {
		peak, small, err = b.besideSmall(s, w)
	} else {
		m := b.inTurn([]*server{s}, []workload{w})[0]
		peak, err = m.meanRate(), m.err
	}
	if err != nil {
		return err
	}
	add("sets", perSecond, peak)
	b.profile(s, "large tree: sets", func(d time.Duration) { s.drive(w, d) })
	if isCoord {
		add("loss of that rate against 1,000 nodes", "%", 100-100*peak/small)
		quiet, during := openLoop(x, w, peak/2, long, x.writesCheckpoint)
		if quiet.errors > 0 {
			return quiet.err()
		}
		if quiet.ops > 0 && during.ops > 0 {
			add("p99 at half that rate, no checkpoint", "ms", millis(quiet.quantile(.99)))
			add("p99 at half that rate, during a checkpoint", "ms", millis(during.quantile(.99)))
		}
		quiet.add(during)
		add(ownHalf, "ms", millis(quiet.quantile(.99)))
	} else {
		*common = peak / 2
	}
	add("memory under sets", "MiB", float64(s.resident()>>20))
	if *common == 0 {
		return nil
	}
	var r result
	load := func() int {
		r, _ = openLoop(s.system.(dialer), w, *common, long, func() bool { return false })
		add(commonHalf, "ms", millis(r.quantile(.99)))
		return r.ops
	}
	if isCoord {
		err = b.collections(s, load, add)
	} else {
		load()
		add(ownHalf, "ms", millis(r.quantile(.99)))
	}
	return errors.Join(err, r.err())
}

// besideSmall returns the mean rate of a workload, and that of a new server with few nodes.
func (b *bench) besideSmall(s *server, w workload) (large, small float64, err error) {
	other, err := b.start(s.name(), 1)
	if err != nil {
		return 0, 0, err
	}
	defer b.stop(other)
	few := w
	few.nodes = keys
	m := b.inTurn([]*server{s, other}, []workload{w, few})
	return m[0].meanRate(), m[1].meanRate(), errors.Join(m[0].err, m[1].err)
}

// writesCheckpoint reports whether a new checkpoint is being written, or hasn't replaced the old one yet.
func (s *service) writesCheckpoint() bool {
	files, _ := fs.Glob(os.DirFS(s.dir), "checkpoint-*")
	return len(files) > 1 || (len(files) == 1 && filepath.Ext(files[0]) == ".tmp")
}

// openLoop sends operations at a fixed rate. A latency counts from the time at which the operation was due, so that a stall
// counts for all operations that it delays. The results are divided by whether busy returned true within the last 200 ms.
// quiet has all errors.
func openLoop(s dialer, w workload, rate float64, d time.Duration, busy func() bool) (quiet, during result) {
	var (
		mu      sync.Mutex
		wg      sync.WaitGroup
		isBusy  atomic.Bool
		start   = time.Now().Add(time.Second) // after all have connected
		due     = func(i int) time.Time { return start.Add(time.Duration(float64(i) / rate * 1e9)) }
		total   = int(rate * d.Seconds())
		results = map[bool]*result{false: &quiet, true: &during}
	)
	record := func(in bool, r result) {
		mu.Lock()
		defer mu.Unlock()
		results[in].add(r)
	}
	for self := range w.conns {
		wg.Go(func() {
			c, err := s.dial(self)
			if err == nil {
				defer c.close()
			}
			for sent, answered := self, self; sent < total && err == nil; {
				time.Sleep(time.Until(due(sent)))
				for now := time.Now(); !due(sent).After(now) && sent-answered < 64*w.conns; sent += w.conns {
					node, _ := w.node(sent)
					c.send(w.op, node)
				}
				for err = c.flush(); answered < sent && err == nil; answered += w.conns {
					err = c.receive()
					record(isBusy.Load(), result{ops: 1, waits: []time.Duration{time.Since(due(answered))}})
				}
			}
			if err != nil {
				record(false, result{errors: 1, example: err})
			}
		})
	}
	for last := (time.Time{}); time.Since(start) < d; time.Sleep(10 * time.Millisecond) {
		if busy() {
			last = time.Now()
		}
		isBusy.Store(time.Since(last) < 200*time.Millisecond)
	}
	wg.Wait()
	return quiet, during
}
