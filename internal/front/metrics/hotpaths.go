package metrics

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/front/frontend"
	"github.com/coord-kv/coord/internal/protocol/health"
	"github.com/coord-kv/coord/op"
)

const (
	sampleEvery = 64 // reads; chosen at random, because a shared counter would be contended
	hotPeriod   = time.Minute
	maxSampled  = 256 // paths in a period
	maxHot      = 10
	maxReaders  = 3
)

// hotPaths finds the nodes that are read most. It isn't in the registry, because no label may contain a path.
type hotPaths struct {
	mu                sync.Mutex
	began             time.Time // of the current period
	current, previous map[string]*readCount
}

type readCount struct {
	samples int64
	readers []string
}

// SampleRead is called for each successful read. Most calls only draw a random number.
func (m *Metrics) SampleRead(o op.Op, by frontend.Client) {
	if rand.Uint32()%sampleEvery != 0 {
		return
	}
	switch o := o.(type) {
	case *op.Get:
		m.hot.add(o.Path, by)
	case *op.Exists:
		m.hot.add(o.Path, by)
	case *op.Children:
		m.hot.add(o.Path, by)
	case *op.Subtree:
		m.hot.add(o.Path, by)
	}
}

// add counts by the Misra-Gries algorithm: a count is never too high, and too low by at most 1/maxSampled of all samples.
func (h *hotPaths) add(path string, by frontend.Client) {
	if !h.mu.TryLock() { // a read never waits for statistics
		return
	}
	defer h.mu.Unlock()
	h.rotate()
	c := h.current[path]
	if c == nil && len(h.current) == maxSampled {
		for path, c := range h.current {
			c.samples--
			if c.samples == 0 {
				delete(h.current, path)
			}
		}
		return
	}
	if c == nil {
		c = new(readCount)
		h.current[strings.Clone(path)] = c // path may be part of a large request
	}
	c.samples++
	if len(c.readers) < maxReaders && !slices.Contains(c.readers, by.Value()) {
		c.readers = append(c.readers, by.Value())
	}
}

func (h *hotPaths) rotate() {
	switch age := time.Since(h.began); {
	case age >= 2*hotPeriod:
		h.began = time.Now()
		h.previous = nil
		h.current = map[string]*readCount{}
	case age >= hotPeriod:
		h.began = h.began.Add(hotPeriod)
		h.previous = h.current
		h.current = map[string]*readCount{}
	}
}

// HotPaths returns the nodes that were read most in the last one to two minutes, the busiest first. The caller must remove
// what its client may not see.
func (m *Metrics) HotPaths() []health.HotPath {
	h := &m.hot
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rotate()
	span := hotPeriod // at least, so that a short burst doesn't look like polling
	if len(h.previous) > 0 {
		span += time.Since(h.began)
	}
	sums := map[string]readCount{}
	for _, period := range []map[string]*readCount{h.previous, h.current} {
		for path, c := range period {
			sums[path] = readCount{sums[path].samples + c.samples, c.readers}
		}
	}
	var all []health.HotPath
	for path, c := range sums {
		all = append(all, health.HotPath{Path: path, Rate: c.samples * sampleEvery / int64(span.Seconds()), Clients: slices.Clone(c.readers)})
	}
	slices.SortFunc(all, func(a, b health.HotPath) int { return cmp.Or(cmp.Compare(b.Rate, a.Rate), cmp.Compare(a.Path, b.Path)) })
	return all[:min(len(all), maxHot)]
}
