package sim

import (
	"testing"
	"testing/cryptotest"

	"github.com/coord-kv/coord/test/testenv"
)

// TestAcrossFloor: all guarantees hold while members with old data are killed and upgraded. Ten
// seeds in a row begin at every state version below the floor.
func TestAcrossFloor(t *testing.T) {
	testenv.Long(t)
	raised := 0
	for n := *firstSeed; n < *firstSeed+uint64(*seeds); n++ {
		cryptotest.SetGlobalRandom(t, n)
		p := NewProfile(2*n + 1)
		p.Upgrade = true
		r := Run(p, nil)
		raised += r.Count.RaisedToFloor
		if r.Failed != nil {
			t.Errorf("%d members from state version %d: %v\nreplay: go test ./test/sim -run TestAcrossFloor -seeds 1 -first-seed %d",
				p.Members, p.firstRelease(), r.Failed, n)
		}
	}
	if raised == 0 {
		t.Error("no client has seen the state at the floor")
	}
}
