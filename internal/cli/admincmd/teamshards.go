package admincmd

import (
	"context"
	"slices"

	"github.com/coord-kv/coord/internal/protocol/recipenode"
	"github.com/coord-kv/coord/internal/protocol/stateversion"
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
	switch {
	case s.cluster.StateLevel < stateversion.ShardPrefixes:
		s.a.Warn("%s can't use shards yet, because the cluster has state version %d; after all members are upgraded and the version is %d, run this again: %s",
			s.name, s.cluster.StateLevel, stateversion.ShardPrefixes, s.a.Advise("teams add", s.name))
	case host.exists(true):
		s.a.Warn("%s gets no rule for shards, because %s belongs to the team %s; move that to a team with another name, "+
			"remove it, and run this again: %s", s.name, recipenode.ShardsDir, shardsTeam, s.a.Advise("teams add", s.name))
	case len(used) > 0:
		s.a.Warn("%s gets no rule for shards, because that would take over %s; if that is the team's, run this, and add the team again: %s",
			s.name, some(used, 5), s.a.Advise("rules set "+p.args()+" "+grants(s.ownGrant())))
	default:
		s.places = all.places
	}
	return nil
}
