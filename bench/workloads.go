package main

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// The creates come last, because they leave many nodes behind.
var workloads = []workload{
	{"P4", "read 64x1", opGet, 64, 1, peers + ",echo", 1, goal{2, bestPeer}, keys},
	{"P4", "read 64x16", opGet, 64, 16, peers + ",echo", 1, goal{4, "zookeeper"}, keys},
	{"P3", "set 64x16", opSet, 64, 16, peers + ",echo", 1, goal{5, bestPeer}, keys},
	{"P2", "set 64x1", opSet, 64, 1, peers + ",echo", 1, goal{2, bestPeer}, keys},
	{"P6", "lock+unlock, 16 clients", opLock, 16, 1, peers + ",echo", 1, goal{}, keys},
	{"P6", "lock+unlock, 1 client", opLock, 1, 1, peers + ",echo", 1, goal{2, bestPeer}, keys},
	{"P7", "one lock, 32 contenders", opHandover, 32, 1, "zookeeper,etcd", 1, goal{3, bestPeer}, keys},
	{"P8", "event to 1000 connections", opFan, 1000, 1, "zookeeper,etcd,echo", 1, goal{0.3, bestPeer}, keys},
	{"P8", "event to 20x500 watches", opFan, 20, 500, "etcd", 1, goal{0.2, bestPeer}, keys},
	{"P14", "HTTP get 64x1", opWebGet, 64, 1, "etcd,net/http", 1, goal{2.5, "etcd"}, keys},
	{"P14", "HTTP put 64x1", opWebPut, 64, 1, "etcd,net/http", 1, goal{3, "etcd"}, keys},
	{"P1", "create 1x1", opCreate, 1, 1, peers + ",echo", 1, goal{1.67, "zookeeper"}, keys},
	{"P2", "create 64x1", opCreate, 64, 1, peers + ",echo", 1, goal{2, bestPeer}, keys},
	{"P3", "create 64x16", opCreate, 64, 16, peers + ",echo", 1, goal{5, bestPeer}, keys},
	{"P5", "3 members: linearizable 64x1", opGetFresh, 64, 1, "etcd,echo", 3, goal{4, bestPeer}, keys},
	{"P5", "3 members: linearizable 64x16", opGetFresh, 64, 16, "etcd,echo", 3, goal{5, "etcd"}, keys},
	{"P6", "3 members: lock+unlock", opLock, 1, 1, peers + ",echo", 3, goal{2.5, bestPeer}, keys},
}

// compareAll starts the systems that the workloads need, and measures them. All workloads have the same number of members.
func (b *bench) compareAll(wanted []workload) error {
	running := map[string]*server{}
	t := newTable(b.markdown, "goal", "workload", "system", "per second", "between", "p50", "p99", "server µs each", "coord is", "CPU of coord's")
	for _, w := range wanted {
		var servers []*server
		for _, name := range b.among(w.systems) {
			if running[name] == nil {
				s, err := b.start(name, w.members)
				if err != nil {
					return err
				}
				defer b.stop(s)
				running[name] = s
				if name == "zookeeper" { // until Java has compiled it
					for _, o := range []operation{opGet, opSet, opLock} {
						drive(s.system, workload{op: o, conns: 64, window: 4, nodes: keys}, 8*time.Second)
					}
				}
			}
			servers = append(servers, running[name])
		}
		b.compare(t, servers, w)
		t.flush()
	}
	return nil
}

// sample is one measurement of one server.
type sample struct {
	result
	cpu time.Duration
}

func (s *sample) perOp() float64 {
	if s.ops == 0 {
		return 0
	}
	return float64(s.cpu.Microseconds()) / float64(s.ops)
}

// compare runs the workload several times on each server, in turn, and prints the medians.
func (b *bench) compare(t *table, servers []*server, w workload) {
	samples := make([][]sample, len(servers))
	for n := range b.repeats + 1 {
		for i, s := range servers {
			before := s.cpu()
			r, ok := drive(s.system, w, b.took)
			if !ok || n == 0 && r.errors == 0 { // the first round warms up compilers and caches
				continue
			}
			samples[i] = append(samples[i], sample{r, s.cpu() - before})
		}
	}
	var first *sample
	for i, s := range servers {
		if len(samples[i]) == 0 {
			continue
		}
		first = b.show(t, w, s.name(), samples[i], first)
		b.profile(s, w.id, func(d time.Duration) { drive(s.system, w, d) })
	}
}

// show adds a row for one server. It is compared with the first one, which show returns.
func (b *bench) show(t *table, w workload, name string, all []sample, first *sample) *sample {
	slices.SortFunc(all, func(a, b sample) int { return cmp.Compare(a.rate(), b.rate()) })
	m := &all[len(all)/2]
	if w.byTime() {
		b.report.add(w.id, "ms", w.target, name, millis(m.quantile(.5)))
	} else {
		b.report.add(w.id, perSecond, w.target, name, m.rate())
	}
	ratio, cpu := "", ""
	switch {
	case first == nil:
		first = m
	case m.ops == 0 || first.ops == 0:
	default:
		ratio = fmt.Sprintf("%.2f x as many", first.rate()/m.rate())
		if w.byTime() {
			ratio = fmt.Sprintf("%.2f x the time", float64(first.quantile(.5))/float64(m.quantile(.5)))
		}
		if m.perOp() > 0 {
			cpu = fmt.Sprintf("%.2f x", first.perOp()/m.perOp())
		}
	}
	t.row(w.goal, w.id, name, fmt.Sprintf("%.0f", m.rate()), fmt.Sprintf("%.0f to %.0f", all[0].rate(), all[len(all)-1].rate()),
		short(m.quantile(.5)), short(m.quantile(.99)), fmt.Sprintf("%.1f", m.perOp()), ratio, cpu)
	for _, s := range all {
		if s.errors > 0 {
			b.report.failures = append(b.report.failures, fmt.Sprintf("%s, %s: %v", w.id, name, s.err()))
		}
	}
	return first
}

func short(d time.Duration) string { return fmt.Sprintf("%.2f ms", millis(d)) }

func millis(d time.Duration) float64 { return d.Seconds() * 1000 }
