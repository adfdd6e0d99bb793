package api

import (
	"testing"

	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/op"
)

// A member that can't write sends its possibly old state as a backup only if no other members can go on without it.
func TestOthersMayCommit(t *testing.T) {
	broken := []op.MemberCondition{{Kind: condition.DirectoryMoved.ID}}
	self := op.MemberStatus{ID: 1, Self: true}
	three := []op.MemberStatus{self, {ID: 2}, {ID: 3}}
	for name, c := range map[string]struct {
		members  []op.MemberStatus
		reported map[uint64][]op.MemberCondition
		want     bool
	}{
		"the only voter":        {[]op.MemberStatus{self, {ID: 2, Learner: true}, {ID: 3, Learner: true}}, nil, false},
		"the others are silent": {three, nil, true},
		"the others are slow":   {three, map[uint64][]op.MemberCondition{2: {{Kind: condition.SlowDisk.ID}}, 3: nil}, true},
		"two can't write":       {three, map[uint64][]op.MemberCondition{2: broken}, false},
	} {
		if got := othersMayCommit(c.members, c.reported); got != c.want {
			t.Errorf("%s: othersMayCommit = %v, want %v", name, got, c.want)
		}
	}
}
