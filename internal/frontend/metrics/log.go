package metrics

import "github.com/prometheus/client_golang/prometheus"

// ObserveDroppedLines adds the metric of the lines that one log has lost.
func (m *Metrics) ObserveDroppedLines(log string, dropped func() uint64) {
	m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "coord_log_dropped_lines_total", ConstLabels: prometheus.Labels{"log": log},
		Help: "Lines of the member's log or the audit log that standard error didn't take.",
	}, func() float64 { return float64(dropped()) }))
}
