package spec

import (
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/op"
)

const planAccepted = "The members, with the change in progress. `GET /v1/cluster/members` has no `waiting_for` once it is complete."

// The routes that change the members.
var (
	PutMember = newRoute[MemberChange, Members](Info{
		Method: "PUT", Path: "/v1/cluster/members/{id}", ID: "putMember", Needs: Administrator, Headers: administering,
		Summary: "Add, promote or replace a member",
		Detail: "Without `learner` and `replace`, this adds a voter. A member with this name joins when it " +
			"starts on an empty directory. One change runs at a time; another one fails with `reconfig_in_progress`.",
		Answer: planAccepted, OptionalBody: true,
	})
	DeleteMember = newRoute[MemberName, Members](Info{
		Method: "DELETE", Path: "/v1/cluster/members/{id}", ID: "deleteMember", Needs: Administrator, Headers: administering,
		Summary: "Remove a member, or cancel its addition",
		Detail: "This fails with `precondition_failed` for the last voter, or if no majority of the remaining voters is up. " +
			"The removal waits while that majority needs a member that may stop.",
		Answer: planAccepted,
	})
	PutLeader = newRoute[NextLeader, Members](Info{
		Method: "PUT", Path: "/v1/cluster/leader", ID: "putLeader", Needs: Administrator, Headers: Headers{Repeatable: true},
		Summary: "Transfer leadership to a member",
		Detail:  "This fails with `precondition_failed` if the member is down, behind, or a learner.",
		Answer:  "The members, after the transfer.",
	})
	MayStop = newRoute[StopRequest, health.StopVerdict](Info{
		Method: "POST", Path: "/v1/cluster/may-stop", ID: "mayStop", Needs: Administrator, Headers: Headers{Repeatable: true},
		Summary: "Ask whether this member may stop",
		Detail: "Permission to stop means that a majority remains unless the response has `outage`, that the member can start again, and that its " +
			"files have all its data. The other members and changes of the voters then wait until this member is back, or has gone on running " +
			"for 5 minutes. After a refusal, ask again after a random pause of about half a second.",
		Answer: "The verdict.",
	})
)

// StopRequest has the parameters of MayStop. Other modules can name the type only by this alias.
type StopRequest = health.StopRequest

// MemberName names a member.
type MemberName struct {
	Name string `json:"name" path:"id" required:"true" doc:"name of the member"`
}

// MemberChange has the parameters of PutMember.
type MemberChange struct {
	MemberName
	PeerAddr string `json:"peer_addr,omitempty" in:"body" doc:"host:port of a new member, until it reports its own"`
	Learner  *bool  `json:"learner,omitempty" in:"body" doc:"true adds a member without a vote; false promotes a learner to a voter"`
	Replace  *bool  `json:"replace,omitempty" in:"body" doc:"true lets a new member with this name replace it; false cancels a replacement, or the removal of a voter"`
}

// NextLeader has the parameter of PutLeader.
type NextLeader struct {
	Name string `json:"name" in:"body" required:"true" doc:"name of a voter"`
}

// Members has the members of the cluster.
type Members struct {
	Members    []Seat  `json:"members" doc:"during a replacement, the old and the new member have the same name"`
	WaitingFor string  `json:"waiting_for,omitempty" doc:"what the change in progress waits for; absent if there is none"`
	Zxid       op.Zxid `json:"zxid" doc:"the response reflects all requests up to here"`
}

// Seat is a member with its current and its desired role. An open seat has no id.
type Seat struct {
	Member
	Role     string `json:"role" enum:"none,learner,voter" doc:"current role; none until it has joined"`
	Target   string `json:"target" enum:"none,learner,voter" doc:"desired role; none if it is leaving"`
	Behind   uint64 `json:"behind" doc:"committed log entries that it hadn't applied at its last report"`
	Copied   int64  `json:"copied,omitempty" doc:"bytes of a snapshot sent to it so far; only the leader knows it"`
	CopySize int64  `json:"copy_size,omitempty" doc:"size of that snapshot"`
}
