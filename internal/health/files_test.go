package health

import (
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/health/condition"
)

func (m *Member) raise(k *condition.Kind, subject, cause string) {
	m.Conditions = append(m.Conditions, Export(condition.Condition{Kind: k, Subject: subject, Cause: cause}))
}

// The steps fit the fault, and a backup comes before any stop if no majority is left.
func TestStepsForMemberThatCantWrite(t *testing.T) {
	for _, c := range []struct {
		members int
		moved   bool
		want    []string
	}{
		{1, false, []string{"writable", "coord backup", "fsck", "coord restore"}},
		{1, true, []string{"directory back", "coord backup", "coord restore"}},
		{3, false, []string{"writable", "fsck", "coord members replace n1"}},
	} {
		own := leaderOf(c.members)
		own.Members[0].raise(condition.DirectoryMoved, "", "the cause")
		if c.moved {
			own.Members[0].raise(condition.NextStart, condition.LostFiles, "the cause")
		}
		found := Judge([]*Report{own}, nil).Findings
		if len(found) != 1 || len(found[0].Steps) != len(c.want) {
			t.Fatalf("%+v: the findings are %+v", c, found)
		}
		for i, step := range found[0].Steps {
			if !strings.Contains(step.String(), c.want[i]) {
				t.Errorf("%+v: step %d is %q", c, i+1, step)
			}
		}
	}
}

func TestRefusedDirectoryOfMajorityIsCritical(t *testing.T) {
	for members, want := range map[int]string{1: condition.Critical, 3: condition.Warning} {
		own := leaderOf(members)
		own.Members[0].raise(condition.NextStart, dataDirOption, "a foreign file")
		if found := Judge([]*Report{own}, nil).Findings; len(found) != 1 || found[0].Severity != want {
			t.Errorf("with %d members, the findings are %+v, want one that is %s", members, found, want)
		}
	}
}

// A member that can't write counts all others as down, which proves nothing about them.
func TestMemberThatCantWriteIsNoWitness(t *testing.T) {
	own := leaderOf(3)
	own.Unconfirmed = "no leader"
	own.Members[0].raise(condition.DirectoryMoved, "", "the cause")
	own.Members[1].Up, own.Members[2].Up = false, false
	if r := Judge([]*Report{own}, nil); r.Status != Unclear || len(r.Findings) != 1 {
		t.Errorf("the verdict is %v with %+v, want that it is unclear", r.Status, r.Findings)
	}
}
