package view

import (
	"context"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/op"
)

func findSessions(x handler.Request, q *Query) (page[spec.Session], error) {
	var ids []op.SessionID
	v, hidden := x.State(), 0
	for s := range v.Sessions(0) {
		if !handler.MaySee(v, s, x.Auth()) {
			hidden++
		} else if q.Filter == "" || q.matches(s.ID.String(), s.Name, s.Identity, handler.AccountOf(v, s, x.Auth())) {
			ids = append(ids, s.ID)
		}
	}
	return describe(cut(ids, hidden, q), func(id op.SessionID) (spec.Session, error) {
		s, _ := v.Session(id)
		return spec.Session{
			ID: id, Name: s.Name, Lease: s.Lease, TTL: spec.Duration(s.Timeout), Opened: s.Opened, Ephemerals: s.EphemeralCount(),
			Account: handler.AccountOf(v, s, x.Auth()),
		}, nil
	})
}

func sessions(_ context.Context, x handler.Request, q *Query) (any, error) { return findSessions(x, q) }

// session shows a session and what it holds.
func session(_ context.Context, x handler.Request, q *Query) (any, error) {
	var id op.SessionID
	invalid := id.UnmarshalText([]byte(q.Name))
	s, ok := x.State().Session(id)
	if invalid != nil || !ok || !handler.MaySee(x.State(), s, x.Auth()) {
		return nil, op.Errorf(op.NoSession, "session %.64s has ended, or doesn't exist", q.Name)
	}
	shown := handler.ShowSession(x.State(), s, x.Auth())
	holds, err := describe(cut(shown.Nodes, shown.Hidden, q), func(path string) (link, error) { return holding(x, path), nil })
	shown.Nodes = nil
	return struct {
		spec.Session
		Holds page[link] `json:"holds"`
	}{shown, holds}, err
}

// holding says what an ephemeral node stands for.
func holding(x handler.Request, path string) link {
	dir := op.Parent(path)
	rank := x.State().Read(&op.Rank{Path: path}, x.Auth()).Rank
	switch base, name := op.Parent(dir), op.Base(dir); {
	case base == discovery.Dir:
		return link{"services", name, "Instance of"}
	case rank == nil:
	case base == recipe.LocksDir && int(rank.Position) < x.State().Line(dir).Held:
		return link{"locks", name, "Holds lock"}
	case base == recipe.LocksDir:
		return link{"locks", name, "Waits for lock"}
	case base == recipe.ElectionsDir && rank.Position == 0:
		return link{"elections", name, "Leads"}
	case base == recipe.ElectionsDir:
		return link{"elections", name, "Candidate in"}
	}
	return link{"tree", path, "Node"}
}
