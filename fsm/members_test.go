package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

// initialMembers returns the voters a, b, ... with the ids 1, 2, ...
func initialMembers(n int) *op.InitMembers {
	x := &op.InitMembers{}
	for i := range n {
		x.Members = append(x.Members, op.Member{Name: string(rune('a' + i)), ID: uint64(i + 1), Role: op.Voter, Target: op.Voter})
	}
	return x
}

func codeAs(m *machine, scheme string, o op.Op) op.Code {
	res := m.Apply(&op.Batch{Requests: []*op.Request{{Op: o, Auth: []op.Identity{{Scheme: scheme}}}}}).Results[0]
	if res.Err != nil {
		return res.Err.Code
	}
	return op.OK
}

// showMembers formats each member as name, id, and the first letters of its role and target; then the removed ids.
func showMembers(ms *Membership) (s string) {
	for _, m := range ms.Members {
		s += fmt.Sprintf("%s%d%.1s%.1s ", m.Name, m.ID, m.Role, m.Target)
	}
	return s + fmt.Sprint(ms.Removed)
}

func memberStep(m *machine, step string) op.Code {
	var verb, name string
	var id uint64
	fmt.Sscan(step, &verb, &name, &id)
	if role, ok := map[string]op.MemberRole{"left": op.NoRole, "learns": op.Learner, "votes": op.Voter}[verb]; ok {
		m.SetRole(id, role)
		return op.OK
	}
	switch verb {
	case "take":
		return codeAs(m, op.MemberScheme, &op.TakeSeat{Name: name, ID: id})
	case "remove":
		return codeAs(m, "super", &op.RemoveMember{Name: name})
	}
	actions := map[string]op.MemberAction{
		"add": op.AddVoter, "observe": op.AddLearner, "promote": op.PromoteMember, "replace": op.ReplaceMember, "keep": op.KeepMember,
	}
	return codeAs(m, "super", &op.SetMember{Name: name, Action: actions[verb], IfID: id})
}

// Each story ends with the members, or with the error of its last step. The state is restored from a checkpoint after
// every step.
func TestMemberStories(t *testing.T) {
	const replacing = "replace b; take b 9; learns b 9; "
	for _, test := range []struct {
		voters      int
		story, want string
	}{
		{1, "add x; take x 9; take x 9; learns x 9; votes x 9", "a1vv x9vv []"},
		{1, "observe x; take x 9; learns x 9; promote x", "a1vv x9lv []"},
		{1, "add x; remove x", "a1vv []"},
		{1, "add x; take x 9; remove x", "a1vv [9]"},
		{2, "remove b; left b 2", "a1vv [2]"},
		{2, "remove b; keep b", "a1vv b2vv []"},
		{2, "replace b; replace b", "a1vv b2vn b0nv []"},
		{2, replacing + "votes b 9; left b 2", "a1vv b9vv [2]"},
		{2, replacing + "replace b", "a1vv b2vn b9ln b0nv []"},
		{2, replacing + "replace b; keep b", "a1vv b2vv b9ln []"},
		{2, replacing + "left b 2; keep b", "precondition_failed"},
		{2, replacing + "remove b", "reconfig_in_progress"},
		{2, replacing + "remove a", "reconfig_in_progress"},
		{2, replacing + "replace a", "reconfig_in_progress"},
		{2, replacing + "add x", "reconfig_in_progress"},
		{2, replacing + "replace b 2", "precondition_failed"},
		{2, replacing + "take b 8", "no_member"},
		{2, "replace b; take b 2", "a1vv b2vn b0nv []"},
		{2, "replace b; take b 1", "precondition_failed"},
		{2, "remove b; left b 2; add b; take b 2", "precondition_failed"},
		{1, "remove a", "precondition_failed"},
		{1, "add a", "precondition_failed"},
		{1, "add x=y", "bad_request"},
		{1, "add", "bad_request"},
		{1, "add x; take x 0", "bad_request"},
		{1, "take x 9", "no_member"},
		{1, "replace x", "no_member"},
		{7, "add x", "precondition_failed"},
		{7, "observe x; take x 9; learns x 9; promote x", "precondition_failed"},
	} {
		t.Run(test.story, func(t *testing.T) {
			m, code := initial(), op.OK
			codeAs(m, "", &op.SetLevel{Level: 2})
			codeAs(m, "", initialMembers(test.voters))
			for step := range strings.SplitSeq(test.story, ";") {
				if code != op.OK {
					t.Fatalf("the step before %q returned %v, want OK: only the last step may fail", step, code)
				}
				view, before := m.View(), showMembers(m.Membership())
				code = memberStep(m, step)
				if showMembers(view.Membership()) != before || (code != op.OK && showMembers(m.Membership()) != before) {
					t.Fatalf("%s has changed an older view, or had an effect despite its error", step)
				}
				var err error
				if m, err = readCheckpoint(bytes.NewReader(checkpoint(t, m)), atOnce{}); err != nil {
					t.Fatal(err)
				}
			}
			got := showMembers(m.Membership())
			if code != op.OK {
				got = code.String()
			}
			if got != test.want {
				t.Errorf("the story %q ends with %s, want %s", test.story, got, test.want)
			}
		})
	}
}

func TestWhoChangesMembersWhen(t *testing.T) {
	m, add := initial(), &op.SetMember{Name: "x"}
	for i, step := range []struct {
		scheme string
		o      op.Op
		want   op.Code
	}{
		{"super", add, op.Unsupported},
		{"", initialMembers(3), op.BadRequest},
		{"", &op.SetLevel{Level: 2}, op.OK},
		{"super", add, op.Starting},
		{"", initialMembers(0), op.BadRequest},
		{"", initialMembers(3), op.OK},
		{"", initialMembers(1), op.BadRequest},
		{"digest", add, op.Denied},
		{"digest", &op.RemoveMember{Name: "a"}, op.Denied},
		{"super", add, op.OK},
		{"super", &op.TakeSeat{Name: "x", ID: 9}, op.Denied},
		{op.MemberScheme, &op.TakeSeat{Name: "a", ID: 1, Addr: "moved:7071"}, op.OK},
	} {
		if got := codeAs(m, step.scheme, step.o); got != step.want {
			t.Errorf("step %d: %s as %q = %v, want %v", i, step.o.Verb(), step.scheme, got, step.want)
		}
	}
	if got := m.Membership().ByID(1).Addr; got != "moved:7071" {
		t.Errorf("address of member 1 after TakeSeat = %q, want moved:7071", got)
	}
	m.Rebase(100)
	if len(revive(t, m).Membership().Members) > 0 {
		t.Error("a restored state has the members of the old cluster")
	}
}
