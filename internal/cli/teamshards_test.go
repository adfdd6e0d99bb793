package cli

import (
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/watch"
)

const aSet = `'{"recipe":"shards","count":2}'`

// withoutShards adds a team as it is below state version 12, and returns its token.
func withoutShards(t *testing.T, name string) string {
	token := outputOf(t, "teams add "+name)
	outputOf(t, "rules rm --prefix /shards/"+name+"-")
	return token
}

func TestTeamsGetShards(t *testing.T) {
	secure(t, startMember(t))
	token := withoutShards(t, "shop")
	create := "set -p /shards/shop-orders " + aSet

	t.Run("denial", func(t *testing.T) {
		t.Setenv("COORD_TOKEN", token)
		expectParts(t, create, 6, "an administrator can add it with: coord teams add")
		expectParts(t, "get /shards/eu/master", 6, "no rule gives the account shop read or write on /shards/eu/master;")
	})

	expectParts(t, "teams add shop", 0, "added: 1 rule")
	as(t, token, create)
	expectParts(t, "teams rm shop -y", 0, "delete  /shards/shop-orders")
	if left := teamParts(t) + outputOf(t, "ls -R /"); strings.Contains(left, "shop") {
		t.Errorf("teams rm leaves\n%s", left)
	}
}

func TestTeamsBeforeShardPrefixes(t *testing.T) {
	url, _ := serveMember(t, watch.Limits{}, func(c *member.Config) { c.Replica.MaxLevel = stateversion.ShardPrefixes - 1 })
	secure(t, url)

	expectParts(t, "teams add shop", 0, "can't use shards yet", "run this again: coord teams add shop", "except shards")
	expectParts(t, "rules set /shards/shop- --prefix shop=write", 4, "needs state version 12")
	expectParts(t, "quotas set /shards/shop- --prefix --hard-count 5", 4, "needs state version 12")
	expectParts(t, "teams rm shop -y", 0, "the team shop is removed")
}

// Neither a new team nor one that lacks the rule gets, or deletes, the nodes of another program.
func TestTeamsSpareDataInShards(t *testing.T) {
	secure(t, startMember(t))
	other := outputOf(t, "accounts add indexer")
	outputOf(t, "rules set /shards indexer=write")
	as(t, other, "set -p /shards/shop-1 mine")

	for range 2 {
		expectParts(t, "teams add shop", 0, "would take over /shards/shop-1", "coord rules set /shards/shop- --prefix shop=write")
	}
	expectParts(t, "rules test shop /shards/shop-1", 0, "may not")
	expectParts(t, "teams add eu", 0, "another program has nodes such as /shards/shop-1")
	expectParts(t, "rules test eu /shards/eu-2", 0, "may not")
	outputOf(t, "teams rm shop -y")
	as(t, other, "get /shards/shop-1", "set /shards/shop-1 still")
}

func TestTeamNamedShards(t *testing.T) {
	secure(t, startMember(t))
	expectParts(t, "teams add shards", 2, "coord itself uses it")
	expectParts(t, "teams rm shards -y", 3, "there is no such team")

	token := outputOf(t, "accounts add shards")
	outputOf(t, "rules set /shards shards=write")
	outputOf(t, "rules set /locks/shards- --prefix shards=write")
	outputOf(t, "teams add shards")
	as(t, token, "set /shards/key value", "queues push shards-jobs a")
	shop := strings.TrimSpace(expectParts(t, "teams add shop", 0, "/shards belongs to the team shards").out)

	outputOf(t, "teams rm shards -y")
	expectParts(t, "get /shards/key", 3, "")
	if parts := teamParts(t); strings.Contains(parts, "shards") {
		t.Errorf("teams rm shards leaves a part of the team:\n%s", parts)
	}

	outputOf(t, "teams add shop")
	as(t, shop, "set -p /shards/shop-orders "+aSet)
}

// An older count would give the keys of running owners to other shards.
func TestImportLeavesShards(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	outputOf(t, "set -p /shards/orders "+aSet)
	outputOf(t, "set /shards/own old")
	set, own := outputOf(t, "export /shards/orders"), outputOf(t, "export /shards/own")
	outputOf(t, "set /shards/orders "+strings.Replace(aSet, "2", "3", 1))
	outputOf(t, "set /shards/own new")

	if r := execute(t.Context(), set, words("import /shards/orders - -y")...); r.code == 0 || !strings.Contains(r.err, "the set of shards orders") {
		t.Errorf("the import of an older count: got\n%swant a refusal", r.show())
	}
	succeed(t, own, words("import /shards/own - -y")...)
}
