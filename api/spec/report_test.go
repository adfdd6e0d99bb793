package spec_test

import (
	"testing"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
)

// A member that can't receive its first snapshot isn't in its own list of members.
func TestJoiningMemberReportsItself(t *testing.T) {
	s := &spec.Status{Name: "n2", Members: []spec.Member{{Name: "n1", Up: true}}, Conditions: []op.MemberCondition{{Name: "snapshot"}}}
	r := s.Report("v1")
	if self := r.Self(); len(self.Conditions) != 1 || self.Name != "n2" || !self.Answered() || !self.Learner {
		t.Errorf("%+v", r.Members)
	}
}
