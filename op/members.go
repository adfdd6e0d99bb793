package op

import (
	"time"

	"github.com/coord-kv/coord/op/wire"
)

// Limits of a cluster.
const (
	MaxVoters     = 7
	MaxMembers    = 60  // voters and learners
	MaxMemberName = 255 // bytes
	MaxMemberAddr = 512 // bytes
)

// MemberScheme is the scheme of the identity with which a member sends requests of its own. No client can prove it.
const MemberScheme = "member"

// MemberRole is the role of a member in Raft's configuration.
type MemberRole uint8

// The roles.
const (
	NoRole  MemberRole = iota // not in the configuration
	Learner                   // receives the log and serves clients, but has no vote
	Voter
)

// String returns "none", "learner" or "voter".
func (r MemberRole) String() string { return [...]string{"none", "learner", "voter"}[r] }

// Member is a member of the cluster, or an open seat that a new member can take. During a replacement, the old and the
// new member have the same name.
type Member struct {
	Name     string
	Addr     string     // host:port for other members; may be empty
	ID       uint64     // belongs to one data directory; 0 for an open seat
	Role     MemberRole // the current role
	Target   MemberRole // the desired role; NoRole if the member is leaving
	Replaces uint64     // id of the member that leaves when this one is ready; 0 for none
}

// Plan describes the members and the progress of a change, as seen by one member.
type Plan struct {
	Members    []MemberProgress // by name
	WaitingFor string           // continues "waiting for ..."; empty if no change is in progress
}

// MemberProgress is a member with its condition.
type MemberProgress struct {
	Member
	Up     bool
	Behind uint64        // committed entries that it hadn't applied at its last report
	Silent time.Duration // since its last report, or since the start of the reporting member
	Free   int64         // bytes on its disk at its last report
}

// MemberAction is what a SetMember does.
type MemberAction uint8

// The actions. The list is append-only.
const (
	AddVoter      MemberAction = iota // open a seat for a voter
	AddLearner                        // open a seat for a member that stays a learner
	PromoteMember                     // make a learner a voter
	ReplaceMember                     // open a seat for a successor with the same name and role
	KeepMember                        // cancel a replacement, or the removal of a voter
)

// String returns the name of the action in the audit log.
func (a MemberAction) String() string {
	return [...]string{"add_voter", "add_learner", "promote", "replace", "keep", "unknown"}[min(a, KeepMember+1)]
}

// SetMember changes the desired membership. The leader then changes Raft's configuration to match. The caller must be
// an administrator.
type SetMember struct {
	Name   string
	Action MemberAction
	Addr   string // of the seat that is opened; may be empty
	IfID   uint64 // if not 0, the member with this name must have this id
}

// RemoveMember removes a member or an open seat from the desired membership. The caller must be an administrator.
type RemoveMember struct{ Name string }

// TakeSeat gives an open seat to a new member. If the id is a member already, it only sets the address. The caller must
// have an identity of MemberScheme.
type TakeSeat struct {
	Name, Addr string
	ID         uint64
}

// InitMembers records the initial members, unless the state has members. Only a leader proposes it.
type InitMembers struct{ Members []Member }

// ChangesMembers reports whether the verb changes the membership.
func (v Verb) ChangesMembers() bool { return v >= VerbSetMember && v <= VerbInitMembers }

func (*SetMember) Verb() Verb    { return VerbSetMember }
func (*RemoveMember) Verb() Verb { return VerbRemoveMember }
func (*TakeSeat) Verb() Verb     { return VerbTakeSeat }
func (*InitMembers) Verb() Verb  { return VerbInitMembers }

func (x *SetMember) append(b []byte) []byte {
	return wire.Uint(wire.String(append(wire.String(b, x.Name), byte(x.Action)), x.Addr), x.IfID)
}
func (x *SetMember) decode(d *decoder) {
	x.Name = d.String()
	x.Action = MemberAction(d.Byte())
	x.Addr = d.String()
	x.IfID = d.Uint()
}

func (x *RemoveMember) append(b []byte) []byte { return wire.String(b, x.Name) }
func (x *RemoveMember) decode(d *decoder)      { x.Name = d.String() }

func (x *TakeSeat) append(b []byte) []byte {
	return wire.Uint(wire.String(wire.String(b, x.Name), x.Addr), x.ID)
}
func (x *TakeSeat) decode(d *decoder) {
	x.Name = d.String()
	x.Addr = d.String()
	x.ID = d.Uint()
}

func (x *InitMembers) append(b []byte) []byte { return AppendMembers(b, x.Members) }
func (x *InitMembers) decode(d *decoder)      { x.Members = DecodeMembers(&d.Reader) }

// AppendMembers appends the encoding of a list of members.
func AppendMembers(b []byte, list []Member) []byte {
	b = wire.Uint(b, uint64(len(list)))
	for _, m := range list {
		b = wire.Uint(wire.String(wire.String(b, m.Name), m.Addr), m.ID)
		b = wire.Uint(append(b, byte(m.Role), byte(m.Target)), m.Replaces)
	}
	return b
}

// DecodeMembers decodes what AppendMembers appended.
func DecodeMembers(r *wire.Reader) []Member {
	list := make([]Member, r.Count(6))
	for i := range list {
		list[i] = Member{r.String(), r.String(), r.Uint(), MemberRole(r.Byte()), MemberRole(r.Byte()), r.Uint()}
		if role := max(list[i].Role, list[i].Target); role > Voter {
			r.Fail("role %d", role)
		}
	}
	return list
}
