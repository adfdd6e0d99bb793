package metrics

import (
	"regexp"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
)

// Process returns the collectors of the standard process_* and go_* series. New leaves them out, because a program that embeds a member
// usually has them in its own registry, and a series can't be gathered twice.
func Process() []prometheus.Collector {
	// The default series include garbage, which follows the load (see package gcpace). Only the live heap shows a leak.
	liveHeap := collectors.GoRuntimeMetricsRule{Matcher: regexp.MustCompile(`^/gc/heap/live:bytes$`)}
	return []prometheus.Collector{
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(liveHeap)),
	}
}
