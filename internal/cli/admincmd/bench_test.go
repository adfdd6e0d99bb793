package admincmd

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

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
