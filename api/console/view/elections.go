package view

import (
	"context"
	"slices"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

func elections(ctx context.Context, x handler.Request, q *Query) (any, error) {
	list, hidden, err := inUse(x, recipe.ElectionsDir, q)
	if err != nil {
		return nil, err
	}
	return describe(cut(list, hidden, q), func(name string) (any, error) { return election(ctx, x, &Query{Name: name, Limit: 1}) })
}

func election(ctx context.Context, x handler.Request, q *Query) (any, error) {
	i, err := lock.InspectElection(ctx, x, q.Name)
	if err != nil {
		return nil, err
	}

	out := struct {
		contest
		Value     string `json:"value,omitempty"`
		Resigning bool   `json:"resigning,omitempty"`
		Successor string `json:"successor,omitempty"`

		// For each waiter of the page, the newest other session with its name, or 0.
		Namesakes []op.SessionID `json:"namesakes"`
	}{contest: newContest(&i.Info, q), Value: preview([]byte(i.Leader.Value)), Resigning: i.Resigning(), Successor: i.Successor()}
	if len(out.Holders.Rows) > 0 {
		out.Holders.Rows[0].Token = i.Leader.Token
	}

	line := slices.Concat(i.Holders, i.Waiters)
	out.Namesakes = make([]op.SessionID, len(out.Waiters.Rows))
	for n, w := range out.Waiters.Rows {
		for _, c := range line {
			if c.Owner == w.Owner && c.Session != w.Session {
				out.Namesakes[n] = max(out.Namesakes[n], c.Session)
			}
		}
	}
	return out, nil
}
