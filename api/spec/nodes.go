package spec

import (
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/op"
)

const nodePattern = "/v1/nodes/{path}"

// The routes of nodes.
var (
	ReadNode = newRoute[NodeRead, Node](Info{
		Method: "GET", Path: nodePattern, ID: "readNode", Headers: ReadingIf,
		Summary: "Read the data and stat of a node",
		Detail:  "With `raw`, or `Accept: application/octet-stream`, the response is only the data.",
		Answer:  "What was read.", Formats: []string{string(Raw)},
		Also: Response{Status: 304, Answer: "The client has this state of the node already."},
	})
	ReadChildren = newRoute[ChildrenPage, Children](Info{
		Method: "GET", Path: nodePattern, Switch: "children", Headers: Reading,
		Summary: "List the children of a node, in byte order of their names",
		Detail:  "Each page is from one state. If later pages must not be older, send the first page's `Coord-Zxid` as `Coord-Min-Zxid`.",
	})
	ReadSubtree = newRoute[SubtreePage, Subtree](Info{
		Method: "GET", Path: nodePattern, Switch: "depth", Headers: Reading,
		Summary: "List a node and the nodes below it, parents before children",
		Detail:  "A node that the caller may not read is left out, with everything below it.",
	})
	ReadACL = newRoute[NodePath, ACLAnswer](Info{
		Method: "GET", Path: nodePattern, Switch: "acl", Headers: Reading, Summary: "Read the access control list of a node",
	})
	ReadQuota = newRoute[NodePath, Usage](Info{
		Method: "GET", Path: nodePattern, Switch: "quota", Headers: Reading, Summary: "Read the quota and usage of a subtree",
	})
	ReadNodeAt = newRoute[NodeAt, OldNode](Info{
		Method: "GET", Path: nodePattern, Switch: "at", Headers: Reading, Summary: "Read the data that a node had at a zxid or time",
		Detail: "This requires the permissions admin and read. If the member's journal doesn't reach back that far, the error is `history_gone`. " +
			"If the member keeps no journal, it is `unsupported`.",
	})
	PutNode = newRoute[NodeWrite, Written](Info{
		Method: "PUT", Path: nodePattern, ID: "putNode", Headers: WritingIf, Data: "the node's data",
		Summary: "Create a node or set its data",
		Detail: "`If-None-Match: *` only creates; `If-Match` and `version` only set. If the node exists, it must match `acl`, `ttl`, " +
			"`ephemeral` and `container`. Otherwise the response is 409.",
		Answer: "The node was changed.", Also: Response{Status: 201, Answer: "The node was created.", Out: Written{}}, Location: true,
	})
	PutACL = newRoute[ACLWrite, Written](Info{
		Method: "PUT", Path: nodePattern, Switch: "acl", Headers: WritingOnce,
		Summary: "Replace the access control list of a node",
		Detail:  "In the query, `acl` has no value, and `version` is the aversion. The body is `{\"acl\": [...]}`.",
	})
	PutQuota = newRoute[QuotaWrite, QuotaAnswer](Info{
		Method: "PUT", Path: nodePattern, Switch: "quota", Headers: WritingOnce,
		Summary: "Set the quota of a subtree", Detail: "The body is a quota as JSON. A missing field means no limit.",
	})
	CreateSequence = newRoute[SequenceWrite, Written](Info{
		Method: "POST", Path: nodePattern, ID: "createSequence", Data: "the node's data",
		Headers: Headers{Request: WritingOnce.Request, Answer: WritingIf.Answer},
		Summary: "Create a child whose name ends in the next ten-digit number",
		Status:  201, Answer: "The node was created.", Location: true,
	})
	DeleteNode = newRoute[NodeDeletion, Deleted](Info{
		Method: "DELETE", Path: nodePattern, ID: "deleteNode",
		Headers: Headers{Request: append(slices.Clip(WritingOnce.Request), "ifTag"), Answer: writeAnswer},
		Summary: "Delete a node or a subtree", Answer: "What was deleted.",
	})
	DeleteQuota = newRoute[NodePath, QuotaAnswer](Info{
		Method: "DELETE", Path: nodePattern, Switch: "quota", Headers: WritingOnce, Summary: "Remove the quota of a subtree",
	})
)

