package lock_test

import (
	"testing"

	"github.com/coord-kv/coord/coord/internal/clustertest"
)

func TestAsTeam(t *testing.T) {
	const nodes = `/some/where /expired /paused /broken /writes
		/locks/a /locks/b /locks/c /locks/d /locks/doc /locks/never
		/locks/nightly /locks/rw /locks/sem /locks/slots /locks/x /locks/y`
	clustertest.AsTeam(t, nodes,
		TestExclusive, TestReentrance, TestMaxAhead, TestScheme, TestGivingUp,
		TestDoEndsWithTheLock, TestSessionEndsWhileWaiting, TestReadersAndSlots, TestMinimumHold,
		TestDelay, TestDelayIsForLosses, TestSeveral, TestBadLocks, TestFailedTryAllLeavesNothing)
}
