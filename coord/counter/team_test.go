package counter_test

import (
	"testing"

	"github.com/coord-kv/coord/coord/internal/clustertest"
)

func TestAsTeam(t *testing.T) {
	const nodes = `/counters/hits /counters/text`
	clustertest.AsTeam(t, nodes,
		TestCounter, TestWatch)
}
