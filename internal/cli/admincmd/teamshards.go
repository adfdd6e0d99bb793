package admincmd

import (
	"context"
	"slices"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/protocol/recipenode"
	"github.com/coord-kv/coord/internal/protocol/rulekey"
	"github.com/coord-kv/coord/internal/protocol/stateversion"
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

	host := team{name: shardsTeam, places: placesOf(shardsTeam), rules: s.rules}
	byHand := s.a.Advise("rules set " + p.args() + " " + grants(s.ownGrant()))
	switch {
	case s.cluster.StateLevel < stateversion.ShardPrefixes:
		s.a.Warn("%s can't use shards yet, because the cluster has state version %d; after all members are upgraded and the version is %d, run this again: %s",
			s.name, s.cluster.StateLevel, stateversion.ShardPrefixes, s.a.Advise("teams add", s.name))
	case host.exists(true):
		s.a.Warn("%s gets no rule for shards, because %s belongs to the team %s, whose quota would count them; "+
			"to allow them anyway, run this, and add the team again: %s", s.name, recipenode.ShardsDir, shardsTeam, byHand)
	case len(used) > 0:
		s.a.Warn("%s gets no rule for shards, because that would take over %s; if that is the team's, run this, and add the team again: %s",
			s.name, some(used, 5), byHand)
	default:
		s.places = all.places
	}
	return nil
}

// guests returns the prefixes of other teams' shards in the team's subtree.
func (t *team) guests() (all []place) {
	if t.name != shardsTeam {
		return nil
	}
	for _, r := range t.rules {
		if p := (place{r.Path, r.Prefix}); r.Prefix && rulekey.InShards(r.Path) && p != shardsOf(t.name) {
			all = append(all, p)
		}
	}
	return all
}

// besideGuests replaces each directory of shards among paths by the team's own children of it.
func (t *team) besideGuests(ctx context.Context, paths []string) (own []string, _ error) {
	for _, dir := range paths {
		if withoutRoot(dir) != recipenode.ShardsDir {
			if !rulekey.InShards(withoutRoot(dir)) { // otherwise it is one of these children
				own = append(own, dir)
			}
			continue
		}

		for in := (&spec.ChildrenPage{Path: dir, Limit: 1000}); ; {
			page, _, err := command.Ask(ctx, t.a, spec.ReadChildren, in)
			if err != nil {
				return nil, err
			}
			for _, child := range page.Children {
				if path := op.Join(dir, child.Name); t.owns(path) {
					own = append(own, path)
				}
			}
			if page.Next == "" {
				break
			}
			in.After = page.Next
		}
	}
	return own, nil
}
