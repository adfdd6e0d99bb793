package main

import (
	"errors"
	"strconv"
	"time"
)

// garbage measures what a member allocates for a request, from socket to socket.
func (b *bench) garbage() (err error) {
	for _, name := range b.among("") {
		err = errors.Join(err, b.garbageOf(name))
	}
	return err
}

func (b *bench) garbageOf(name string) error {
	s, err := b.start(name, 1)
	if err != nil {
		return err
	}
	defer b.stop(s)
	for _, w := range []workload{{id: "read 64x16", op: opGet}, {id: "set 64x16", op: opSet}} {
		w.conns = 64
		w.window = 16
		w.nodes = keys
		if err := b.warm(s, w); err != nil {
			return err
		}
		var counts [3]float64 // the first two show what asking allocates
		var errs [3]error
		r := s.connect(w, func(load func(time.Duration) result) (r result) {
			for i := range counts {
				if i == 2 {
					r = load(4 * b.took)
				}
				counts[i], errs[i] = s.system.(*service).allocated()
			}
			return r
		})
		if err := errors.Join(r.err(), errors.Join(errs[:]...)); err != nil {
			return err
		}
		b.report.add(w.id+": garbage of each", "bytes", name, (counts[2]-counts[1]-(counts[1]-counts[0]))/float64(max(r.ops, 1)))
	}
	return nil
}

// allocated returns the bytes that the member has allocated since its start.
func (s *service) allocated() (float64, error) { return s.heapStatistic("TotalAlloc") }

// heapStatistic returns a field of the member's runtime.MemStats.
func (s *service) heapStatistic(name string) (float64, error) {
	text, err := s.download("allocs?debug=1")
	if err != nil {
		return 0, err
	}
	return strconv.ParseFloat(find(text, `# `+name+` = (\d+)`), 64)
}

// The rows that decide how many writes meet a collection.
const (
	setGarbage     = "garbage of a set at that rate"
	heapObjects    = "objects that a collection visits"
	collectionTime = "CPU time of a collection"
)

// collections measures what causes the collections of a member, and what each one costs. load returns its number of requests.
func (b *bench) collections(s *server, load func() int, add func(what, unit string, value float64)) error {
	x := s.system.(*service)
	before, first := x.allocated()
	requests := load()
	after, second := x.allocated()
	if err := errors.Join(first, second); err != nil {
		return err
	}
	add(setGarbage, "bytes", (after-before)/float64(max(requests, 1)))
	var times result
	for range b.repeats {
		cpu := s.cpu()
		if _, err := x.download("heap?gc=1"); err != nil {
			return err
		}
		times.waits = append(times.waits, s.cpu()-cpu)
	}
	add(collectionTime, "ms", millis(times.quantile(.5)))
	objects, err := x.heapStatistic("HeapObjects")
	if err == nil {
		add(heapObjects, "objects", objects)
	}
	return err
}
