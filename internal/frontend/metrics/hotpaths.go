package metrics

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/op"
)

const (
	sampleEvery = 64 // reads; chosen at random, because a shared counter would be contended
	hotPeriod   = time.Minute
)

// SampleRead is called for each successful read. Most calls only draw a random number.
func (m *Metrics) SampleRead(o op.Op, by frontend.Client) {
	if rand.Uint32()%sampleEvery != 0 {
		return
	}
	switch o := o.(type) {
	case *op.Get:
		m.hot.add(o.Path, by.Value(), op.OK)
	case *op.Exists:
		m.hot.add(o.Path, by.Value(), op.OK)
	case *op.Children:
		m.hot.add(o.Path, by.Value(), op.OK)
	case *op.Subtree:
		m.hot.add(o.Path, by.Value(), op.OK)
	}
}

// HotPaths returns the nodes that were read most in the last one to two minutes, the busiest first. The caller must remove
// what its client may not see.
func (m *Metrics) HotPaths() []health.HotPath {
	sums, seconds := m.hot.sums()
	var all []health.HotPath
	for path, c := range sums {
		all = append(all, health.HotPath{Path: path, Rate: c.samples * sampleEvery / seconds, Clients: c.senders})
	}
	slices.SortFunc(all, func(a, b health.HotPath) int { return cmp.Or(cmp.Compare(b.Rate, a.Rate), cmp.Compare(a.Path, b.Path)) })
	return all[:min(len(all), maxHot)]
}
