package admincmd

import (
	"context"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// Below state version 12, /shards is a subtree like any other. So it may have somebody's data, or
// be the subtree of a team, and a team has its prefix there only if that has a rule.

// shardsTeam is the name of the team whose subtree is the directory of shards.
const shardsTeam = "shards"

func shardsOf(name string) place { return place{recipenode.ShardsDir + "/" + name + "-", true} }

// includeShards adds the prefix of shards to the team's places, or says why it can't.
func (s *teamSetup) includeShards(ctx context.Context) error {
	p := shardsOf(s.name)
	if s.rule(p) != nil || s.name == shardsTeam {
		return nil
	}

	all := *s.team
	all.places = append(slices.Clone(s.places), p)
	used, err := all.nodesAt(ctx, p)
	if err != nil {
		return err
	}
	foreign, err := s.foreignInShards(ctx)
	if err != nil {
		return err
	}
	byHand := s.a.Advise("rules set " + p.args() + " " + grants(s.ownGrant()))

	host := team{name: shardsTeam, places: placesOf(shardsTeam), rules: s.rules}
	switch {
	case s.cluster.StateLevel < stateversion.ShardPrefixes:
		s.a.Warn("%s can't use shards yet, because the cluster has state version %d; after all members are upgraded and the version is %d, run this again: %s",
			s.name, s.cluster.StateLevel, stateversion.ShardPrefixes, s.a.Advise("teams add", s.name))
	case host.exists(true):
		s.a.Warn("%s gets no rule for shards, because %s belongs to the team %s; move that to a team with another name, "+
			"remove it, and run this again: %s", s.name, recipenode.ShardsDir, shardsTeam, s.a.Advise("teams add", s.name))
	case len(used) > 0:
		s.a.Warn("%s gets no rule for shards, because that would take over %s; if that is the team's, run: %s",
			s.name, some(used, 5), byHand)
	case len(foreign) > 0:
		s.a.Warn("%s gets no rule for shards, because another program has nodes such as %s; if its names never begin with %[1]s-, run: %[3]s",
			s.name, some(foreign, 2), byHand)
	default:
		s.places = all.places
	}
	return nil
}

// foreignInShards returns some children of the directory of shards that are no sets, and that no
// prefix rule covers. Their program may create further names.
func (t *team) foreignInShards(ctx context.Context) (paths []string, _ error) {
	page, _, err := command.Ask(ctx, t.a, spec.ReadChildren, &spec.ChildrenPage{Path: recipenode.ShardsDir, Data: true, Limit: 100})
	if err != nil {
		return nil, unless(err, op.NoNode)
	}

	for _, child := range page.Children {
		path := op.Join(recipenode.ShardsDir, child.Name)
		isSet := child.Data != nil && strings.HasPrefix(*child.Data, recipenode.ShardsMark)
		if !isSet && !slices.ContainsFunc(t.rules, func(r spec.Rule) bool { return r.Prefix && strings.HasPrefix(path, r.Path) }) {
			paths = append(paths, path)
		}
	}
	return paths, nil
}
