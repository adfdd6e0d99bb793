package check

import (
	"testing"

	"github.com/coord-kv/coord/op"
)

func TestMembership(t *testing.T) {
	for what, spoil := range map[string]func(*History){
		"":                        func(*History) {},
		"a voter from the start":  func(h *History) { h.Roles[1].Role = op.Voter },
		"an id returns":           func(h *History) { h.Roles = append(h.Roles, h.Roles[1:]...) },
		"a removed member runs":   func(h *History) { h.Finals[0].Member = 2 },
		"an old configuration":    func(h *History) { h.Finals[0].Roles[2] = op.Learner },
		"an unfinished plan":      func(h *History) { h.Finals[0].Members[0].Target = op.NoRole },
		"a state without members": func(h *History) { h.Finals[0].Members = nil },
		"a member is down":        func(h *History) { h.Finals = nil },
	} {
		h := &History{
			Roles:  []RoleChange{{0, 1, op.Voter}, {5, 2, op.Learner}, {6, 2, op.NoRole}},
			Finals: []Final{{Member: 1, Members: []op.Member{{ID: 1, Role: op.Voter, Target: op.Voter}}, Roles: map[uint64]op.MemberRole{1: op.Voter}}},
		}
		spoil(h)
		if err := Membership(h); (err == nil) != (what == "") {
			t.Errorf("%q: %v", what, err)
		}
	}
}
