package member

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// TestOpenChange: each kind of change has a condition with its own way out, which names a disk that is too full.
func TestOpenChange(t *testing.T) {
	x := newCluster(t, 1).nodes[0]
	m, err := Open(x.cfg)
	must(t, err)
	defer m.Close()
	const plenty = 1 << 40
	old := op.MemberProgress{Name: "n2", ID: 2, Role: op.Voter}
	next := func(role op.MemberRole, replaces, behind uint64, free int64) op.MemberProgress {
		return op.MemberProgress{Name: "n2", ID: 3, Role: role, Target: op.Voter, Replaces: replaces, Up: true, Behind: behind, Free: free}
	}
	for _, c := range []struct {
		members         []op.MemberProgress
		problem, repair string
		full            bool
	}{
		{[]op.MemberProgress{next(op.NoRole, 0, 100, plenty)}, "addition", "rm n2", false},
		{[]op.MemberProgress{next(op.Learner, 0, 10, 0)}, "promotion", "rm n2", false}, // it has the data
		{[]op.MemberProgress{old, next(op.Learner, 2, 100, 0)}, "replacement", "replace n2 --cancel", true},
		{[]op.MemberProgress{old}, "removal", "rm n2 --cancel", false},
	} {
		s := op.Status{Ready: true, Committed: 100, CheckpointIndex: 50, CheckpointBytes: 1 << 20, Plan: op.Plan{Members: c.members, WaitingFor: "n2"}}
		m.addConditions(&s)
		if got := s.Conditions; len(got) != 1 || !strings.Contains(got[0].Problem, c.problem) || !strings.HasSuffix(got[0].Repair, c.repair) ||
			strings.Contains(s.Plan.WaitingFor, "disk") != c.full {
			t.Errorf("the %s waits for %s, and has %+v", c.problem, s.Plan.WaitingFor, got)
		}
	}
}

func (x *node) condition(k *condition.Kind) string {
	for _, c := range x.Status().Conditions {
		if c.Problem == k.Problem {
			return c.Cause
		}
	}
	return ""
}

// Members that have each started alone report each other once they get one list. One that waits to be added is no other cluster.
func TestSeveralClusters(t *testing.T) {
	c := newCluster(t, 3)
	list := c.list
	for i, x := range c.nodes[:2] {
		c.list = list[i : i+1]
		x.start()
		x.create("/a")
		x.halt()
	}
	c.list = list
	for _, x := range slices.Backward(c.nodes) {
		x.start()
	}
	n1 := c.nodes[0]
	c.until("n1 reports n2", func() bool { return strings.Contains(n1.condition(condition.SeveralClusters), "n2") })
	if cause := n1.condition(condition.SeveralClusters); strings.Contains(cause, "n3") {
		t.Error(cause)
	}
	n1.create("/b")
}

func TestOptionsDiffer(t *testing.T) {
	testenv.Long(t)
	c := newCluster(t, 2)
	n1, n2 := c.nodes[0], c.nodes[1]
	n1.cfg.Replica.SharedOptions = map[string]string{"a": "1", "b": "1", "new": "1"}
	n2.cfg.Replica.SharedOptions = map[string]string{"a": "1", "b": "2"}
	n1.cfg.Replica.Tick, n2.cfg.Replica.Tick = 20*time.Millisecond, 20*time.Millisecond
	c.start()
	c.until("n1 reports the option", func() bool { return n1.condition(condition.OptionsDiffer) == `b is "1" on n1, but "2" on n2` })
	n2.halt()
	n2.cfg.Replica.SharedOptions = n1.cfg.Replica.SharedOptions
	n2.start()
	n1.create("/a")
	c.until("the condition ends", func() bool { return n1.condition(condition.OptionsDiffer) == "" })
}

// A member whose directory is swapped acknowledges no write that a restart would lose. It serves reads, so that a backup is
// possible, and continues when the directory is back.
func TestSwappedDirectory(t *testing.T) {
	testenv.Long(t)
	dir := filepath.Join(t.TempDir(), "data")
	c := newCluster(t, 1)
	x := c.nodes[0]
	x.cfg.Dir = dir
	x.cfg.Disk = storage.Options{SegmentBytes: 16 << 10}
	x.cfg.Replica.CheckpointBytes = 0
	x.cfg.Replica.ElectionTicks = 1000 // linearizable reads end when a write has waited for ten election timeouts
	c.start()
	x.create("/before")
	must(t, os.Rename(dir, dir+"-old"))
	must(t, os.CopyFS(dir, os.DirFS(dir+"-old")))
	result := make(chan *op.Result, 1)
	go func() { result <- x.Do(t.Context(), &op.Request{Op: &op.Create{Path: "/after"}}) }()
	c.until("the write is held back", func() bool { return len(result) > 0 || x.log.has("couldn't write to the log") })
	c.until("the member reports it", func() bool { return x.condition(condition.DirectoryMoved) != "" })
	_, _, err := x.View(t.Context(), op.ReadOptions{Level: op.Linearizable})
	must(t, err)
	// A write that comes before the suspension waits, and a later one is refused.
	waits := len(result) == 0
	if !waits && (<-result).Err == nil {
		t.Fatal("the write has succeeded")
	}
	must(t, os.RemoveAll(dir))
	must(t, os.Rename(dir+"-old", dir))
	if waits {
		if r := <-result; r.Err != nil && r.Err.Outcome != op.Refused {
			t.Fatal(r.Err)
		}
	}
	x.put("/later", 1)
	c.until("the condition ends", func() bool { return x.condition(condition.DirectoryMoved) == "" })
}
