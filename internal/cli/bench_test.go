package cli

import (
	"encoding/json"
	"testing"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/test/testenv"
)

// TestBench: each benchmark measures something, nothing fails, and nothing is left behind.
func TestBench(t *testing.T) {
	testenv.Long(t)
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
		if r := execute(t.Context(), "", "stat", "/coord-bench", "-e", url); r.code != command.ExitNotFound {
			t.Errorf("bench %s left something behind:\n%s", what, r.show())
		}
	}
}

// TestBenchManyKeys: keys are created and deleted in transactions that fit the limits of the cluster.
func TestBenchManyKeys(t *testing.T) {
	url := startMember(t)
	execute(t.Context(), "", "limits", "txn_ops=300", "-e", url)
	if r := execute(t.Context(), "", "bench", "read", "-e", url, "--duration", "1ms", "--connections", "1", "--keys", "11000"); r.code != 0 {
		t.Fatal(r.show())
	}
	r := execute(t.Context(), "", "create", "/after", "--endpoints", url, "-o", "json")
	var after struct {
		Stat struct {
			Czxid int `json:",string"`
		}
	}
	if err := json.Unmarshal([]byte(r.out), &after); err != nil || after.Stat.Czxid < 80 || after.Stat.Czxid > 200 {
		t.Errorf("want about 90 writes (%v):\n%s", err, r.show())
	}
	if r := execute(t.Context(), "", "stat", "/coord-bench", "-e", url); r.code != command.ExitNotFound {
		t.Errorf("something is left:\n%s", r.show())
	}
}
