// Package coordprom exports the statistics of a coord client as Prometheus metrics. It is a separate package, so that
// other programs don't depend on Prometheus.
//
//	histograms := coordprom.NewHistograms()
//	client, err := coord.Dial(ctx, coord.WithTrace(histograms.Trace))
//	…
//	prometheus.MustRegister(coordprom.New(client), histograms)
//
// # Metrics
//
//   - coord_client_connections: current connections, one for the client and one for each of its sessions.
//   - coord_client_connections_made_total: connections so far. It increases when a lost connection was replaced.
//   - coord_client_sessions, by phase: open sessions. A session in the phase suspended expires soon unless the client
//     can reconnect.
//   - coord_client_lost_total, by kind: lost sessions, locks, terms and so on, as in coord.Stats.
//   - coord_client_requests_total and coord_client_request_seconds_total, by op and outcome: finished requests, and the
//     sum of their durations. For the mean duration, divide the rate of the second by the rate of the first. The
//     outcomes are done, refused (had no effect), decided (failed for a reason in the state, such as a missing node)
//     and unknown (may have taken effect).
//   - coord_client_requests_waiting and coord_client_watches: requests and watches in progress.
//   - coord_client_request_duration_seconds and coord_client_wait_duration_seconds, by op and
//     outcome: the [Histograms]. Only they include requests over HTTP, and the opening and closing
//     of sessions. coord.Call lists the operations.
//
// To register several clients in one registry, add labels that distinguish them with prometheus.WrapRegistererWith.
package coordprom

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/coord-kv/coord/coord"
)

// Source is a *coord.Client.
type Source interface{ Stats() coord.Stats }

// New returns a collector for the metrics of a client. It is safe for concurrent use, and does work only when it is
// collected.
func New(client Source) prometheus.Collector { return collector{client} }

type collector struct{ client Source }

const prefix = "coord_client_"

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(prefix+name, help, labels, nil)
}

var (
	connections = desc("connections", "Connections to members, one for the client and one for each session.")
	made        = desc("connections_made_total", "Connections established so far.")
	sessions    = desc("sessions", "Open sessions by phase.", "phase")
	lost        = desc("lost_total", "Lost sessions, locks, terms and other grants, by kind.", "kind")
	requests    = desc("requests_total", "Finished requests, by operation and outcome.", "op", "outcome")
	seconds     = desc("request_seconds_total", "Total duration of finished requests, by operation and outcome.", "op", "outcome")
	waiting     = desc("requests_waiting", "Requests in progress.")
	watches     = desc("watches", "Watches in progress.")
)

// Describe implements prometheus.Collector.
func (c collector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range [...]*prometheus.Desc{connections, made, sessions, lost, requests, seconds, waiting, watches} {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (c collector) Collect(to chan<- prometheus.Metric) {
	s := c.client.Stats()
	gauge := func(d *prometheus.Desc, v int, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(v), labels...)
	}
	counter := func(d *prometheus.Desc, v float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, v, labels...)
	}
	gauge(connections, s.Connected)
	gauge(waiting, s.Waiting)
	gauge(watches, s.Watches)
	counter(made, float64(s.Connections))
	for phase, n := range s.Sessions {
		gauge(sessions, n, phase.String())
	}
	for kind, n := range s.Lost {
		counter(lost, float64(n), kind)
	}
	for _, r := range s.Requests {
		counter(requests, float64(r.Count), r.Operation, r.Outcome)
		counter(seconds, r.Total.Seconds(), r.Operation, r.Outcome)
	}
}
