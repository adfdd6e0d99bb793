package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/coord-kv/coord/api/spec"
)

const (
	librariesID    = "libraries"
	libraryColumns = "Python,asyncio,Node.js,kazoo"
	libraryCallers = 8
	libraryWorkers = 10
)

// libraryRun measures one library on three members of its own.
type libraryRun struct {
	*bench
	language language
	cluster  *server
	leader   *httpClient
}

// libraries has the measurements of the libraries that take minutes.
func (b *bench) libraries() error {
	return b.eachLibrary(func(r libraryRun) error { return errors.Join(r.steadyWrites(), r.idleWrites()) })
}

func (b *bench) eachLibrary(measure func(libraryRun) error) (err error) {
	for _, l := range languages {
		if failed := b.library(l, measure); failed != nil {
			err = errors.Join(err, fmt.Errorf("the library for %s: %w", l.name, failed))
		}
	}
	return err
}

func (b *bench) library(l language, measure func(libraryRun) error) error {
	s, err := b.start("coord", 3)
	if err != nil {
		return err
	}
	defer b.stop(s)

	r := libraryRun{b, l, s, s.service().httpClient(0)}
	defer r.leader.close()
	return measure(r)
}

func (r libraryRun) add(what, unit string, value float64) {
	r.report.add(what, unit, r.language.name, value)
}

func (r libraryRun) get(target string, response any) error {
	text, err := r.leader.do(context.Background(), "GET", target, "")
	return cmp.Or(err, json.Unmarshal(text, response))
}

// progress is one sample of a run of writes. The sizes are in bytes.
type progress struct {
	at            time.Time
	writes        int
	client, state float64
}

func (r libraryRun) sample(p *script) (progress, error) {
	var node struct{ Stat spec.Stat }
	if err := r.get("/v1/nodes/written", &node); err != nil {
		return progress{}, err
	}
	at := time.Now()
	state, err := r.leader.metric("coord_state_bytes")
	return progress{at, int(node.Stat.Version), p.resident(), state}, err
}

// steadyWrites fails unless each call has raised the node's version by one.
func (r libraryRun) steadyWrites() error {
	if _, err := r.leader.do(context.Background(), "PUT", "/v1/nodes/written", ""); err != nil {
		return err
	}
	p, err := r.language.start(r.cluster, "write", libraryCallers)
	if err != nil {
		return err
	}
	defer p.stop()

	samples, err := r.followWrites(p)
	if err != nil {
		return err
	}

	p.in.Close()
	calls, err := p.line()
	if err := cmp.Or(err, p.wait()); err != nil {
		return err
	}
	last, err := r.sample(p)
	if err != nil {
		return err
	}
	if calls != strconv.Itoa(last.writes) {
		return fmt.Errorf("%s calls of set succeeded, but the node has version %d", calls, last.writes)
	}

	r.add("writes that took effect once", "writes", float64(last.writes))
	r.addRates(samples)
	r.addPeaks("first half", samples[:len(samples)/2])
	r.addPeaks("second half", samples[len(samples)/2:])
	return nil
}

// rateSpan is the number of seconds, and so of samples, that the lowest rate covers.
const rateSpan = 10

// followWrites takes a sample each second. A library frees its idempotency keys at least once a
// minute, so by default each half of the run lasts longer than that.
func (r libraryRun) followWrites(p *script) (all []progress, err error) {
	for start := time.Now(); ; time.Sleep(time.Second) {
		now, err := r.sample(p)
		if err != nil {
			return nil, err
		}
		all = append(all, now)

		switch {
		case len(all) <= rateSpan:
		case now.writes == all[len(all)-1-rateSpan].writes:
			return nil, fmt.Errorf("the writes stopped after %d", now.writes)
		case now.writes >= r.writes && time.Since(start) >= 250*r.took:
			return all, nil
		}
	}
}

