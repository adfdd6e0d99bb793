package admincmd

import (
	"context"
	"fmt"
	"net/http"
	"runtime"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/cli/command"
)

// benchLimits are the limits of disk, network and this program during a measurement.
type benchLimits struct {
	roundTrip  time.Duration // to a member, without load
	clientBusy float64       // the part of its processors that this program used

	// From the metrics of one member.
	member   string // "" if they couldn't be read
	sync     time.Duration
	diskBusy float64       // the part of the time in which it synced its log
	peerTrip time.Duration // mean round trip to the other members
}

// observe begins to measure the limits. Call end when the load has ended.
func (b *bench) observe(ctx context.Context) (end func(*tally)) {
	trips := make([]time.Duration, 9)
	for i := range trips {
		start := time.Now()
		b.control.Get(ctx, b.dir, coord.Eventual())
		trips[i] = time.Since(start)
	}
	slices.Sort(trips)
	member, before := b.scrape(ctx)
	idle, total := processorTime()
	return func(t *tally) {
		idleNow, totalNow := processorTime()
		l := &t.limits
		l.roundTrip, l.clientBusy = trips[len(trips)/2], 1-(idleNow-idle)/max(totalNow-total, 1e-9)
		same, after := b.scrape(ctx)
		if same != member {
			return
		}
		const syncs, peers = "coord_wal_fsync_duration_seconds", "coord_raft_peer_round_trip_seconds"
		synced := after[syncs+"_sum"] - before[syncs+"_sum"]
		l.member, l.diskBusy = member, min(1, synced/t.took.Seconds())
		l.sync = time.Duration(1e9 * synced / max(1, after[syncs+"_count"]-before[syncs+"_count"]))
		l.peerTrip = time.Duration(1e9 * before[peers+"_sum"] / max(1, before[peers+"_count"]))
	}
}

// scrape returns the metrics of a member, summed over their labels.
func (b *bench) scrape(ctx context.Context) (member string, sums map[string]float64) {
	ctx, cancel := context.WithTimeout(ctx, b.Timeout)
	defer cancel()
	a, err := b.control.Do(ctx, &coord.Request{Method: http.MethodGet, Path: spec.ShowMetrics.Path})
	if err != nil {
		return "", nil
	}
	sums = map[string]float64{}
	for line := range strings.Lines(string(a.Body)) {
		if words := strings.Fields(line); len(words) == 2 {
			name, _, _ := strings.Cut(words[0], "{")
			v, _ := strconv.ParseFloat(words[1], 64)
			sums[name] += v
		}
	}
	return a.Header.Get("Coord-Served-By"), sums
}

func processorTime() (idle, total float64) {
	runtime.GC() // only a collection updates these metrics
	s := []metrics.Sample{{Name: "/cpu/classes/idle:cpu-seconds"}, {Name: "/cpu/classes/total:cpu-seconds"}}
	metrics.Read(s)
	return s[0].Value.Float64(), s[1].Value.Float64()
}

// bottleneck names what takes most of the time. An operation has that latency, and spends that much of it in the network.
func (l *benchLimits) bottleneck(latency, network time.Duration) string {
	switch {
	case l.diskBusy >= 0.5:
		return fmt.Sprintf("the disk: %.0f syncs a second", 1/l.sync.Seconds())
	case 2*network >= latency:
		return fmt.Sprintf("the network: the round trips of an operation take %s", round(network))
	case l.clientBusy >= 0.8:
		return fmt.Sprintf("this program: it was busy %.0f%% of the time on %s", 100*l.clientBusy, phrase.Plural(runtime.GOMAXPROCS(0), "core"))
	case l.member == "":
		return "the cluster; without its metrics, disk and processor can't be told apart"
	}
	return "probably the processor of a member: neither the disk nor the network takes half of the time"
}

// networkTime returns the latency of an operation if only round trips took time.
func (b *bench) networkTime(name string, l *benchLimits) time.Duration {
	write := l.roundTrip + l.peerTrip
	switch {
	case name == "read" && b.Consistency != "" && b.Consistency != "linearizable":
		return l.roundTrip
	case name == "lock":
		return 2 * write
	case name == "handover": // each client waits for the release of all others
		return time.Duration(1+b.connections*b.inFlight) * write
	}
	return write
}

// histogram returns rows for sorted latencies, with bounds of 1, 2 and 5 times a power of ten.
func histogram(waits []time.Duration) [][]string {
	const width = 50 // of 100 %
	rows, done := [][]string{{"UP TO", "SHARE", ""}}, 0
	for decade := 10 * time.Microsecond; done < len(waits); decade *= 10 {
		for _, bound := range []time.Duration{decade, 2 * decade, 5 * decade} {
			below, _ := slices.BinarySearch(waits, bound+1)
			if n := below - done; below > 0 && done < len(waits) {
				bar := strings.Repeat("#", (n*width+len(waits)-1)/len(waits))
				rows = append(rows, []string{bound.String(), fmt.Sprintf("%5.1f%%", 100*float64(n)/float64(len(waits))), bar})
			}
			done = below
		}
	}
	return rows
}

func (b *bench) show(c *cobra.Command, name string, t *tally) error {
	out, l := command.NewPrinter(b.Globals), &t.limits
	rate := float64(len(t.waits)) / t.took.Seconds()
	bottleneck := l.bottleneck(t.quantile(.5), b.networkTime(name, l))
	if b.Output == "json" {
		ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
		out.Encode(map[string]any{
			"what": name, "connections": b.connections, "in_flight": b.inFlight, "operations": len(t.waits), "failed": t.failed,
			"seconds": t.took.Seconds(), "per_second": rate,
			"p50_ms": ms(t.quantile(.5)), "p99_ms": ms(t.quantile(.99)), "p999_ms": ms(t.quantile(.999)), "max_ms": ms(t.quantile(1)),
			"sync_ms": ms(l.sync), "disk_busy": l.diskBusy, "round_trip_ms": ms(l.roundTrip), "peer_round_trip_ms": ms(l.peerTrip),
			"bottleneck": bottleneck,
		})
		return out.Flush()
	}
	out.Table([][]string{
		{"WHAT", "DONE", "FAILED", "PER SECOND", "P50", "P99", "P99.9", "MAX"},
		{name, fmt.Sprint(len(t.waits)), fmt.Sprint(t.failed), fmt.Sprintf("%.0f", rate),
			round(t.quantile(.5)), round(t.quantile(.99)), round(t.quantile(.999)), round(t.quantile(1))},
	})
	if len(t.waits) > 0 {
		out.Line("")
		out.Table(histogram(t.waits))
		out.Line("")
		if l.sync > 0 {
			out.Line("disk:     %s took %s for a sync, and synced %.0f%% of the time", l.member, round(l.sync), 100*l.diskBusy)
		}
		out.Line("network:  a round trip to a member takes %s", round(l.roundTrip))
		if l.peerTrip > 0 {
			out.Line("          a round trip between members has taken %s on average", round(l.peerTrip))
		}
		out.Line("The bottleneck is %s.", bottleneck)
	}
	if err := out.Flush(); err != nil || t.failed == 0 {
		return err
	}
	return b.failed(fmt.Errorf("%d requests failed, the first with: %w", t.failed, t.first))
}

func round(d time.Duration) string { return d.Round(10 * time.Microsecond).String() }
