package main

import (
	"strings"
	"testing"

	"github.com/google/pprof/profile"
)

func TestSampleCountsForFirstPart(t *testing.T) {
	r := report{costs: []cost{costOf("sets", &profile.Profile{DurationNanos: 8, Sample: []*profile.Sample{
		stack(1, "runtime.mallocgc", "coord/fsm.set"), stack(3, "coord/fsm.set", "coord/internal/cluster/replica.apply"),
	}})}}
	var out strings.Builder
	r.printCosts(&out, true)
	if want := "| sets | 0.50 | 0.00 | 0.00 | 0% | 25% | 0% | 0% | 0% | 0% | 75% | 0% | 0% |\n"; !strings.HasSuffix(out.String(), want) {
		t.Errorf("got\n%s\nwant\n%s", &out, want)
	}
}

func stack(nanos int64, functions ...string) *profile.Sample {
	at := new(profile.Location)
	for _, name := range functions {
		at.Line = append(at.Line, profile.Line{Function: &profile.Function{Name: name}})
	}
	return &profile.Sample{Value: []int64{1, nanos}, Location: []*profile.Location{at}}
}
