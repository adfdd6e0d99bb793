package view

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/history/undo"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/internal/treefile"
	"github.com/coord-kv/coord/op"
)

// The member compares in its own memory, which coord import spares it.
const (
	maxUploadBytes = 1 << 20
	maxUploadNodes = 100_000  // of the file, and of the subtree before the upload
	maxUploadPaths = 32 << 20 // bytes of the full paths of the file's nodes
)

// comparing lets one upload at a time use that memory.
var comparing = make(chan struct{}, 1)

// Upload is a file in the format of coord export, for the subtree at Path.
type Upload struct {
	Path    string `json:"path"`
	File    string `json:"file"`    // its name
	Prune   bool   `json:"prune"`   // delete what the file lacks
	Apply   string `json:"apply"`   // Difference.Tag of a comparison; without it, nothing changes
	At      string `json:"at"`      // the zxid of an older state, which takes the place of the file; see PlanUndo
	Deleted string `json:"deleted"` // likewise the zxids of a deletion, whose nodes come back

	Offset int  `json:"offset" min:"0"` // of the first change to list
	Whole  bool `json:"whole"`          // list only that change, with its values
	spec.Data
}

func (in *Upload) mode() treefile.Mode {
	if in.Prune {
		return treefile.Prune
	}
	return treefile.Merge
}

// Import compares a file with a subtree. It applies the difference only if that is still the one which the user has seen.
func Import(ctx context.Context, x handler.Request, in *Upload) (*Difference, error) {
	if err := op.CheckPath(in.Path); err != nil {
		return nil, err
	}
	select {
	case comparing <- struct{}{}:
		defer func() { <-comparing }()
	case <-ctx.Done():
		return nil, op.Errorf(op.Overloaded, "the member is busy with other uploads")
	}
	plan, err := compare(x, in)
	if err != nil {
		return nil, err
	}
	err = plan.CheckRecipes(func(o op.Op) (*op.Result, error) {
		res := x.State().Read(o, x.Auth())
		if res.Err != nil {
			return nil, res.Err
		}
		return &res, nil
	})
	if bypass, ok := errors.AsType[*treefile.RecipeError](err); ok {
		return nil, op.Errorf(op.BadRequest, "%v, which an upload would bypass; nothing was changed. Use %s", bypass, bypass.Instead)
	} else if err != nil {
		return nil, err
	}
	out, err := newDifference(plan, in)
	if err != nil {
		return nil, err
	}
	steps := plan.Steps()
	out.Steps = len(steps)
	if in.Apply == "" {
		return out, nil
	}
	for i, s := range steps {
		err := s.Apply(func(o op.Op) error { _, err := x.Do(ctx, o); return err })
		if e, ok := errors.AsType[*op.Error](err); ok && (i > 0 || err != error(e)) { // the API shows only the *op.Error
			failed := *e
			failed.Detail = err.Error()
			if i > 0 {
				failed.Detail = fmt.Sprintf("%d of %d steps are applied; then %v", i, len(steps), err)
			}
			err = &failed
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

func compare(x handler.Request, in *Upload) (*treefile.Plan, error) {
	v := x.State()
	switch below, _ := v.Usage(in.Path); {
	case !v.Access().Allows(in.Path, x.Auth(), op.Read), below.Nodes > 0 && !v.May(in.Path, x.Auth(), op.Read):
		return nil, &op.Error{Code: op.Denied, Path: in.Path}
	case len(in.Bytes) > maxUploadBytes, below.Nodes > maxUploadNodes:
		return nil, op.Errorf(op.TooLarge, "the console uploads files of up to 1 MiB to subtrees of up to 100,000 nodes; use coord import")
	}
	var plan *treefile.Plan
	file, err := treefile.Parse(in.File, in.Bytes)
	if err == nil {
		if nodes, paths := file.Size(in.Path); nodes > maxUploadNodes || paths > maxUploadPaths {
			return nil, op.Errorf(op.TooLarge, "the console uploads up to 100,000 nodes with up to 32 MiB of paths; use coord import")
		}
		plan, err = file.Plan(in.Path, treefile.FromView(v, in.Path, x.Auth()), v.Limits(), in.mode())
	}
	if err == nil {
		plan.ComparePrefixes(handler.PrefixQuotasIn(v, in.Path, x.Auth()))
	}
	if _, known := errors.AsType[*op.Error](err); err != nil && !known {
		err = op.Errorf(op.BadRequest, "%.200s: %v", in.File, err)
	}
	return plan, err
}

func newDifference(plan *treefile.Plan, in *Upload) (*Difference, error) {
	out := &Difference{Counts: map[string]int{}, Notes: slices.Concat(plan.Warnings, plan.Notes), Extra: plan.Extra}
	if more := len(out.Notes) - maxShown; more > 0 {
		out.Notes = append(out.Notes[:maxShown], "and "+phrase.Plural(more, "more note"))
	}

	list := newChangeList(in)
	for _, c := range plan.Changes {
		out.Counts[c.Verb()]++
		shown := undo.Describe(&c)
		shown.Path = rulekey.Text(c.Path)
		list.add(shown)
		if c.Old != nil {
			fmt.Fprintln(list.tag, c.Old.Stat.ETag(), c.Old.Stat.Aversion, c.Old.Quota)
		}
	}
	return list.finish(out)
}
