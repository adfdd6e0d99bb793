package metrics

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/op"
)

// A loop of writes is slower than one of reads, so the sample is denser. The period is short, so
// that an operator soon sees the effect of a rate.
const (
	writesPerSample = 16
	writerPeriod    = 15 * time.Second
)

// SampleWrites is called for each answered request that tried to write, except keep-alives. It
// counts as at least one write. Most calls only draw a random number.
func (m *Metrics) SampleWrites(by *frontend.Caller, writes int, code op.Code) {
	samples := (max(1, writes) + int(rand.Uint32()%writesPerSample)) / writesPerSample
	if samples == 0 {
		return
	}

	name, address := writerOf(by)
	for range samples {
		m.writers.add(name, address, code)
	}
}

// writerOf prefers the account, because a rate applies to it. A digest identity is never the name:
// a caller can make up any number of them, and they contain the hash of a password.
func writerOf(c *frontend.Caller) (name, address string) {
	find := func(scheme string) string {
		for _, id := range c.Auth {
			if id.Scheme == scheme {
				return id.ID
			}
		}
		return ""
	}

	for _, scheme := range [...]string{"user", "x509", "sasl"} {
		if id := find(scheme); id != "" {
			return frontend.Label(scheme + ":" + id), find("ip")
		}
	}
	return c.Client.Value(), ""
}

// BusyWriters returns the clients that wrote most in the last 15 to 30 seconds, the busiest first.
// The caller must remove what its client may not see.
func (m *Metrics) BusyWriters() (all []health.BusyWriter) {
	sums, seconds := m.writers.sums()
	for name, t := range sums {
		w := health.BusyWriter{Client: name, Rate: t.samples * writesPerSample / seconds, Addresses: t.senders}
		most := t.samples / 2
		for code, n := range t.failed {
			if n > most {
				w.Error, most = code.String(), n
			}
		}
		all = append(all, w)
	}

	slices.SortFunc(all, func(a, b health.BusyWriter) int {
		return cmp.Or(cmp.Compare(b.Rate, a.Rate), cmp.Compare(a.Client, b.Client))
	})
	return all[:min(len(all), maxHot)]
}
