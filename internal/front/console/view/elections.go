package view

import (
	"context"
	"slices"

	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/lock"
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
		Namesakes []int  `json:"namesakes"` // for each waiter of the page, how many others have its name
	}{contest: newContest(&i.Info, q), Value: preview([]byte(i.Leader.Value)), Resigning: i.Resigning(), Successor: i.Successor()}
	if len(out.Holders.Rows) > 0 {
		out.Holders.Rows[0].Token = i.Leader.Token
	}

	named := map[string]int{}
	for _, c := range slices.Concat(i.Holders, i.Waiters) {
		named[c.Owner]++
	}
	for _, c := range out.Waiters.Rows {
		out.Namesakes = append(out.Namesakes, named[c.Owner]-1)
	}
	return out, nil
}
