package undo_test

import (
	"maps"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/internal/recipe/shard"
)

func (r *rig) runJob(status string) error {
	job, _ := once.New(r.Open(), "j")
	run, err := job.Begin(ctx, "me", time.Hour, false)
	if err != nil {
		return err
	}
	return run.End(ctx, status, false)
}

func (r *rig) commit(value string) {
	appconfig.New(r.Guest()).Commit(ctx, "c", appconfig.Change{Values: map[string]*string{"k": &value}})
}

// A recipe that lacks some of its nodes must not be rolled back as plain data.
func TestRollbackLeavesRecipes(t *testing.T) {
	for _, test := range []struct {
		name, root string
		use        func(r *rig, round string)
	}{
		{"job between its periods", "/once", func(r *rig, round string) {
			r.runJob(round)
			r.remove("/once/j/period")
		}},
		{"configuration without its versions", "/config", func(r *rig, round string) {
			r.commit(round)
			r.remove("/config/c/.history")
		}},
		{"configuration with other data", "/config", func(r *rig, round string) {
			r.commit(round)
			r.do(put("/config/c", "hello"))
		}},
		{"double barrier of kazoo", "/double-barriers", func(r *rig, round string) {
			r.do(put("/double-barriers/k/ready", ""))
			if round == "second" {
				r.remove("/double-barriers/k/ready")
			}
		}},
		{"set of shards with another count", "/shards", func(r *rig, round string) {
			set, _ := shard.New(r.Open(), "s")
			set.Remove(ctx)
			if w, _ := set.Join(ctx, len(round), "w", ""); round == "first" {
				set.Leave(ctx, w)
			}
		}},
		{"data in a lock", "/locks", func(r *rig, round string) {
			if round == "first" {
				l, _ := lock.NewLock(r.Open(), lock.Spec{Name: "l"})
				l.Acquire(ctx)
			}
			r.do(put("/locks/l/cursor", round))
		}},
	} {
		r := newRig(t, 1, 16<<20)
		test.use(r, "first")
		zxid := r.View().Zxid()
		test.use(r, "second")
		want := r.contents(test.root)

		u, err := r.undoOf(r.reader().At(ctx, test.root, true, history.Moment{Zxid: zxid}))
		if err != nil {
			t.Fatal(err)
		}
		_, err = u.Apply(ctx, func(int, int) {})

		if got := r.contents(test.root); !maps.Equal(got, want) {
			t.Errorf("%s: the undo returns %v, and leaves %v; want %v", test.name, err, got, want)
		}
	}
}

// The name of the own node sorts between those of the record and the period.
func TestJobWithOwnNode(t *testing.T) {
	r := newRig(t, 1, 16<<20)
	r.runJob("done")
	r.do(put("/once/j/notes", "x"))
	r.remove("/once/j")

	if report, err := r.bringBack("/once/j"); err != nil || report.Changes() != 4 {
		t.Errorf("the undo returns %+v, %v; want 4 changes", report, err)
	}
	if r.runJob("again") == nil {
		t.Error("after the undo, the job has run twice in its period")
	}
}
