package config_test

import (
	"testing"

	"github.com/coord-kv/coord/coord/internal/clustertest"
)

func TestAsTeam(t *testing.T) {
	const nodes = `/config/shop`
	clustertest.AsTeam(t, nodes,
		TestChanges, TestChangesRefused, TestWatch, TestUpdateAfterDirectWrite, TestBind)
}
