package api

import (
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/op"
)

// TestLostQuorum: where members are known to be down, the hint names them instead of an election.
func TestLostQuorum(t *testing.T) {
	f := newFixture(t)
	f.m.tell(func() {
		f.m.refuse = op.Errorf(op.NoLeader, "for now")
		f.m.status.Members = append(f.m.status.Members, op.MemberStatus{ID: 3, Name: "n3"}, op.MemberStatus{ID: 4, Name: "n4", Learner: true})
	})
	if got := problem.LostQuorum(f.s.status.get(f.s)); got != "" {
		t.Errorf("with two of three up it says %s", got)
	}
	f.m.tell(func() { f.m.status.Members[1].Up, f.m.status.Ready = false, false })
	const want = "Start n2 and n3: this member can't reach them, and 2 of 3 are needed. Reads with ?consistency=eventual still work."
	f.s.status.last.Store(nil)
	if r := f.send("PUT", "/v1/nodes/a", "x"); r.StatusCode != 503 || !strings.Contains(string(r.body), want) {
		t.Errorf("%s\n%s", r.Status, r.body)
	}
	starting := f.m.Status()
	starting.Staleness = -1
	if got := problem.LostQuorum(&starting); !strings.Contains(got, "nothing is read here") {
		t.Errorf("of a member that doesn't serve yet it says %s", got)
	}
}
