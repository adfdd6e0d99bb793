package coordprom

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/protocol/errcode"
)

// Histograms is a collector for the durations of requests and waits. It is safe for concurrent use,
// also by several clients. Paths and names are no labels, so the number of series is bounded.
type Histograms struct{ requests, waits *prometheus.HistogramVec }

// NewHistograms returns empty histograms. Pass their Trace to coord.WithTrace, and register them.
func NewHistograms() *Histograms {
	histogram := func(name, help string, buckets ...float64) *prometheus.HistogramVec {
		opts := prometheus.HistogramOpts{Name: prefix + name, Help: help, Buckets: buckets}
		return prometheus.NewHistogramVec(opts, []string{"op", "outcome"})
	}
	return &Histograms{
		requests: histogram("request_duration_seconds", "Duration of requests, with their retries.",
			.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10),
		waits: histogram("wait_duration_seconds", "Duration of waits, such as that for a lock.",
			.001, .005, .025, .1, .25, 1, 2.5, 10, 30, 60, 300, 1800, 3600),
	}
}

// Trace is a coord.Trace.
func (h *Histograms) Trace(ctx context.Context, call coord.Call) (context.Context, func(error)) {
	durations, began := h.requests, time.Now()
	if call.Wait {
		durations = h.waits
	}
	return ctx, func(err error) {
		took := time.Since(began)
		durations.WithLabelValues(call.Operation, errcode.OutcomeNames[errcode.OutcomeOf(err)]).Observe(took.Seconds())
	}
}

// Describe implements prometheus.Collector.
func (h *Histograms) Describe(to chan<- *prometheus.Desc) {
	h.requests.Describe(to)
	h.waits.Describe(to)
}

// Collect implements prometheus.Collector.
func (h *Histograms) Collect(to chan<- prometheus.Metric) {
	h.requests.Collect(to)
	h.waits.Collect(to)
}