// NodePath names a node.
type NodePath struct {
	Path string `json:"path" path:"path" schema:"URLPath" doc:"the node's path, such as app/db-url; empty for the root; a slash may be sent as %2F"`
}

// NodeRead has the parameters of ReadNode.
type NodeRead struct {
	NodePath
	Raw bool `json:"raw" doc:"respond with only the data"`
}

// NodePage has the parameters of a list of nodes.
type NodePage struct {
	After string `json:"after" doc:"continue after this name or path: the next of the previous page"`
	Limit int    `json:"limit" min:"1" max:"10000" default:"10000" doc:"maximum number of nodes of a page; a page also ends after about 1 MiB"`
}

// ChildrenPage has the parameters of ReadChildren.
type ChildrenPage struct {
	NodePath
	Stat bool `json:"stat" doc:"include the stat of each child"`
	Data bool `json:"data" doc:"include the data of each child"`
	NodePage
}

// SubtreePage has the parameters of ReadSubtree.
type SubtreePage struct {
	NodePath
	Depth int32 `json:"depth" required:"true" min:"0" max:"256" doc:"number of levels below the node; 0 for all"`
	NodePage
}

// Creation has the parameters that apply only to a new node.
type Creation struct {
	Parents   bool          `json:"parents" doc:"create missing parents"`
	Ephemeral bool          `json:"ephemeral" doc:"delete the node when its session ends"`
	TTL       time.Duration `json:"ttl" doc:"delete the node when it has no children and wasn't set for this time; with ephemeral, keep it for this time after its session was lost (among sequence nodes, only the first)"`
	Container bool          `json:"container" doc:"delete the node when its last child was deleted"`
	ACL       []string      `json:"acl" doc:"entry of the access control list, as scheme:id:permissions; can be repeated"`
}

// IfVersion is a condition on the version of a node.
type IfVersion struct {
	Version *int64 `json:"version" min:"-2147483648" max:"2147483647" doc:"version that the node's data must have, or its access control list if that is set; -1 for any"`
}

// Expected returns the version, or op.AnyVersion.
func (v IfVersion) Expected() int32 {
	if v.Version == nil {
		return op.AnyVersion
	}
	return int32(*v.Version)
}

// NodeWrite has the parameters of PutNode.
type NodeWrite struct {
	NodePath
	IfVersion
	Creation
	Data
}

// SequenceWrite has the parameters of CreateSequence.
type SequenceWrite struct {
	NodePath
	Prefix *string `json:"sequence" required:"true" doc:"the beginning of the new node's name, such as ?sequence=job-"`
	Creation
	Data
}

// Check reports a prefix that isn't part of one name.
func (s *SequenceWrite) Check(fault func(name, reason string)) {
	if s.Prefix != nil && strings.Contains(*s.Prefix, "/") {
		fault("sequence", "is the beginning of a name, so it can't have a slash")
	}
}

// ACLWrite has the parameters of PutACL.
type ACLWrite struct {
	NodePath
	IfVersion
	ACL ACL `json:"acl" in:"body" required:"true" doc:"the new access control list"`
}

// QuotaWrite has the parameters of PutQuota.
type QuotaWrite struct {
	NodePath
	Quota
}

// NodeDeletion has the parameters of DeleteNode.
type NodeDeletion struct {
	NodePath
	IfVersion
	Recursive bool `json:"recursive" doc:"also delete everything below the node, up to the limit changed_nodes"`
}

