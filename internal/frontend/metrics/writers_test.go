package metrics

import (
	"net/netip"
	"reflect"
	"testing"
	"testing/synctest"

	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/op"
)

func TestBusyWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := New()
		for i := range 4 * (maxSampled + 1) { // the table fills and empties four times
			m.SampleWrites(frontend.CallerAt(netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)})), writesPerSample, op.OK)
		}

		write := func(rate int, code op.Code, ids ...op.Identity) {
			c := frontend.CallerAt(netip.MustParseAddr("10.0.0.9"))
			c.Auth = append(c.Auth, ids...)
			m.SampleWrites(c, rate*int(writerPeriod.Seconds()), code)
		}
		certificate := op.Identity{Scheme: "x509", ID: "CN=web"}
		write(320, op.Denied, certificate, op.Identity{Scheme: "user", ID: "shop"})
		write(144, op.OK, certificate)
		write(16, op.Denied, certificate)
		write(80, op.OK, op.Identity{Scheme: "digest", ID: "ann:hash"})

		want := []health.BusyWriter{
			{Client: "user:shop", Rate: 320, Addresses: []string{"10.0.0.9"}, Error: "denied"},
			{Client: "x509:CN=web", Rate: 160, Addresses: []string{"10.0.0.9"}},
			{Client: "10.0.0.9", Rate: 80},
		}
		if got := m.BusyWriters(); !reflect.DeepEqual(got, want) {
			t.Errorf("BusyWriters() = %+v, want %+v", got, want)
		}
	})
}

func BenchmarkSampleWrites(b *testing.B) {
	m, c := New(), frontend.CallerAt(netip.MustParseAddr("10.0.0.9"))
	c.Auth = append(c.Auth, op.Identity{Scheme: "user", ID: "shop"})
	for b.Loop() {
		m.SampleWrites(c, 1, op.OK)
	}
}
