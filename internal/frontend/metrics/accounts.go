package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/coord-kv/coord/internal/limits"
)

// ObserveAccounts adds the metric of the accounts' limits. It names no account, because every team
// may read it. It is absent while fullest returns nil.
func (m *Metrics) ObserveAccounts(fullest func() map[string]limits.AccountUse) {
	d := desc("account_limit_used_ratio", "The largest part of this limit that an account uses; 0 if no account has the limit.", "limit")
	m.registry.MustRegister(prometheus.CollectorFunc(func(ch chan<- prometheus.Metric) {
		accounts := fullest()
		if accounts == nil {
			return
		}

		for i, g := range new(limits.AccountUse).Gauges() {
			var most float64
			for _, use := range accounts {
				most = max(most, use.Gauges()[i].Ratio())
			}
			ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, most, g.Name)
		}
	}))
}
