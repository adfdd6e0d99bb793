package barrier_test

import (
	"testing"

	"github.com/coord-kv/coord/coord/internal/clustertest"
)

func TestAsTeam(t *testing.T) {
	const nodes = `/barriers/upgrade /barriers/x /latches/loaded /latches/x /double-barriers/step
		/double-barriers/solo /double-barriers/x`
	clustertest.AsTeam(t, nodes,
		TestBarrier, TestWaitEnds, TestLatch, TestDouble, TestDoubleDies, TestDoLosesTheSession)
}
