package view

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/internal/recipe/shard"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/internal/schema/recipenode"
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

func visibleSession(x handler.Request, name string) (fsm.Session, error) {
	var id op.SessionID
	invalid := id.UnmarshalText([]byte(name))
	s, ok := x.State().Session(id)
	if invalid != nil || !ok || !handler.MaySee(x.State(), s, x.Auth()) {
		return s, handler.NoSession(x.State(), name, x.Auth())
	}
	return s, nil
}

// timeLeft asks the leader, unlike all other views. The API's route would also list all nodes of
// the session.
func timeLeft(ctx context.Context, x handler.Request, q *Query) (any, error) {
	s, err := visibleSession(x, q.Name)
	if err != nil {
		return nil, err
	}
	return x.TimeLeft(ctx, s.ID), nil
}

// session shows a session and what it holds. Plain nodes come last, because they can be many.
func session(_ context.Context, x handler.Request, q *Query) (any, error) {
	s, err := visibleSession(x, q.Name)
	if err != nil {
		return nil, err
	}
	shown := handler.ShowSession(x.State(), s, x.Auth())
	inRecipes := slices.DeleteFunc(slices.Clone(shown.Nodes), isPlain)
	shown.Nodes = append(inRecipes, slices.DeleteFunc(shown.Nodes, func(path string) bool { return !isPlain(path) })...)
	holds, err := describe(cut(shown.Nodes, shown.Hidden, q), func(path string) (link, error) { return holding(x, path), nil })
	shown.Nodes = nil
	return struct {
		spec.Session
		Holds page[link] `json:"holds"`
	}{shown, holds}, err
}

// isPlain reports whether a node is outside the directories that holding knows.
func isPlain(path string) bool {
	dirs := []string{discovery.Dir, recipe.LocksDir, recipe.ElectionsDir, once.Dir, queuenode.Dir, shard.Dir}
	return !slices.ContainsFunc(dirs, func(dir string) bool { return strings.HasPrefix(path, dir+"/") })
}

// holding says what an ephemeral node stands for.
func holding(x handler.Request, path string) link {
	dir := op.Parent(path)
	rank := x.State().Read(&op.Rank{Path: path}, x.Auth()).Rank
	set, inSet := setOf(x, path)
	queue, part, item := queuenode.Split(path)
	switch base, name := op.Parent(dir), op.Base(dir); {
	case base == discovery.Dir:
		return link{"services", name, "Instance of"}
	case base == once.Dir && op.Base(path) == once.RunNode:
		return link{"jobs", name, "Runs job"}
	case part == queuenode.Claims && queuenode.IsItem(item):
		return link{"queues", op.Base(queue), "Has item " + item + " of"}
	case inSet && dir == set+"/workers":
		return link{"tree", set, "Worker " + op.Base(path) + " of"}
	case rank == nil:
	case inSet && base == set+"/owners" && rank.Position == 0:
		return link{"tree", set, "Owns shard " + name + " of"}
	case inSet && base == set+"/owners":
		return link{"tree", set, "Waits for shard " + name + " of"}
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

// setOf returns the node of the set of shards that path is in. Other programs may have nodes there.
func setOf(x handler.Request, path string) (set string, ok bool) {
	rest, ok := strings.CutPrefix(path, shard.Dir+"/")
	if !ok {
		return "", false
	}
	name, _, _ := strings.Cut(rest, "/")
	set = op.Join(shard.Dir, name)
	return set, bytes.HasPrefix(x.State().Read(&op.Get{Path: set}, x.Auth()).Data, []byte(recipenode.ShardsMark))
}
