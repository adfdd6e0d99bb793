package undo_test

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/history/undo"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/op"
)

// TestListsAllChanges: the plan names exactly the nodes that the undo writes, and the result has
// their number. Each case deletes nodes, and its name is the path of the undo.
func TestListsAllChanges(t *testing.T) {
	for root, lose := range map[string]func(*rig){
		"/a/b/c": func(r *rig) {
			r.do(put("/a/b/c/d", "x"))
			r.remove("/a")
		},
		"/config/own/eu": func(r *rig) {
			r.do(put("/config/own", `{"version":3}`))
			r.do(put("/config/own/eu", "on"))
			r.remove("/config/own")
		},
		"/config/c/k": func(r *rig) {
			for i := range appconfig.KeptCount {
				values := map[string]*string{"k": new(fmt.Sprint(i))}
				appconfig.New(r.Guest()).Commit(ctx, "c", appconfig.Change{Values: values})
			}
			r.remove("/config/c/k")
		},
		"/queues": func(r *rig) {
			for _, name := range []string{"a", "b"} {
				q, _ := queue.New(r.Guest(), name)
				q.Configure(ctx, queue.Limits{Items: 50, Bytes: 5000})
				q.Push(ctx, nil, 0)
			}
			r.do(put("/queues/a/failed/99-0000000007/about", "{}"))
			r.remove("/queues/a")
			r.remove("/queues/b")
			q, _ := queue.New(r.Guest(), "b")
			q.Push(ctx, nil, 0)
		},
		"/queues/q": func(r *rig) {
			q, _ := queue.New(r.Guest(), "q")
			id, _ := q.PushWith(ctx, nil, queue.Pushing{Delay: time.Hour})
			r.remove("/queues/q/items/" + id)
		},
		"/once": func(r *rig) {
			job, _ := once.New(r.Open(), "j")
			run, _ := job.Begin(ctx, "me", time.Hour, false)
			run.End(ctx, "done", false)
			r.remove("/once/j/period")
		},
		"/locks/l": func(r *rig) {
			l, _ := lock.NewLock(r.Open(), lock.Spec{Name: "l"})
			l.Acquire(ctx)
			r.do(put("/locks/l/own/data", "x"))
			r.remove("/locks/l")
		},
	} {
		r := newRig(t, 1, 16<<20)
		lose(r)
		u, _ := r.undoOf(r.reader().Deleted(ctx, root, r.first, r.last))

		listed, written := map[string]bool{}, map[string]bool{}
		u.Plan(ctx, func(changes []undo.Change) error {
			for _, c := range changes {
				listed[lineOf(c.Path)] = true
			}
			return nil
		})

		before := r.View()
		r.changed = func(_ *op.Request, changes []fsm.Replaced) {
			for _, c := range changes {
				written[lineOf(c.Path)] = true
			}
		}
		report, err := u.Apply(ctx, func(int, int) {})
		for _, n := range r.nodes(root) {
			old, _ := before.Usage(n.Path)
			if now, _ := r.View().Usage(n.Path); now.Quota != old.Quota {
				written[n.Path] = true
			}
		}

		if err != nil || len(written) == 0 || !maps.Equal(listed, written) || report.Changes() != len(listed) {
			t.Errorf("the undo of %s returns %d changes, %v\nlisted  %v\nwritten %v", root, report.Changes(), err, listed, written)
		}
	}
}

// lineOf returns the same text for an item and its delay, which have one line with the old id.
func lineOf(path string) string {
	if role, dir, _ := queue.RoleOf(path); role == queue.Waiting || role == queue.Claim {
		return "the item of " + dir
	}
	return path
}
