package cli

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestBench: each benchmark measures something, nothing fails, and nothing is left behind.
func TestBench(t *testing.T) {
	url := startMember(t)
	for _, what := range []string{"write", "read", "watch", "lock", "handover"} {
		r := execute(t.Context(), "", "bench", what, "-e", url, "-o", "json", "-q", "--duration", "50ms",
			"--connections", "2", "--in-flight", "3", "--keys", "10", "--consistency", "bounded:1m")
		var got struct {
			What       string
			Operations int
			Failed     int
			Bottleneck string
			PerSecond  float64 `json:"per_second"`
		}
		if err := json.Unmarshal([]byte(r.out), &got); err != nil || r.code != 0 {
			t.Fatalf("bench %s: %v\n%s", what, err, r.show())
		}
		if got.What != what || got.Operations == 0 || got.Failed != 0 || got.PerSecond <= 0 || got.Bottleneck == "" {
			t.Errorf("bench %s: %+v", what, got)
		}
		if r := execute(t.Context(), "", "stat", "/coord-bench", "-e", url); r.code != exitNotFound {
			t.Errorf("bench %s left something behind:\n%s", what, r.show())
		}
	}
}

func TestBottleneck(t *testing.T) {
	const ms = time.Millisecond
	for want, l := range map[string]benchLimits{
		"the disk: 200 syncs a second": {member: "n1", sync: 5 * ms, diskBusy: 0.9},
		"the network":                  {member: "n1", sync: ms, diskBusy: 0.1, roundTrip: ms, peerTrip: 8 * ms},
		"this program":                 {member: "n1", clientBusy: 0.95},
		"probably the processor":       {member: "n1", sync: ms, diskBusy: 0.2},
		"the cluster":                  {},
	} {
		if got := l.bottleneck(10*ms, new(bench).networkTime("write", &l)); !strings.HasPrefix(got, want) {
			t.Errorf("%+v: %s, want %s", l, got, want)
		}
	}
}

func TestHistogram(t *testing.T) {
	const ms = time.Millisecond
	got := fmt.Sprint(histogram([]time.Duration{ms + 1, 2 * ms, 2 * ms, 2 * ms, 6 * ms})[1:])
	if want := "[[2ms  80.0% " + strings.Repeat("#", 40) + "] [5ms   0.0% ] [10ms  20.0% ##########]]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
