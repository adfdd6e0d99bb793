package gcpace

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/limits/budget"
)

func TestGauge(t *testing.T) {
	var now usage
	g := gauge{budget: budget.Of(1000 << 20), read: func() usage { return now }}
	for _, step := range []struct {
		name         string
		used, pinned int64 // MiB; the limit of the collector is 800
		want         budget.Pressure
	}{
		{"many gaps", 300, 790, budget.Roomy},
		{"little room", 750, 790, budget.Tight},
		{"a burst", 840, 840, budget.Tight},
		{"after it", 600, 790, budget.Roomy},
		{"growth", 840, 840, budget.Tight},
		{"that lasts", 840, 840, budget.Full},
		{"a deletion", 600, 790, budget.Roomy},
		{"gaps up to the limit", 400, 820, budget.Tight},
		{"that stay", 400, 820, budget.Tight},
		{"gaps far beyond it", 400, 870, budget.Tight},
		{"that stay", 400, 870, budget.Full},
	} {
		now = usage{step.used << 20, step.pinned << 20, 800 << 20}
		if got := g.measure().Pressure; got != step.want {
			t.Errorf("%s: the pressure is %d, want %d", step.name, got, step.want)
		}
	}
}

// Under pressure, a member that allocates nothing still collects, and so notices a deletion.
func TestCollectsUnderPressure(t *testing.T) {
	for used, want := range map[int64]bool{100 << 20: false, 750 << 20: true} {
		synctest.Test(t, func(t *testing.T) {
			collected := make(chan struct{})
			g := &gauge{budget: budget.Of(1000 << 20), read: func() usage { return usage{used, used, 800 << 20} }}
			go watch(t.Context(), g, collected, func(Measurement) {})
			before := sum("/gc/cycles/forced:gc-cycles")
			collected <- struct{}{}
			time.Sleep(minPeriod * 3 / 2)
			synctest.Wait()
			if got := sum("/gc/cycles/forced:gc-cycles") > before; got != want {
				t.Errorf("with %d bytes in use, collected = %t, want %t", used, got, want)
			}
		})
	}
}

func TestReadUsage(t *testing.T) {
	runtime.GC()
	before := readUsage()
	live := make([]byte, 32<<20)
	runtime.GC()
	if u := readUsage(); u.used-before.used < 24<<20 || u.pinned < u.used {
		t.Errorf("32 MiB more have changed the usage from %+v to %+v", before, u)
	}
	runtime.KeepAlive(live)
}