// Stat is the metadata of a node.
type Stat struct {
	ETag           string        `json:"etag" schema:"ETagText" doc:"without its quotes"`
	Czxid          op.Zxid       `json:"czxid" doc:"zxid of the creation"`
	Mzxid          op.Zxid       `json:"mzxid" doc:"zxid of the last change of the data"`
	Pzxid          op.Zxid       `json:"pzxid" doc:"zxid of the last creation or deletion of a child"`
	Ctime          op.Time       `json:"ctime"`
	Mtime          op.Time       `json:"mtime"`
	Version        int32         `json:"version" doc:"number of changes of the data"`
	Cversion       int32         `json:"cversion" doc:"number of creations and deletions of children"`
	Aversion       int32         `json:"aversion" doc:"number of changes of the access control list"`
	EphemeralOwner *op.SessionID `json:"ephemeral_owner" doc:"null unless the node is ephemeral"`
	DataLength     int64         `json:"data_length"`
	NumChildren    int64         `json:"num_children"`
	Kind           op.NodeKind   `json:"kind" doc:"persistent, ephemeral, container or ttl"`
	TTL            Duration      `json:"ttl,omitempty"`
}

// NodeValue is the data of a node. Unlike a Value, it may be null.
type NodeValue struct {
	Data   *string `json:"data,omitempty" schema:"MaybeText" doc:"the data, if it is text or null"`
	Base64 []byte  `json:"data_base64,omitempty" doc:"the data, if it isn't text"`
}

// Bytes returns the data; nil if there is none.
func (v *NodeValue) Bytes() []byte { return (*Value)(v).Bytes() }

// Node is a node with its data.
type Node struct {
	Path string `json:"path"`
	NodeValue
	Stat       Stat `json:"stat"`
	Unreadable bool `json:"unreadable,omitempty" doc:"in a subtree: the caller may not read the node, so data and stat are empty and the nodes below it are left out"`
}

// Children is a page of the children of a node.
type Children struct {
	Path     string  `json:"path"`
	Children []Child `json:"children"`
	Next     string  `json:"next,omitempty" doc:"there are more children: send this as after"`
	Stat     Stat    `json:"stat"`
}

// Child is an entry of Children.
type Child struct {
	Name string `json:"name"`
	NodeValue
	Stat *Stat `json:"stat,omitempty" doc:"absent, like the data, if the caller may not read the child"`
}

// Subtree is a page of a subtree.
type Subtree struct {
	Path  string `json:"path"`
	Nodes []Node `json:"nodes"`
	Next  string `json:"next,omitempty" doc:"there are more nodes: send this as after"`
}

// ACLAnswer is the access control list of a node.
type ACLAnswer struct {
	Path string `json:"path"`
	ACL  ACL    `json:"acl"`
	Stat Stat   `json:"stat"`
}

// Quota limits a subtree, including its top node. 0 means no limit.
type Quota struct {
	SoftCount int64 `json:"soft_count" in:"body" min:"0" doc:"number of nodes above which coord warns; 0 for no limit"`
	HardCount int64 `json:"hard_count" in:"body" min:"0" doc:"number of nodes above which writes are refused"`
	SoftBytes int64 `json:"soft_bytes" in:"body" min:"0" doc:"size of data above which coord warns"`
	HardBytes int64 `json:"hard_bytes" in:"body" min:"0" doc:"size of data above which writes are refused"`
}

// QuotaAnswer is the quota of a subtree after a change.
type QuotaAnswer struct {
	Path  string `json:"path"`
	Quota Quota  `json:"quota"`
}

// Usage is the quota of a subtree, and how much of it is used.
type Usage struct {
	Path  string `json:"path"`
	Quota Quota  `json:"quota"`
	Nodes int64  `json:"nodes" doc:"number of nodes, including the top one"`
	Bytes int64  `json:"bytes" doc:"size of their data"`
	State string `json:"state,omitempty" doc:"for people: ok, above a soft limit, nearly full, full, or above a hard limit; missing without a quota"`
}

// Written is a node after a write.
type Written struct {
	Path string `json:"path"`
	Stat Stat   `json:"stat"`
}

// Deleted is the result of a deletion.
type Deleted struct {
	Path    string `json:"path"`
	Deleted int64  `json:"deleted" doc:"number of nodes"`
}
