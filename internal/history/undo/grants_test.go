package undo_test

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/internal/history/undo"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/internal/treefile"
	"github.com/coord-kv/coord/op"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// rollbacks remember the state of root. The result goes back to it without force, unless it is
// refused.
var rollbacks = map[string]func(r *rig, root string) func() error{
	"undo": func(r *rig, root string) func() error {
		then := history.Moment{Zxid: r.View().Zxid()}
		return func() error {
			_, err := must(r.undoOf(r.reader().At(ctx, root, true, then))).Apply(ctx, func(int, int) {})
			if _, refused := errors.AsType[*undo.Refusal](err); refused {
				return nil
			}
			return err
		}
	},
	"import": func(r *rig, root string) func() error { return r.export(root, treefile.Merge) },
	"prune":  func(r *rig, root string) func() error { return r.export(root, treefile.Prune) },
}

// export returns the function that imports the file.
func (r *rig) export(root string, mode treefile.Mode) func() error {
	src := treefile.FromState(root, func(o op.Op) op.Result { return r.View().Read(o, nil) }, func(*treefile.Node) {})
	var text strings.Builder
	if err := treefile.Write(&text, root, src, treefile.YAML); err != nil {
		r.t.Fatal(err)
	}

	return func() error {
		plan := must(must(treefile.Parse("", []byte(text.String()))).Plan(root, src, r.View().Limits(), mode))
		err := plan.CheckRecipes(func(o op.Op) (*op.Result, error) { return r.operator.Read(ctx, o, newest) })
		if _, refused := errors.AsType[*treefile.RecipeError](err); refused {
			return nil
		}

		for _, step := range plan.Steps() {
			err = errors.Join(err, step.Apply(func(o op.Op) error {
				r.do(o)
				return nil
			}))
		}
		return err
	}
}

// below returns the mzxids of all nodes below dir.
func (r *rig) below(dir string) map[string]op.Zxid {
	all := map[string]op.Zxid{}
	for _, n := range r.View().Read(&op.Subtree{Path: dir}, nil).Nodes {
		all[n.Path] = n.Stat.Mzxid
	}
	delete(all, dir)
	return all
}

func (r *rig) loseLock(dir string, options lock.Options) {
	holder := r.Open()
	must(must(lock.NewLock(holder, lock.Spec{Name: dir, Options: options})).Acquire(ctx))
	r.Expire(holder)
}

func (r *rig) candidate(dir, id string) *lock.Election {
	return must(lock.NewElection(r.Open(), lock.Candidacy{Name: dir, ID: id}))
}

func (r *rig) beginRun() {
	must(must(once.New(r.Open(), "j")).Begin(ctx, "me", time.Hour, false))
}

func TestRollbacksKeepGrants(t *testing.T) {
	anywhere := []string{"/app/x", "/locks/x", "/elections/x", "/queues/q/x", "/counters/c/x", "/config/c/x"}
	for name, test := range map[string]struct {
		dirs  []string
		grant func(r *rig, dir string)
	}{
		"lock":         {anywhere, func(r *rig, dir string) { must(must(lock.NewLock(r.Open(), lock.Spec{Name: dir})).Acquire(ctx)) }},
		"delay":        {anywhere, func(r *rig, dir string) { r.loseLock(dir, lock.Options{Delay: time.Hour}) }},
		"mutex delay":  {anywhere, func(r *rig, dir string) { r.loseLock(dir, lock.Options{Delay: time.Hour, Scheme: "curator-mutex"}) }},
		"kazoo delay":  {anywhere, func(r *rig, dir string) { r.loseLock(dir, lock.Options{Delay: time.Hour, Scheme: "kazoo"}) }},
		"minimum hold": {anywhere, func(r *rig, dir string) { r.loseLock(dir, lock.Options{AtLeast: time.Hour}) }},
		"term":         {anywhere, func(r *rig, dir string) { must(r.candidate(dir, "a").Campaign(ctx)) }},
		"transfer": {anywhere, func(r *rig, dir string) {
			must(r.candidate(dir, "a").Campaign(ctx))
			next := r.Go(func() { r.candidate(dir, "b").Campaign(ctx) })
			r.t.Cleanup(func() { r.Kill(next) })
			r.Settle()
			must(lock.Transfer(ctx, r.operator, dir, "b", "ops"))
		}},
		"run": {[]string{"/once/j"}, func(r *rig, _ string) { r.beginRun() }},
		"item": {[]string{"/queues/new"}, func(r *rig, dir string) {
			r.do(put(dir+"/items/50-0000000000", "job"))
			must(r.Open().Do(ctx, &op.Create{Path: dir + "/claims/50-0000000000", Kind: op.Ephemeral, Parents: true}))
		}},
	} {
		for how, remember := range rollbacks {
			for _, dir := range test.dirs {
				for _, variant := range []struct{ existed, history bool }{{}, {true, false}, {false, true}, {true, true}} {
					t.Run(fmt.Sprintf("%s %s %s %+v", name, how, dir, variant), func(t *testing.T) {
						r := newRig(t, 1, 1<<20)
						r.commit("v")
						for _, path := range []string{"/queues/q/items", "/queues/q/claims", "/counters/c", op.Parent(dir) + "/own"} {
							r.do(put(path, "1"))
						}
						if variant.existed {
							r.do(put(dir, "old"))
						}
						back := remember(r, op.Parent(dir))

						test.grant(r, dir)
						if !variant.history {
							r.remove("/history")
						}
						want := r.below(dir)

						if err := back(); err != nil || len(want) == 0 || !maps.Equal(r.below(dir), want) {
							t.Errorf("the rollback returns %v, and leaves %v; want %v", err, r.below(dir), want)
						}
					})
				}
			}
		}
	}
}

func TestRollbacksOfDataThatResemblesLocks(t *testing.T) {
	for how, remember := range rollbacks {
		r := newRig(t, 1, 1<<20)
		must(r.Open().Do(ctx, &op.Create{Path: "/app/workers/lock-", Kind: op.Ephemeral, Sequence: true, Parents: true}))
		r.loseLock("/app/delayed", lock.Options{Delay: time.Hour})
		write := func(value string) {
			for _, path := range []string{"/app/workers", "/app/delayed/cursor", "/app/lock-0000000001"} {
				r.do(put(path, value))
			}
			for _, path := range []string{"/app/at-least", "/app/block-0000000001"} {
				r.do(&op.Create{Path: path, Data: []byte(value), Kind: op.TTL, TTL: time.Hour, Replace: true})
			}
		}

		write("right")
		want, back := r.contents("/app"), remember(r, "/app")
		write("wrong")

		if err := back(); err != nil || !maps.Equal(r.contents("/app"), want) {
			t.Errorf("the %s returns %v, and leaves %v; want %v", how, err, r.contents("/app"), want)
		}
	}
}

func TestRunBeginsAfterThePlan(t *testing.T) {
	r := newRig(t, 1, 1<<20)
	r.do(put("/once/own", "x"))
	then := history.Moment{Zxid: r.View().Zxid()}
	r.runJob("done")
	r.remove("/once/j")

	u, views := must(r.undoOf(r.reader().At(ctx, "/once", true, then))), 0
	u.View = func() (*fsm.View, error) {
		views++
		if views == 2 {
			r.beginRun()
		}
		return r.View(), nil
	}

	if _, err := u.Apply(ctx, func(int, int) {}); r.below("/once")["/once/j/period"] == 0 {
		t.Errorf("the undo returns %v, and leaves %v; want the period of the run", err, r.below("/once"))
	}
}
