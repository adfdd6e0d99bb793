package metrics

import "github.com/prometheus/client_golang/prometheus"

// ObserveBackups adds the metric of scheduled backups. newest returns seconds since 1970, or 0.
func (m *Metrics) ObserveBackups(newest func() int64) {
	m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "coord_backup_last_success_timestamp_seconds",
		Help: "Time of the newest verified backup in backup-dir; 0 if there is none. Only with backup-dir.",
	}, func() float64 { return float64(newest()) }))
}
