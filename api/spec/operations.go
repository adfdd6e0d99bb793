package spec

import (
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// Operation is one operation of a transaction. Over WebSocket, it is also a request by itself. In JSON, the field "op" has its
// verb.
type Operation interface {
	// Op returns the operation as the state machine takes it.
	Op() op.Op
}

// Verb returns the name of an operation, such as "set_acl".
func Verb(o Operation) string { return o.Op().Verb().String() }

// Operations returns an empty operation of each type.
func Operations() []Operation {
	return []Operation{
		&CreateOp{}, &SetOp{}, &DeleteOp{}, &CheckOp{}, &SetACLOp{}, &SetQuotaOp{}, &GetOp{}, &ExistsOp{},
		&ChildrenOp{}, &SubtreeOp{}, &GetACLOp{}, &RankOp{}, &HolderOp{}, &TermOp{}, &LeadOp{},
	}
}

// Path is the path of a node. It begins with a slash.
type Path string

// Dir is the name of a lock or an election or, if it begins with a slash, its directory.
type Dir string

// In returns the directory. That of a name is in base.
func (d Dir) In(base string) string {
	if strings.HasPrefix(string(d), "/") {
		return string(d)
	}
	return base + "/" + string(d)
}

// Target is the node of an operation.
type Target struct {
	Path Path `json:"path" required:"true" doc:"the node's path"`
}

// Payload is the data that an operation writes.
type Payload struct {
	Data []byte `json:"data" doc:"the data"`
}

// Range is the part of a list that an operation reads.
type Range struct {
	After string `json:"after" doc:"continue after this name or path"`
	Limit int32  `json:"limit" min:"0" doc:"maximum number of nodes"`
}

// If is the condition of an operation.
type If struct {
	IfVersion
	IfMatch string `json:"if_match" schema:"ETagText" doc:"ETag that the node must have, without quotes"`
}

// Check reports an invalid ETag, and two conditions.
func (c *If) Check(fault func(name, reason string)) {
	if c.IfMatch == "" {
		return
	}
	if c.Version != nil {
		fault("version", "can't be given together with if_match, which contains a version")
	}
	if _, ok := ParseETag(c.IfMatch); !ok {
		fault("if_match", `must be an ETag without quotes, such as "4294967311.0"`)
	}
}

func (c *If) cond() op.Cond {
	if c.IfMatch == "" {
		return op.Cond{Version: c.Expected()}
	}
	cond, _ := ParseETag(c.IfMatch)
	return cond
}

// CreateOp creates a node.
type CreateOp struct {
	Target
	Payload
	Kind     op.NodeKind   `json:"kind" doc:"persistent (the default), ephemeral, container or ttl"`
	Sequence bool          `json:"sequence" doc:"append the next number to the path, which may then end in a slash"`
	TTL      time.Duration `json:"ttl" doc:"time to live, for the kinds ttl and ephemeral"`
	ACL      ACL           `json:"acl" doc:"the access control list"`
	Parents  bool          `json:"parents" doc:"create missing parents"`
	Replace  bool          `json:"replace" doc:"if the node exists, set its data; the error is node_exists if it has another kind, ttl, acl or session than the operation names"`
}

// Op implements Operation.
func (o *CreateOp) Op() op.Op {
	acl := o.ACL.Entries()
	return &op.Create{
		Path: string(o.Path), Data: o.Data, Kind: o.Kind, Sequence: o.Sequence, TTL: o.TTL, ACL: acl,
		Parents: o.Parents, Replace: o.Replace, Match: o.Replace && (o.Kind != op.Persistent || acl != nil),
	}
}

// SetOp sets the data of a node.
type SetOp struct {
	Target
	Payload
	If
}

// Op implements Operation.
func (o *SetOp) Op() op.Op { return &op.Set{Path: string(o.Path), Data: o.Data, If: o.cond()} }

// DeleteOp deletes a node.
type DeleteOp struct {
	Target
	If
	Recursive bool `json:"recursive" doc:"also delete everything below the node"`
}

// Op implements Operation.
func (o *DeleteOp) Op() op.Op {
	return &op.Delete{Path: string(o.Path), If: o.cond(), Recursive: o.Recursive}
}

// CheckOp checks a condition on a node.
type CheckOp struct {
	Target
	If
	Absent bool `json:"absent" doc:"the node must not exist"`
}

// Op implements Operation.
func (o *CheckOp) Op() op.Op {
	if o.Absent {
		return &op.Check{Path: string(o.Path), If: op.Cond{Absent: true}}
	}
	return &op.Check{Path: string(o.Path), If: o.cond()}
}

// Check reports parameters that can't be combined.
func (o *CheckOp) Check(fault func(name, reason string)) {
	o.If.Check(fault)
	if o.Absent && o.cond() != op.Always {
		fault("absent", "can't be given together with version or if_match")
	}
}

// SetACLOp replaces the access control list of a node.
type SetACLOp struct {
	Target
	ACL ACL `json:"acl" doc:"the new access control list"`
	IfVersion
}

// Op implements Operation.
func (o *SetACLOp) Op() op.Op {
	return &op.SetACL{Path: string(o.Path), ACL: o.ACL.Entries(), Version: o.Expected()}
}

// SetQuotaOp sets the quota of a subtree.
type SetQuotaOp struct {
	Target
	Quota
}

// Op implements Operation.
func (o *SetQuotaOp) Op() op.Op { return &op.SetQuota{Path: string(o.Path), Quota: op.Quota(o.Quota)} }

// GetOp reads the data and stat of a node.
type GetOp struct{ Target }

// Op implements Operation.
func (o *GetOp) Op() op.Op { return &op.Get{Path: string(o.Path)} }

// ExistsOp reads the stat of a node that may not exist.
type ExistsOp struct{ Target }

// Op implements Operation.
func (o *ExistsOp) Op() op.Op { return &op.Exists{Path: string(o.Path)} }

// ChildrenOp lists the children of a node.
type ChildrenOp struct {
	Target
	Range
	WithData bool `json:"with_data" doc:"include the data of each child"`
	WithStat bool `json:"with_stat" doc:"include the stat of each child"`
}

// Op implements Operation.
func (o *ChildrenOp) Op() op.Op {
	return &op.Children{Path: string(o.Path), After: o.After, Limit: o.Limit, WithData: o.WithData, WithStat: o.WithStat}
}

// SubtreeOp lists a node and the nodes below it.
type SubtreeOp struct {
	Target
	Range
	Depth int32 `json:"depth" min:"0" doc:"number of levels below the node; 0 for all"`
}

// Op implements Operation.
func (o *SubtreeOp) Op() op.Op {
	return &op.Subtree{Path: string(o.Path), After: o.After, Depth: o.Depth, Limit: o.Limit}
}

// GetACLOp reads the access control list of a node.
type GetACLOp struct{ Target }

// Op implements Operation.
func (o *GetACLOp) Op() op.Op { return &op.GetACL{Path: string(o.Path)} }

// RankOp reads the position of a sequence node among its siblings.
type RankOp struct {
	Path Path  `json:"path" doc:"the sequence node whose position is read"`
	Of   int32 `json:"of" min:"1" doc:"instead of path: the operation of the same list that creates the node, counted from 1"`
}

// Op implements Operation.
func (o *RankOp) Op() op.Op { return &op.Rank{Path: string(o.Path), Of: o.Of} }

// Check reports parameters that can't be combined.
func (o *RankOp) Check(fault func(name, reason string)) {
	if (o.Path == "") == (o.Of == 0) {
		fault("path", "exactly one of path and of is required")
	}
}

// HolderOp checks that a lock is held with a fencing token.
type HolderOp struct {
	Dir    Dir     `json:"dir" required:"true" doc:"name of the lock, or its directory"`
	Token  op.Zxid `json:"token" required:"true" doc:"fencing token with which the lock must be held"`
	Shared bool    `json:"shared" doc:"a shared holder may come after other shared ones"`
	Slots  int32   `json:"slots" min:"0" doc:"for a semaphore, the number of holders"`
}

// Op implements Operation.
func (o *HolderOp) Op() op.Op {
	return &op.Holder{Dir: o.Dir.In(recipe.LocksDir), Token: o.Token, Rule: op.Rule{Shared: o.Shared, Slots: o.Slots}}
}

// TermOp checks that the leader of a term still leads.
type TermOp struct {
	Dir   Dir     `json:"dir" required:"true" doc:"name of the election, or its directory"`
	Token op.Zxid `json:"token" required:"true" doc:"the term whose leader must still lead"`
}

// Op implements Operation.
func (o *TermOp) Op() op.Op { return &op.Term{Dir: o.Dir.In(recipe.ElectionsDir), Token: o.Token} }

// LeadOp begins a term of an election.
type LeadOp struct {
	Dir  Dir    `json:"dir" required:"true" doc:"name of the election, or its directory"`
	Node string `json:"node" required:"true" doc:"name of the candidate's node, which must be the first and belong to the session"`
	Payload
}

// Op implements Operation.
func (o *LeadOp) Op() op.Op {
	return &op.Lead{Dir: o.Dir.In(recipe.ElectionsDir), Node: o.Node, Data: o.Data}
}
