package view

import (
	"context"
	"maps"
	"slices"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/internal/frontend/vitals"
	"github.com/coord-kv/coord/internal/limits"
)

// accounts lists the limits and use of all accounts for an administrator, otherwise of the caller's.
func accounts(_ context.Context, x handler.Request, q *Query) (any, error) {
	var list []string
	access := x.State().Access()
	if access.Administers(x.Auth()) {
		for a := range access.Accounts() {
			list = append(list, a.Name)
		}
	} else if own, ok := handler.OwnAccount(x.State(), x.Auth()); ok {
		list = []string{own.Name}
	}

	list = slices.DeleteFunc(list, func(name string) bool { return !q.matches(name) })
	return describe(cut(list, 0, q), func(name string) (any, error) {
		limits := map[string]any{}
		for _, g := range x.Use(name).Gauges() {
			limits[g.Name] = map[string]any{"text": g.String(), "near": g.Near()}
		}
		a, _ := access.Account(name)
		return map[string]any{"name": name, "rate": a.Rate, "limits": limits}, nil
	})
}

// nearLimits has the limit's name as the kind of a concern, and a higher limit as its count.
// If all the fullest accounts are near a limit, so may be others.
func (h history) nearLimits(x handler.Request) (all []concern, complete bool) {
	uses := map[string]limits.AccountUse{}
	if x.State().Access().Administers(x.Auth()) {
		uses = h.FullestAccounts()
	} else if own, ok := handler.OwnAccount(x.State(), x.Auth()); ok {
		uses[own.Name] = x.Use(own.Name)
	}

	near, most := map[string]int{}, 0
	for _, name := range slices.Sorted(maps.Keys(uses)) {
		for _, g := range uses[name].Gauges() {
			if g.Near() {
				all = append(all, concern{Name: name, Kind: g.Name, Count: g.Raised(), Detail: g.Warning()})
				near[g.Name]++
				most = max(most, near[g.Name])
			}
		}
	}
	return all, most < vitals.MaxFullest
}
