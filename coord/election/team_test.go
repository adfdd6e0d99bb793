package election_test

import (
	"testing"

	"github.com/coord-kv/coord/coord/internal/clustertest"
)

func TestAsTeam(t *testing.T) {
	const nodes = `/a /b /elections/boss /elections/never /elections/x`
	clustertest.AsTeam(t, nodes,
		TestCampaign, TestRun, TestRunEnds, TestPriorities, TestObserve, TestBadElections,
		TestTransferWaitsForFunction, TestStepDown)
}
