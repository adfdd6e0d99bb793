package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/coord-kv/coord/internal/frontend"
)

// poolCollector reads the pools at each scrape. No label names a client, because clients could then create any number of
// series.
type poolCollector struct {
	pools                                []*frontend.Pool
	total, used, largest, refused, waits *prometheus.Desc
}

func newPoolCollector(pools []*frontend.Pool) *poolCollector {
	return &poolCollector{
		pools:   pools,
		total:   desc("capacity", "What all clients of this member may hold together; one client alone may hold half.", "resource"),
		used:    desc("capacity_used", "What all clients of this member hold.", "resource"),
		largest: desc("capacity_largest_share", "The largest amount that one client holds.", "resource"),
		refused: desc("capacity_refusals_total", "Refusals because of the per-client limit (share), or because of the use of others (full).", "resource", "reason"),
		waits:   desc("capacity_waits_total", "Times that a connection of the ZooKeeper port had to wait because its client was at a per-client limit.", "resource"),
	}
}

// Describe implements [prometheus.Collector].
func (c *poolCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{c.total, c.used, c.largest, c.refused, c.waits} {
		ch <- d
	}
}

// Collect implements [prometheus.Collector].
func (c *poolCollector) Collect(ch chan<- prometheus.Metric) {
	for _, p := range c.pools {
		send := func(d *prometheus.Desc, kind prometheus.ValueType, v int64, labels ...string) {
			ch <- prometheus.MustNewConstMetric(d, kind, float64(v), append([]string{p.Name}, labels...)...)
		}
		u := p.Usage()
		send(c.total, prometheus.GaugeValue, u.Total)
		send(c.used, prometheus.GaugeValue, u.Used)
		send(c.largest, prometheus.GaugeValue, u.Largest)
		send(c.waits, prometheus.CounterValue, u.Waits)
		send(c.refused, prometheus.CounterValue, u.Over, "share")
		send(c.refused, prometheus.CounterValue, u.Full, "full")
	}
}
