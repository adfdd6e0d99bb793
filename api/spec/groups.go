package spec

import (
	"github.com/coord-kv/coord/internal/recipe/group"
	"github.com/coord-kv/coord/op"
)

// The routes of groups.
var (
	ListGroups = newRoute[Page, Groups](Info{
		Method: "GET", Path: "/v1/groups", ID: "listGroups", Headers: Reading,
		Summary: "List the names of the groups", Answer: "One page.",
	})
	ReadGroup = newRoute[PollNamed, Group](Info{
		Method: "GET", Path: "/v1/groups/{id}", ID: "readGroup", Headers: Reading,
		Summary: "Show the members of a group, or wait until one joins, leaves or changes",
		Answer:  "The members, by ID.",
	})
	JoinGroup = newRoute[Join, Joined](Info{
		Method: "PUT", Path: "/v1/groups/{id}/members/{member}", ID: "joinGroup", Headers: InSession, Data: "data of the member",
		Summary: "Join a group, or change the data of a member",
		Detail: "The member stays as long as the session of `Coord-Session`. Without one, it stays as long as the lease that is made " +
			"for it, or with `hold` as long as the connection.",
		Status: 201, Answer: "The session is a member.", Location: true, Event: "joined",
	})
	LeaveGroup = newRoute[GroupMemberName, GroupLeft](Info{
		Method: "DELETE", Path: "/v1/groups/{id}/members/{member}", ID: "leaveGroup", Headers: removing, ManualKey: true,
		Summary: "Remove a member: with `Coord-Session` only one of that session, otherwise any",
		Answer:  "The member has left.",
	})
)

// Groups is a page of names.
type Groups struct {
	Names []string `json:"groups"`
	Next  string   `json:"next,omitempty"`
	Omitted
}

// GroupMemberName names a member of a group.
type GroupMemberName struct {
	Named
	Member string `json:"member" path:"member" required:"true" doc:"the member's ID"`

	Token op.Zxid `json:"token" route:"leaveGroup" doc:"only the member that has joined with this token"`
}

// Join has the parameters of JoinGroup.
type Join struct {
	GroupMemberName
	Claim
	Data
	Replace bool `json:"replace" doc:"take the ID over from another session, such as that of an earlier run of the program"`
}

// Dir returns the name, and the directory of the group. The error is a bad_path.
func (j *Join) Dir() (name, dir string, err error) {
	_, err = group.New(nil, j.Name)
	return j.Name, op.Join(group.Dir, j.Name), err
}

// Group has the members of a group.
type Group struct {
	Group   string        `json:"group"`
	Members []GroupMember `json:"members"`
	Next    op.Zxid       `json:"next" doc:"send this as since to wait for a change"`
}

// GroupMember is a member of a group.
type GroupMember struct {
	ID string `json:"id"`
	Value
	Session op.SessionID `json:"session"`
	Since   op.Time      `json:"since"`
}

// Joined confirms that a session is a member of a group.
type Joined struct {
	Group string  `json:"group"`
	ID    string  `json:"id"`
	Token op.Zxid `json:"token,omitzero" doc:"tells this member from others with the same ID"`
	Lease
}

// GroupLeft confirms that a member has left its group.
type GroupLeft struct {
	Group string `json:"group"`
	ID    string `json:"id"`
	Left  bool   `json:"left" enum:"true"`
}
