package applications

import (
	"flag"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/zookeeper/servers"
)

var roundTrip = flag.Duration("round-trip", 20*time.Millisecond, "between the members, for BenchmarkClickHouse")

// BenchmarkClickHouse compares the inserts of two ClickHouse replicas on coord and on ZooKeeper. Both services have three members
// and sync their logs, and the replicas use a follower. The services take turns, so that a change in the machine's speed affects
// both alike, and the median of each counts. It runs once, whatever -benchtime says.
func BenchmarkClickHouse(b *testing.B) {
	const windows, window = 5, 4 * time.Second
	o := servers.Options{Members: 3, Distant: true, Config: []string{"forceSync=yes"}}
	var replicas [2][]*servers.Member
	for i, service := range []*servers.Cluster{servers.Coord(b, o), servers.ZooKeeper(b, o)} {
		replicas[i] = servers.ClickHouse(b, service.Follower().Addr).Members
		for _, r := range replicas[i] {
			eventually(b, r.Query, "create table t (n UInt64) engine ReplicatedMergeTree('/tables/t', '"+r.Name+"') order by n "+
				"settings parts_to_delay_insert = 100000, parts_to_throw_insert = 100000", "")
		}
		insertFor(b, replicas[i], window) // Java compiles meanwhile
		service.Distance.Set(*roundTrip)
	}
	var rates [2][]float64
	for range windows {
		for i := range replicas {
			rates[i] = append(rates[i], insertFor(b, replicas[i], window))
		}
	}
	b.Logf("inserts a second: coord %.0f, ZooKeeper %.0f", rates[0], rates[1])
	median := func(list []float64) float64 { return slices.Sorted(slices.Values(list))[len(list)/2] }
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(rates[0]), "coord/s")
	b.ReportMetric(median(rates[1]), "ZooKeeper/s")
	b.ReportMetric(median(rates[0])/median(rates[1]), "ratio")
}

var lastRow atomic.Int64 // ClickHouse would skip a block that it already has

// insertFor inserts single rows with 16 clients at each replica, and returns the inserts of one second. It then waits until each
// replica has the other's rows, so that this work doesn't count for the other service.
func insertFor(b *testing.B, replicas []*servers.Member, d time.Duration) float64 {
	start, before := time.Now(), lastRow.Load()
	var clients sync.WaitGroup
	for _, r := range slices.Repeat(replicas, 16) {
		clients.Go(func() {
			for time.Since(start) < d && !b.Failed() {
				if _, err := r.Query(fmt.Sprintf("insert into t values (%d)", lastRow.Add(1))); err != nil {
					b.Error(err)
				}
			}
		})
	}
	clients.Wait()
	rate := float64(lastRow.Load()-before) / time.Since(start).Seconds()
	if b.Failed() {
		b.FailNow()
	}
	for _, r := range replicas {
		eventually(b, r.Query, fmt.Sprintf("select count() from t where n > %d", before), fmt.Sprint(lastRow.Load()-before))
	}
	return rate
}
