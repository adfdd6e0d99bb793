package core

import (
	"testing"

	"github.com/coord-kv/coord/op"
)

// TestReportsAtEveryMember: a follower knows the lag and the disk of each member, also while it is behind itself.
func TestReportsAtEveryMember(t *testing.T) {
	c := &cluster{t: t}
	c.found(5, Config{})
	for id, core := range c.cores {
		core.Free(int64(id) << 30)
	}
	c.drop = func(e envelope) bool { return e.m.To >= 4 && e.m.Kind == FrameRaft && !e.m.Urgent }
	for _, path := range []string{"/a", "/b", "/c"} {
		c.do(1, &op.Create{Path: path})
	}
	c.ticks(2)
	for id, core := range c.cores {
		members := core.Plan().Members
		for _, m := range members {
			if want := m.ID / 4 * 3; m.Behind != want || m.Free != int64(m.ID)<<30 {
				t.Errorf("at %d, %d is %d entries behind, want %d, and has %d bytes", id, m.ID, m.Behind, want, m.Free)
			}
		}
		if len(members) != 5 {
			t.Errorf("Plan().Members at member %d = %v, want 5 members", id, members)
		}
	}
}

// A member that sends but receives nothing can't store entries or vote. A change of the members must not count on it.
func TestDeafMemberIsDown(t *testing.T) {
	c := newCluster(t, 3)
	c.drop = func(e envelope) bool { return e.m.To == 3 }
	c.ticks(5 * DefaultElectionTicks)
	if !c.cores[1].contacts.up(2) || c.cores[1].contacts.up(3) {
		t.Errorf("Plan().Members while member 3 receives nothing = %+v, want 2 up and 3 down", c.cores[1].Plan().Members)
	}
	c.drop = nil
	c.ticks(2)
	if !c.cores[1].contacts.up(3) {
		t.Error("3 stays down although it receives frames again")
	}
}
