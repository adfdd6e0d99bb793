package handler

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/op"
)

// ShowMembers answers spec.ShowMembers.
func ShowMembers(st *op.Status) (*spec.Members, error) {
	out := &spec.Members{Members: []spec.Seat{}, WaitingFor: st.Plan.WaitingFor, Zxid: st.Zxid}
	for _, p := range st.Plan.Members {
		m := op.MemberStatus{ID: p.ID, PeerAddr: p.Addr, Up: p.Up, Self: p.ID == st.Member, Learner: true}
		if i := slices.IndexFunc(st.Members, func(m op.MemberStatus) bool { return m.ID == p.ID }); i >= 0 {
			m = st.Members[i]
		}
		m.Name = p.Name
		out.Members = append(out.Members, spec.Seat{
			Member: memberOf(&m), Role: p.Role.String(), Target: p.Target.String(), Behind: p.Behind,
			Copied: m.Snapshot.Sent, CopySize: m.Snapshot.Size,
		})
	}
	if len(out.Members) == 0 { // the member hasn't loaded its data, and has only a list
		for _, m := range newMembers(st) {
			out.Members = append(out.Members, spec.Seat{Member: m, Role: op.NoRole.String(), Target: op.Voter.String()})
		}
		if !st.Ready {
			out.WaitingFor = st.Name + " to start: " + st.Reason
		}
	}
	return out, nil
}

// memberName matches the names that coord serve accepts. No member could take a seat with another name.
var memberName = lazy.Regexp(`^[\w.-]{1,63}$`)

// PutMember returns the operation for spec.PutMember.
func PutMember(st *op.Status, in *spec.MemberChange) (op.Op, error) {
	o := &op.SetMember{Name: in.Name, Addr: strings.TrimSpace(in.PeerAddr), Action: op.AddVoter}
	switch {
	case in.Replace != nil && in.Learner != nil:
		return nil, op.Errorf(op.BadRequest, "learner and replace can't be given together: a successor gets the role of the old member")
	case in.Replace != nil && *in.Replace:
		o.Action = op.ReplaceMember
	case in.Replace != nil:
		o.Action = op.KeepMember
	case in.Learner != nil && *in.Learner:
		o.Action = op.AddLearner
	case in.Learner != nil:
		o.Action = op.PromoteMember
	}
	switch opensSeat := o.Action != op.KeepMember && o.Action != op.PromoteMember; {
	case !memberName().MatchString(o.Name):
		return nil, op.Errorf(op.BadRequest, "%.80q isn't a valid member name: use up to 63 letters, digits and .-_", o.Name)
	case o.Addr != "" && !opensSeat:
		return nil, op.Errorf(op.BadRequest, "peer_addr is only for a new member; to move a member, restart it with its new address in --cluster")
	case o.Addr != "" && !isHostPort(o.Addr):
		return nil, op.Errorf(op.BadRequest, "the address %.80q must be host:port, such as 10.0.0.4:7071", o.Addr)
	case opensSeat && slices.ContainsFunc(st.Members, func(m op.MemberStatus) bool { return m.Self && m.PeerAddr == "" }):
		return nil, op.Errorf(op.PreconditionFailed, "%s runs alone, without a peer port; first restart it with all future members in --cluster", st.Name)
	}
	return o, nil
}

// DeleteMember returns the operation for spec.DeleteMember.
func DeleteMember(_ *op.Status, in *spec.MemberName) (op.Op, error) {
	return &op.RemoveMember{Name: in.Name}, nil
}

func isHostPort(addr string) bool {
	host, port, _ := net.SplitHostPort(addr)
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n > 0 && host != "" && !strings.ContainsFunc(host, func(r rune) bool { return r <= ' ' || strings.ContainsRune(",=/", r) })
}
