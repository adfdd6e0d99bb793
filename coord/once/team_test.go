package once_test

import (
	"testing"

	"github.com/coord-kv/coord/coord/internal/clustertest"
)

func TestAsTeam(t *testing.T) {
	const nodes = `/once/given-up /once/job /once/retried /once/x`
	clustertest.AsTeam(t, nodes,
		TestDeath, TestCutShort, TestDeletedRunIsReported)
}
