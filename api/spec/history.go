package spec

import (
	"strconv"
	"strings"

	"github.com/coord-kv/coord/op"
)

// The routes of the history of nodes.
var (
	ReadHistory = newRoute[HistoryPage, History](Info{
		Method: "GET", Path: "/v1/history/{path}", ID: "readHistory", Group: "nodes", Headers: Reading,
		Summary: "List the changes of a node or subtree, newest first, with callers and old values",
		Detail: "The response is from this member's journal. It has only the nodes for which the caller has the permissions " +
			"admin and read, and no ephemeral ones.",
		Answer: "A page of changes.",
	})
	ClearHistory = newRoute[NodePath, NodePath](Info{
		Method: "DELETE", Path: "/v1/history/{path}", ID: "clearHistory", Group: "nodes",
		Headers: Headers{Request: []string{"idempotencyKey"}, Answer: writeAnswer},
		Summary: "Erase the history of a subtree on all members",
		Detail:  "A member that is down erases it when it catches up. The caller needs the permission admin in all rules of the subtree.",
		Answer:  "The history was erased.",
	})
)

// ParseMoment reads a zxid or an RFC 3339 time. The other result is 0.
func ParseMoment(s string) (z op.Zxid, t op.Time, ok bool) {
	if n, err := strconv.ParseUint(s, 10, 63); err == nil {
		return op.Zxid(n), 0, true
	}
	err := t.UnmarshalText([]byte(strings.ReplaceAll(s, " ", "+"))) // an unescaped plus in a query is a space
	return 0, max(t, 1), err == nil
}

func checkMoment(name, s string, fault func(name, reason string)) {
	if _, _, ok := ParseMoment(s); !ok {
		fault(name, "must be a zxid, or a time such as 2026-01-02T15:04:05Z")
	}
}

// NodeAt has the parameters of ReadNodeAt.
type NodeAt struct {
	NodeRead
	At string `json:"at" required:"true" doc:"read the node as it was at this zxid or RFC 3339 time"`
}

// Check reports an invalid moment.
func (n *NodeAt) Check(fault func(name, reason string)) { checkMoment("at", n.At, fault) }

// HistoryPage has the parameters of ReadHistory.
type HistoryPage struct {
	NodePath
	Recursive bool   `json:"recursive" doc:"include the nodes below the path"`
	Deleted   bool   `json:"deleted" doc:"only deletions"`
	Since     string `json:"since" doc:"only changes after this zxid or RFC 3339 time"`
	After     string `json:"after" doc:"continue a listing: the next of the previous page"`
	Limit     int    `json:"limit" min:"1" max:"1000" default:"100" doc:"maximum number of changes of a page; a page also ends after about 1 MiB"`
}

// Check reports an invalid moment.
func (p *HistoryPage) Check(fault func(name, reason string)) {
	if p.Since != "" {
		checkMoment("since", p.Since, fault)
	}
}

// OldValue is a version of a node.
type OldValue struct {
	NodeValue
	Version int32       `json:"version"`
	Mzxid   op.Zxid     `json:"mzxid" doc:"zxid at which the data was written"`
	Mtime   op.Time     `json:"mtime"`
	Kind    op.NodeKind `json:"kind" doc:"persistent, container or ttl"`
	ACL     ACL         `json:"acl,omitempty" doc:"the access control list that was replaced, with acl_changed"`
}

// OldNode is a node as it was.
type OldNode struct {
	Path string  `json:"path"`
	Zxid op.Zxid `json:"zxid" doc:"of the state; for a time, the one before the next change in the top-level directory"`
	OldValue
}

// History is a page of changes.
type History struct {
	Path    string       `json:"path"`
	Changes []NodeChange `json:"changes"`
	Next    string       `json:"next,omitempty" doc:"there are older changes: send this as after"`
	Oldest  Horizon      `json:"oldest"`

	Subtrees []DeletedSubtree `json:"subtrees,omitempty" doc:"with deleted and recursive, on the first page: the latest deleted subtrees, regardless of since"`
}

// DeletedSubtree has the nodes at and below a path that one caller has deleted, perhaps with many requests.
type DeletedSubtree struct {
	Path   string  `json:"path" doc:"the path for an undo; it can be a parent of the deleted nodes"`
	Nodes  int     `json:"nodes"`
	Before op.Zxid `json:"before" doc:"zxid of the last state with all its nodes"`
	Zxid   op.Zxid `json:"zxid" doc:"of the last request"`

	Requests int          `json:"requests,omitempty"`
	Time     op.Time      `json:"time,omitzero" doc:"of the first request"`
	Caller   string       `json:"caller,omitempty"`
	Session  op.SessionID `json:"session,omitzero" doc:"without one, the requests may be those of several programs at one address"`

	// Wider is a pointer so that this type stays comparable.
	Wider *[]WiderDeletion `json:"wider,omitempty" doc:"the deletion may have begun earlier: the other candidates, the smallest first"`
}

// WiderDeletion is a DeletedSubtree together with earlier requests of its caller.
type WiderDeletion struct {
	Path   string  `json:"path"`
	Nodes  int     `json:"nodes"`
	Before op.Zxid `json:"before" doc:"zxid of the last state with all its nodes"`
	Time   op.Time `json:"time" doc:"of the first request"`
}

// NodeChange is one change of a node.
type NodeChange struct {
	Zxid   op.Zxid   `json:"zxid"`
	Time   op.Time   `json:"time"`
	Type   string    `json:"type" enum:"created,changed,deleted,acl_changed,history_cleared"`
	Path   string    `json:"path"`
	Caller string    `json:"caller,omitempty" doc:"the caller's identities, separated by spaces; absent if coord made the change, as when a TTL ends"`
	Old    *OldValue `json:"old,omitempty" doc:"what the change has replaced"`
}

// Horizon says how far back a member's journal reaches. Changes up to there may be missing.
type Horizon struct {
	Zxid   op.Zxid `json:"zxid"`
	Time   op.Time `json:"time"`
	Reason string  `json:"reason" doc:"why there is nothing older, for people"`
}
