package group_test

import (
	"testing"

	"github.com/coord-kv/coord/coord/internal/clustertest"
)

func TestAsTeam(t *testing.T) {
	const nodes = `/groups/workers`
	clustertest.AsTeam(t, nodes,
		TestMembership, TestReplace, TestMembershipID, TestJoinAgain)
}
