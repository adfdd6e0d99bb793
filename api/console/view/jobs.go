package view

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/op"
)

type job struct {
	spec.Once
	Concerns []concern `json:"concerns,omitempty"`
}

func readJob(ctx context.Context, x handler.Request, name string) (job, error) {
	o, err := handler.ReadOnce(ctx, x, &spec.Named{Name: name})
	if err != nil { // bad_request stands for a damaged record, which must not hide other jobs
		return job{spec.Once{Once: name}, []concern{{Name: name, Kind: "damaged"}}}, recipe.Unless(err, op.BadRequest)
	}

	j := job{Once: *o}
	if r := o.Run; r != nil && r.Overdue {
		j.Concerns = []concern{{Name: name, Kind: "overdue", Since: r.Since, Detail: fmt.Sprint(uint64(r.Token))}}
	} else if o.State == "unfinished" {
		j.Concerns = []concern{{Name: name, Kind: "unfinished"}}
	}
	if r := o.Last; r != nil && once.IsFailure(r.Status, r.Failed) {
		j.Concerns = append(j.Concerns, concern{Name: name, Kind: "failed_run", Since: r.Ended, Detail: r.Status})
	}
	return j, nil
}

// showJob is readJob for a name from a URL. The API calls a job that has never been started due.
func showJob(ctx context.Context, x handler.Request, q *Query) (any, error) {
	j, err := readJob(ctx, x, q.Name)
	if _, exists := x.State().Usage(op.Join(once.Dir, q.Name)); err == nil && !exists {
		return nil, op.Errorf(op.NoNode, "there is no such job: %s. A job appears with its first run", q.Name)
	}
	return j, err
}

// jobs lists jobs by name. Those of the first maxJobs that need attention come first.
func jobs(ctx context.Context, x handler.Request, q *Query) (any, error) {
	list, hidden, errNames := names(x, once.Dir, q)
	urgent := slices.DeleteFunc(slices.Clone(first(list, maxJobs)), func(name string) bool {
		j, err := readJob(ctx, x, name)
		return err != nil || j.Concerns == nil
	})
	list = slices.DeleteFunc(list, func(name string) bool { _, found := slices.BinarySearch(urgent, name); return found })
	all, err := describe(cut(append(urgent, list...), hidden, q), func(name string) (job, error) { return readJob(ctx, x, name) })
	return all, cmp.Or(errNames, err)
}
