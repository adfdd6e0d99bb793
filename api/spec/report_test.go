package spec

import (
	"testing"

	"github.com/coord-kv/coord/op"
)

// A member that can't receive its first snapshot isn't in its own list of members.
func TestJoiningMemberReportsItself(t *testing.T) {
	s := &Status{Name: "n2", Members: []Member{{Name: "n1", Up: true}}, Conditions: []op.MemberCondition{{Name: "snapshot"}}}
	r := s.Report("v1")
	if got := r.Conditions(); len(got) != 1 || got[0].Members[0] != "n2" || !r.Members[1].Answered() || !r.Members[1].Learner {
		t.Errorf("%+v", r.Members)
	}
}
