package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/coord-kv/coord/op"
)

// ObserveBackups adds the metric of scheduled backups. newest returns seconds since 1970, or 0.
func (m *Metrics) ObserveBackups(newest func() int64) {
	m.newestBackup.Store(&newest)
	m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "coord_backup_last_success_timestamp_seconds",
		Help: "Time of the newest verified backup in backup-dir; 0 if there is none. Only with backup-dir.",
	}, func() float64 { return float64(newest()) }))
}

// LastBackup returns the time of the last scheduled backup, or 0 before the first, and whether the
// member has a schedule.
func (m *Metrics) LastBackup() (at op.Time, scheduled bool) {
	newest := m.newestBackup.Load()
	if newest == nil {
		return 0, false
	}
	return op.Time((*newest)() * 1000), true
}
