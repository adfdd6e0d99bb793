package discovery_test

import (
	"testing"

	"github.com/coord-kv/coord/coord/internal/clustertest"
)

func TestAsTeam(t *testing.T) {
	const nodes = `/services/web`
	clustertest.AsTeam(t, nodes,
		TestRegister, TestRefused, TestChecks, TestGone, TestBalancer,
		TestRegisterAgain)
}
