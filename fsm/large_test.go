//go:build unix

package fsm

import (
	"flag"
	"io"
	"math/rand/v2"
	"runtime"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
)

var largeNodes = flag.Int("nodes", 1_000_000, "number of nodes for BenchmarkLargeTree")

// shape describes a large tree.
type shape struct {
	name      string
	dir       string // is followed by a number
	children  int    // of each directory
	nameBytes int
	dataBytes int
}

// ClickHouse has paths of 115 bytes, names of 24 and 46 bytes of data on average.
const clickHouseDir = "/clickhouse/tables/131ac5a5-f6aa-4a8f-9827-457a195d2494/shard-0001/replicas/r1/parts-"

var shapes = []shape{
	{"clickhouse", clickHouseDir, 1000, 24, 46},
	{"flat", "/app/lg-0123456789abcdef", 1000, 8, 100},
	{"onedir", clickHouseDir, 1 << 30, 24, 46},
}

// paths returns a function for the path of leaf i. The leaves take turns among the directories, and their names have no order.
func (s shape) paths(nodes int) func(i int) string {
	dirs := max(nodes/s.children, 1)
	var b []byte
	return func(i int) string {
		b = append(strconv.AppendInt(append(b[:0], s.dir...), int64(10_000+i%dirs), 10), '/')
		for k := range s.nameBytes {
			b = append(b, "0123456789abcdef"[uint32(i)*0x9e3779b1>>(28-k%8*4)&15])
		}
		return string(b)
	}
}

// inBatches applies that many operations as a busy member does.
func inBatches(tb testing.TB, m *machine, count int, next func(i int) op.Op) {
	requests := make([]op.Request, 256)
	b := &op.Batch{Wall: 1_800_000_000_000}
	for i := 0; i < count; {
		for b.Requests = b.Requests[:0]; i < count && len(b.Requests) < len(requests); i++ {
			r := &requests[len(b.Requests)]
			r.Op = next(i)
			b.Requests = append(b.Requests, r)
		}
		b.Wall += 10
		done := m.Apply(b)
		if err := done.Results[0].Err; err != nil {
			tb.Fatalf("Apply(%+v): %v", requests[0].Op, err)
		}
		m.Release(done)
		m.View()
	}
}

func (s shape) fill(tb testing.TB, nodes int) *machine {
	m, path := initial(), s.paths(nodes)
	data := make([]byte, s.dataBytes)
	inBatches(tb, m, nodes, func(i int) op.Op { return &op.Create{Path: path(i), Data: data, Parents: i <= nodes/s.children} })
	return m
}

// BenchmarkLargeTree reports memory and processor time for each node or operation, without packing and with all leaves packed. The
// times include the garbage collector. Run it with -benchtime 1x.
func BenchmarkLargeTree(b *testing.B) {
	for _, s := range shapes {
		b.Run(s.name+"/table", func(b *testing.B) { s.measure(b, never) })
		b.Run(s.name+"/packed", func(b *testing.B) { s.measure(b, 0) })
	}
}

func (s shape) measure(b *testing.B, threshold int) {
	packFrom(b, threshold)
	nodes, path := *largeNodes, s.paths(*largeNodes)
	runtime.GC()
	base := memStats()
	cost := func(what string, count int, f func()) {
		before, start := memStats(), processorTime()
		f()
		b.ReportMetric(float64(processorTime()-start)/float64(count), "ns/"+what)
		b.ReportMetric(float64(memStats().TotalAlloc-before.TotalAlloc)/float64(count), "B/"+what)
	}
	memory := func(when string) {
		runtime.GC()
		now := memStats()
		b.ReportMetric(float64(now.HeapAlloc-base.HeapAlloc)/float64(nodes), "live-B/"+when)
		b.ReportMetric(float64(now.HeapInuse-base.HeapInuse)/float64(nodes), "span-B/"+when)
		b.ReportMetric(float64(now.HeapObjects-base.HeapObjects)/float64(nodes), "objects/"+when)
	}
	var m *machine
	cost("create", nodes, func() { m = s.fill(b, nodes) })
	memory("created")
	cost("collected", nodes, runtime.GC)
	random, data := rand.New(rand.NewPCG(1, 2)), make([]byte, s.dataBytes)
	cost("set", nodes/2, func() {
		inBatches(b, m, nodes/2, func(int) op.Op { return &op.Set{Path: path(random.IntN(nodes)), Data: data, If: op.Always} })
	})
	runtime.GC()
	cost("get", nodes/4, func() {
		for range nodes / 4 {
			if res := m.Read(&op.Get{Path: path(random.IntN(nodes))}, nil); res.Err != nil {
				b.Fatal(res.Err)
			}
		}
	})
	cost("written", nodes, func() { m.View().WriteTo(io.Discard) })
	file := checkpoint(b, m)
	m = nil
	runtime.GC()
	base = memStats()
	cost("loaded", nodes, func() {
		var err error
		if m, err = restore(file); err != nil {
			b.Fatal(err)
		}
	})
	memory("loaded")
	runtime.KeepAlive(m)
	runtime.KeepAlive(file)
}

func memStats() (s runtime.MemStats) {
	runtime.ReadMemStats(&s)
	return s
}

// processorTime depends less on other processes than the clock does.
func processorTime() time.Duration {
	var r syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &r)
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}
