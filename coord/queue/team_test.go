package queue_test

import (
	"testing"

	"github.com/coord-kv/coord/coord/internal/clustertest"
)

func TestAsTeam(t *testing.T) {
	const nodes = `/queues/jobs /locks/scheduler /counters/runs /config/shop`
	clustertest.AsTeam(t, nodes,
		TestOrder, TestConsumerDies, TestDo, TestLimits, TestFailedItems, TestFailedItemErrors,
		TestDelays, TestIdempotencyKey, TestFenced, TestKeep, TestDrain, TestKeyOfNextHolder,
		TestLostResponse)
}
