package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

// The creates come last, because they leave many nodes behind.
var workloads = []workload{
	{"read 64x1", opGet, 64, 1, peers + ",echo,coord-zk," + secured, 1, keys},
	{"read 64x16", opGet, 64, 16, peers + ",echo,coord-zk," + secured, 1, keys},
	{"set 64x16", opSet, 64, 16, peers + ",echo,coord-zk," + secured, 1, keys},
	{"set 64x1", opSet, 64, 1, peers + ",echo,coord-zk," + secured, 1, keys},
	{"set 8x1", opSet, 8, 1, peers, 1, keys},
	{"lock+unlock, 16 clients", opLock, 16, 1, peers + ",echo,coord-zk", 1, keys},
	{"lock+unlock, 1 client", opLock, 1, 1, peers + ",echo", 1, keys},
	{"one lock, 32 contenders", opHandover, 32, 1, peers + ",echo,coord-zk", 1, keys},
	{"event to 1000 connections", opFan, 1000, 1, "zookeeper,etcd,echo", 1, keys},
	{"event to 20x500 watches", opFan, 20, 500, "etcd", 1, keys},
	{"HTTP get 64x1", opWebGet, 64, 1, "etcd,net/http," + secured, 1, keys},
	{"HTTP put 64x1", opWebPut, 64, 1, "etcd,net/http," + secured, 1, keys},
	{"create 1x1", opCreate, 1, 1, peers + ",echo", 1, keys},
	{"create 64x1", opCreate, 64, 1, peers, 1, keys},
	{"create 64x16", opCreate, 64, 16, peers, 1, keys},
	{"3 members: set 64x1", opSet, 64, 1, peers + ",coord-zk,coord-tls", 3, keys},
	{"3 members: read 64x1", opGet, 64, 1, peers + ",coord-tls", 3, keys},
	{"3 members: linearizable 64x1", opGetFresh, 64, 1, "etcd,echo", 3, keys},
	{"3 members: linearizable 64x16", opGetFresh, 64, 16, "etcd,echo", 3, keys},
	clusterLock,
	httpLock,
	{"3 members: lock+unlock", opLock, 1, 1, peers + ",echo", 3, keys},
	{"3 members: event to 1000 connections", opFan, 1000, 1, peers + ",coord-tls", 3, keys},
	{"3 members: create 1x1", opCreate, 1, 1, peers + ",echo", 3, keys},
}

var (
	clusterLock = workload{"3 members: one lock, 32 contenders", opHandover, 32, 1, peers + ",coord-zk,coord-tls", 3, keys}
	httpLock    = workload{"3 members: one lock over HTTP, 12 clients", opWebHandover, 12, 1, "coord-tls", 3, keys}
)

var oneWriter = workload{op: opSet, conns: 1, window: 1, nodes: keys}

// compareAll starts the systems that the workloads need, and measures them. All workloads have the same number of members.
func (b *bench) compareAll(wanted []workload) error {
	running := map[string]*server{}
	t := newTable(b.markdown, "workload", "system", "warm-up", "per second", "between", "p50", "p99", "server µs each")
	for _, w := range wanted {
		var servers []*server
		for _, name := range b.among(w.systems) {
			if name == "echo" && w.members > 1 && b.roundTrip != 0 {
				continue // its members bypass the proxy
			}
			if running[name] == nil {
				s, err := b.startFor(name, w)
				if err != nil {
					return err
				}
				defer b.stop(s)
				running[name] = s
				if err := b.warm(s, w.heavy()); err != nil {
					b.report.fail(fmt.Errorf("first warm-up of %s: %w", name, err))
				}
			}
			servers = append(servers, running[name])
		}
		windows := map[string][]result{}
		for i, m := range b.inTurn(servers, slices.Repeat([]workload{w}, len(servers))) {
			s := servers[i]
			if m.err != nil {
				b.report.fail(fmt.Errorf("%s, %s: %w", w.id, s.name(), m.err))
				continue
			}
			windows[s.name()] = m.windows
			b.show(t, w, s.name(), m)
			b.profile(s, w.id, func(d time.Duration) { s.drive(w, d) })
		}
		t.flush()
		printChange(w.id, windows["coord"], windows["coord-old"])
	}
	return nil
}

// printChange compares two versions window by window. That cancels the changes of the machine's speed, which two medians would keep.
func printChange(id string, now, old []result) {
	if min(len(now), len(old)) < 2 {
		return
	}
	var changes []float64
	for i := range now {
		changes = append(changes, math.Log(now[i].rate()/old[i].rate()))
	}
	mean, stdErr := meanOf(changes)
	fmt.Printf("%s: coord has %.3f times the rate of coord-old (standard error %.3f)\n\n", id, math.Exp(mean), stdErr)
}

// measurement has the windows of one server.
type measurement struct {
	warmUp  time.Duration
	windows []result
	err     error
}

// inTurn warms each server up with its workload, and then measures them in turn, so that a change in the machine's speed affects
// all alike.
func (b *bench) inTurn(servers []*server, loads []workload) []measurement {
	all := make([]measurement, len(servers))
	for i, s := range servers {
		start := time.Now()
		all[i].err = b.warm(s, loads[i])
		all[i].warmUp = time.Since(start)
	}
	for range b.repeats {
		for i, s := range servers {
			if m := &all[i]; m.err == nil {
				r := s.drive(loads[i], b.took)
				m.windows, m.err = append(m.windows, r), r.err()
			}
		}
	}
	return all
}

// meanRate includes the windows with a garbage collection or a checkpoint, which a median would hide.
func (m measurement) meanRate() (mean float64) {
	for _, r := range m.windows {
		mean += r.rate() / float64(len(m.windows))
	}
	return mean
}

// microsEach returns the server's CPU time for each operation.
func (m measurement) microsEach() float64 {
	var total result
	for _, r := range m.windows {
		total.add(r)
	}
	return float64(total.cpu.Microseconds()) / float64(max(total.ops, 1))
}

// show adds the median window of one server to the table and to the report.
func (b *bench) show(t *table, w workload, name string, m measurement) {
	all := slices.SortedFunc(slices.Values(m.windows), func(a, b result) int { return cmp.Compare(a.rate(), b.rate()) })
	median := &all[len(all)/2]
	unit := perSecond
	value := median.rate()
	micros := m.microsEach()
	if w.op == opFan {
		unit = "ms"
		value = millis(median.quantile(.5))
		micros = micros / float64(w.conns*w.window)
	}
	x := b.report.add(w.id, unit, name, value)
	x.micros[name] = x.allMicros.add(name, micros)
	t.row(w.id, name, fmt.Sprintf("%.1f s", m.warmUp.Seconds()), number(median.rate()), number(all[0].rate())+" to "+number(all[len(all)-1].rate()),
		short(median.quantile(.5)), short(median.quantile(.99)), number(micros))
}

func short(d time.Duration) string { return fmt.Sprintf("%.2f ms", millis(d)) }

func millis(d time.Duration) float64 { return d.Seconds() * 1000 }
