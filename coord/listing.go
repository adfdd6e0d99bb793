package coord

import (
	"context"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/recipe"
)

var _ recipe.Lister = conn{}

// ReadableNames implements recipe.Lister with the HTTP API, because no operation on nodes lists a
// directory that the caller may not read.
func (c conn) ReadableNames(ctx context.Context, dir, after string) (names []string, next string, err error) {
	client, page := c.t.e.cfg.client, &spec.Page{After: after}
	switch dir {
	case recipe.LocksDir:
		out, _, err := Ask(ctx, client, spec.ListLocks, page)
		if err != nil {
			return nil, "", err
		}
		for _, l := range out.Locks {
			names = append(names, l.Lock)
		}
		return names, out.Next, nil

	case recipe.ElectionsDir:
		out, _, err := Ask(ctx, client, spec.ListElections, page)
		if err != nil {
			return nil, "", err
		}
		for _, e := range out.Elections {
			names = append(names, e.Election)
		}
		return names, out.Next, nil
	}

	out, _, err := Ask(ctx, client, spec.ListConfigs, &spec.None{})
	if err != nil {
		return nil, "", err
	}
	return out.Apps, "", nil
}
