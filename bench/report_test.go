package main

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/pprof/profile"
)

// The best peer has the highest rate, or the lowest cost. Limits such as the echo server aren't peers.
func TestPublish(t *testing.T) {
	var r report
	for system, v := range map[string]float64{"coord": 30_049, "etcd": 10_000, "zookeeper": 20_000, "echo": 90_000} {
		r.add("rate & more", perSecond, system, v)
		r.add("time", "ms", system, v/1000)
	}
	r.costs = append(r.costs, costOf("sets", &profile.Profile{DurationNanos: 8, Sample: []*profile.Sample{
		stack(1, "runtime.mallocgc", "coord/fsm.set"), stack(3, "coord/fsm.set", "coord/internal/cluster/replica.apply"),
	}}))
	docs := t.TempDir()
	os.Mkdir(filepath.Join(docs, "images"), 0o700)
	os.WriteFile(filepath.Join(docs, "performance.md"), []byte(strings.Repeat(beginMark+"outdated"+endMark+" kept", 2)), 0o600)
	if err := r.publish(docs); err != nil {
		t.Fatal(err)
	}
	page, _ := os.ReadFile(filepath.Join(docs, "performance.md"))
	want := `| rate & more | 1/s | 30,000 | 20,000 | 10,000 | 90,000 | ZooKeeper | 1.50 × |
| time | ms | 30 | 20 | 10 | 90 | etcd | 0.33 × |
` + endMark + " kept"
	if !strings.Contains(string(page), want) || strings.Contains(string(page), "outdated") {
		t.Errorf("got\n%s\nwant\n%s", page, want)
	}
	if want := "| sets | 0.50 | 0.00 | 0.00 | 0% | 25% | 0% | 0% | 0% | 0% | 75% | 0% | 0% |\n" + endMark + " kept"; !strings.HasSuffix(string(page), want) {
		t.Errorf("got\n%s\nwant\n%s", page, want)
	}
	var plot struct {
		Texts []string `xml:"text"`
	}
	svg, _ := os.ReadFile(filepath.Join(docs, "images", "performance.svg"))
	if err := xml.Unmarshal(svg, &plot); err != nil || !strings.Contains(strings.Join(plot.Texts, "|"), "rate & more|1.5 ×|time|0.3 ×") {
		t.Errorf("%v in\n%s", err, svg)
	}
}

func stack(nanos int64, functions ...string) *profile.Sample {
	at := new(profile.Location)
	for _, name := range functions {
		at.Line = append(at.Line, profile.Line{Function: &profile.Function{Name: name}})
	}
	return &profile.Sample{Value: []int64{1, nanos}, Location: []*profile.Location{at}}
}