func (r libraryRun) addRates(all []progress) {
	rate := func(from, to progress) float64 {
		return float64(to.writes-from.writes) / to.at.Sub(from.at).Seconds()
	}
	var spans []float64
	for i, to := range all[rateSpan:] {
		spans = append(spans, rate(all[i], to))
	}

	r.add("their rate", perSecond, rate(all[0], all[len(all)-1]))
	r.add(fmt.Sprintf("their rate in the slowest %d s", rateSpan), perSecond, slices.Min(spans))
}

func (r libraryRun) addPeaks(part string, all []progress) {
	var client, state float64
	for _, s := range all {
		client = max(client, s.client)
		state = max(state, s.state)
	}

	r.add(part+": peak memory of the client", "MiB", client/(1<<20))
	r.add(part+": peak size of the cluster's state", "MiB", state/(1<<20))
}

// idleWrites counts all writes of the cluster while workers wait for an empty queue.
func (r libraryRun) idleWrites() error {
	p, err := r.language.start(r.cluster, "work", libraryWorkers)
	if err != nil {
		return err
	}
	defer p.stop()
	time.Sleep(3 * time.Second) // for the workers to start

	before, err := r.leader.metric("coord_zxid")
	if err != nil {
		return err
	}
	idle := 100 * r.took
	time.Sleep(idle)
	after, err := r.leader.metric("coord_zxid")
	if err != nil {
		return err
	}

	// Workers that have failed wouldn't write either.
	if err := r.leader.post("/v1/queues/idle/items", `{"data":"job"}`, &struct{}{}); err != nil {
		return err
	}
	if _, err := p.line(); err != nil {
		return err
	}

	what := fmt.Sprintf("writes of %d idle workers in %s s", libraryWorkers, number(idle.Seconds()))
	r.add(what, "writes", after-before)
	return p.stop()
}

// handovers passes a lock along a chain of processes, each of which gets SIGTERM.
func (r libraryRun) handovers() error {
	holder, err := r.language.start(r.cluster, "lock", 1)
	if err != nil {
		return err
	}
	defer holder.stop()
	if _, err := holder.line(); err != nil {
		return err
	}

	var millis []float64
	for range r.failures {
		next, err := r.language.start(r.cluster, "lock", 1)
		if err != nil {
			return err
		}
		defer next.stop()

		took, err := r.passLock(holder, next)
		if err != nil {
			return fmt.Errorf("handover after SIGTERM: %w", err)
		}
		millis = append(millis, 1000*took.Seconds())
		holder = next
	}

	slices.Sort(millis)
	r.add("handover of a lock after SIGTERM: median", "ms", millis[len(millis)/2])
	r.add("handover of a lock after SIGTERM: slowest", "ms", slices.Max(millis))
	return nil
}

func (r libraryRun) passLock(holder, next *script) (time.Duration, error) {
	err := r.cluster.awaitAnswer(0, func() error {
		var lock spec.Lock
		if err := r.get("/v1/locks/handover", &lock); err != nil || len(lock.Waiters) > 0 {
			return err
		}
		return errors.New("the next process doesn't wait for the lock")
	})
	if err != nil {
		return 0, err
	}

	start := time.Now()
	if err := holder.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return 0, err
	}
	_, err = next.line()
	took := time.Since(start)
	return took, cmp.Or(err, holder.wait())
}

// writeLibraries writes a column for each library.
func (r *report) writeLibraries(out io.Writer) {
	t := newTable(true, "measurement", "unit")
	t.out = out
	names := strings.Split(libraryColumns, ",")
	t.columns = append(t.columns, names...)

	var from origins
	for _, x := range r.rows {
		if x.part != librariesID && x.part != libraryRatesID && x.part != kazooID {
			continue
		}
		cells := []string{x.what + from.mark(x), x.unit}
		for _, name := range names {
			cells = append(cells, cell(x.values, name))
		}
		t.row(cells...)
	}
	t.flush()
	from.write(out)
}
