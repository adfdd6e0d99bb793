package metrics

import (
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
)

// TestAppliedTimes: the time of an event is that of the first batch that contains it, as far back as the ring goes.
func TestAppliedTimes(t *testing.T) {
	var p appliedTimes
	at := func(n int) time.Time { return time.Unix(int64(n), 0) }
	for n := 1; n <= 3000; n++ {
		p.add(op.Zxid(2*n), at(n))
		p.add(op.Zxid(2*n), at(n+10_000)) // ignored
	}
	for z, want := range map[op.Zxid]int{6000: 3000, 5999: 3000, 5998: 2999, 3956: 1978} {
		if got, ok := p.of(z); !ok || !got.Equal(at(want)) {
			t.Errorf("%d: %v %v, not %v", z, got, ok, at(want))
		}
	}
	for _, z := range []op.Zxid{6001, 2, 3954} {
		if got, ok := p.of(z); ok {
			t.Errorf("%d: %v", z, got)
		}
	}
}
