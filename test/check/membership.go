package check

import (
	"fmt"
	"maps"

	"github.com/coord-kv/coord/op"
)

// RoleChange is a committed change of Raft's configuration. With Index 0, it is an initial voter.
type RoleChange struct {
	Index, Member uint64
	Role          op.MemberRole
}

// Membership checks that a new member begins as a learner, and that a removed id never returns. In the end, the running
// members, Raft's configuration and the desired members in the state must all be what the log says.
func Membership(h *History) error {
	if len(h.Roles) == 0 {
		return nil
	}
	roles := map[uint64]op.MemberRole{}
	for _, c := range h.Roles {
		was, known := roles[c.Member]
		switch {
		case known && was == op.NoRole:
			return fmt.Errorf("entry %d changes member %x, which was removed", c.Index, c.Member)
		case c.Index > 0 && c.Role != was+1 && (c.Role != op.NoRole || !known):
			return fmt.Errorf("entry %d changes the role of member %x from %v to %v", c.Index, c.Member, was, c.Role)
		}
		roles[c.Member] = c.Role
	}
	maps.DeleteFunc(roles, func(_ uint64, r op.MemberRole) bool { return r == op.NoRole })
	for _, f := range h.Finals {
		if roles[f.Member] == op.NoRole || !maps.Equal(f.Roles, roles) {
			return fmt.Errorf("member %x runs with the configuration %v, but the log says %v", f.Member, f.Roles, roles)
		}
		for _, m := range f.Members {
			if m.Role != roles[m.ID] || m.Target != m.Role {
				return fmt.Errorf("the state of member %x has %+v, but the log says %v", f.Member, m, roles[m.ID])
			}
		}
		if len(f.Members) != len(roles) {
			return fmt.Errorf("the state of member %x has %d members, but the log says %d", f.Member, len(f.Members), len(roles))
		}
	}
	if len(h.Finals) != len(roles) {
		return fmt.Errorf("%d of %d members are running", len(h.Finals), len(roles))
	}
	return nil
}
