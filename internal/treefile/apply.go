package treefile

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/op"
)

// Step is one transaction of a plan. Each of its operations fails if its node has changed since the plan was made. Only
// quotas and the counters of sequence nodes have no version to check.
type Step struct {
	ops   []op.Op
	lines []int // of the file, for each operation
}

// StepOf returns a step whose operations don't come from a file.
func StepOf(ops []op.Op) Step { return Step{ops: ops} }

// Steps returns the transactions that apply the plan, in order. There is one, unless the plan exceeds the limits of a
// transaction. The data and the ACL of a node always change in the same one.
func (p *Plan) Steps() (steps []Step) {
	room := Room(p.limits, p.root)
	var used Cost
	add := func(line int, ops ...op.Op) {
		need := CostOf(ops...)
		used = used.Plus(need)
		if steps == nil || !used.Within(room) {
			steps, used = append(steps, Step{}), need
		}
		s := &steps[len(steps)-1]
		s.ops, s.lines = append(s.ops, ops...), append(s.lines, slices.Repeat([]int{line}, len(ops))...)
	}
	// A directory gets its sequence in the step that creates it, because an application may use it at once. A container gets it after
	// its children: it would count as used, and be deleted while it is empty.
	late := func(c *Change) bool { return c.Old == nil && c.New.Stat.Kind == op.Container }
	for _, c := range p.Changes {
		ops := c.Ops(c.Path == p.root)
		if c.raisesSequence() && !late(&c) {
			ops = append(ops, c.raise())
		}
		if len(ops) > 0 {
			add(c.line, ops...)
		}
	}
	for _, c := range p.Changes {
		if c.raisesSequence() && late(&c) {
			add(c.line, c.raise())
		}
	}
	// A subtree may be larger than its quota, so a quota that becomes stricter is set after the nodes.
	for _, c := range p.Changes {
		if c.New != nil && c.New.Quota != c.interimQuota() {
			o := &op.SetQuota{Path: c.Path, Quota: c.New.Quota}
			add(c.line, o)
		}
	}
	for i, s := range steps {
		steps[i] = s.sequencesLast()
	}

	// The checks must not split an import whose changes fit into one transaction.
	if len(steps) == 1 && used.Plus(CostOf(p.equal...)).Within(room) {
		s := &steps[0]
		s.ops, s.lines = slices.Concat(p.equal, s.ops), slices.Concat(make([]int, len(p.equal)), s.lines)
	}
	return steps
}

func (c *Change) unchanged() op.Cond {
	return op.Cond{Version: c.Old.Stat.Version, Mzxid: c.Old.Stat.Mzxid}
}

func (c *Change) raise() op.Op { return &op.RaiseSequence{Path: c.Path, Next: c.New.NextSequence} }

// sequencesLast returns the step with the sequences at its end. Each creation of a child would raise them further.
func (s Step) sequencesLast() (out Step) {
	for _, last := range []bool{false, true} {
		for i, o := range s.ops {
			if (o.Verb() == op.VerbRaiseSequence) == last {
				out.ops, out.lines = append(out.ops, o), append(out.lines, s.lines[i])
			}
		}
	}
	return out
}

// Ops returns the operations for the node, its data and its ACL. A new sequence number or a stricter quota needs further ones.
func (c *Change) Ops(parents bool) (ops []op.Op) {
	if c.needsZooKeeper() {
		ops = append(ops, &op.AsZooKeeper{Path: c.Path, Kind: c.New.ZooKeeperKind, ACL: c.New.ZooKeeperACL})
	}
	if c.Old == nil {
		return append(ops, c.New.Creation(parents))
	}
	if c.New == nil {
		return []op.Op{&op.Delete{Path: c.Path, If: c.unchanged()}}
	}
	if c.ChangesACL() {
		ops = append(ops, &op.SetACL{Path: c.Path, ACL: c.New.ACL, Version: c.Old.Stat.Aversion})
	}
	if q := c.interimQuota(); q != c.Old.Quota {
		ops = append(ops, &op.SetQuota{Path: c.Path, Quota: q})
	}
	if c.ChangesData() {
		ops = append(ops, &op.Set{Path: c.Path, Data: c.New.Data, If: c.unchanged()})
	}
	return ops
}

// Creation returns the operation that creates the node, and optionally its missing parents.
func (n *Node) Creation(parents bool) *op.Create {
	return &op.Create{
		Path: n.Path, Data: n.Data, Kind: n.Stat.Kind, TTL: n.Stat.TTL, ACL: n.OwnACL(), Parents: parents,
	}
}

// needsZooKeeper reports whether the change needs an op.AsZooKeeper.
func (c *Change) needsZooKeeper() bool {
	if c.Old == nil {
		return c.New.ZooKeeperKind || c.New.ZooKeeperACL
	}
	return c.New != nil && c.New.ZooKeeperACL && c.ChangesACL()
}

// interimQuota returns the quota of the node while the plan is applied: the more generous of the old and the new limits.
func (c *Change) interimQuota() (q op.Quota) {
	if c.Old == nil {
		return q
	}
	old, new := limitsOf(&c.Old.Quota), limitsOf(&c.New.Quota)
	for i, limit := range limitsOf(&q) {
		if *old[i] != 0 && *new[i] != 0 {
			*limit = max(*old[i], *new[i])
		}
	}
	return q
}

// Cost is an upper bound for what operations use of the limits of a transaction.
type Cost struct{ Ops, Bytes, Events int64 }

// Room returns what one transaction below root may cost. The rest is for missing parents, and for the header of the request.
func Room(l op.Limits, root string) Cost {
	return Cost{min(l.TxnOps, op.MaxTextOps, l.ChangedNodes-int64(op.Depth(root))), l.RequestBytes / 8 * 7, l.EventBytes / 8 * 7}
}

// Plus returns the sum of two costs.
func (c Cost) Plus(o Cost) Cost { return Cost{c.Ops + o.Ops, c.Bytes + o.Bytes, c.Events + o.Events} }

// Within reports whether no part of c exceeds that of room.
func (c Cost) Within(room Cost) bool {
	return c.Ops <= room.Ops && c.Bytes <= room.Bytes && c.Events <= room.Events
}

// CostOf returns the cost of operations on single nodes.
func CostOf(ops ...op.Op) (c Cost) {
	const fields = 64
	for _, o := range ops {
		var path string
		times, content := 1, 0
		switch o := o.(type) {
		case *op.Create:
			if o.ACL != nil { // see aclsLast
				times = 2
			}
			path, content = o.Path, times*len(op.AppendACL(nil, o.ACL))+len(o.Data)
		case *op.Set:
			path, content = o.Path, len(o.Data)
		case *op.SetACL:
			path, content = o.Path, len(op.AppendACL(nil, o.ACL))
		case *op.Delete:
			path = o.Path
		case *op.Check:
			path = o.Path
		case *op.SetQuota:
			path = o.Path
		case *op.AsZooKeeper:
			path = o.Path
		case *op.RaiseSequence:
			path = o.Path
		}
		named := int64(times * (len(path) + fields))
		c = c.Plus(Cost{int64(times), named + int64(content), named})
	}
	return c
}

// ErrConflict matches the error of a step that failed because another client has changed one of its nodes.
var ErrConflict = errors.New("another client has changed it since it was compared")

// Apply executes the step with do, which sends a transaction. The error wraps that of do.
func (s Step) Apply(do func(op.Op) error) error {
	err := do(&op.Txn{Then: s.ops})
	if errors.Is(err, &op.Error{Code: op.Denied}) {
		if ops := aclsLast(s.ops); ops != nil {
			if again := do(&op.Txn{Then: ops}); !errors.Is(again, &op.Error{Code: op.Denied}) {
				return explain(again, nil)
			}
		}
	}
	return explain(err, s.lines)
}

func explain(err error, lines []int) error {
	e, ok := errors.AsType[*op.Error](err)
	switch {
	case !ok || e.Outcome != op.Decided || e.Path == "":
		return err
	case slices.Contains([]op.Code{op.BadVersion, op.NodeExists, op.NoNode, op.NotEmpty, op.ChildrenOfEphemeral}, e.Code):
		return fmt.Errorf("%s: %w (%w)", e.Path, ErrConflict, err)
	case int(e.Index) < len(lines) && lines[e.Index] > 0:
		return fmt.Errorf("line %d: %s (%w)", lines[e.Index], strings.ToLower(errcode.Of(e.Code).Title), err)
	}
	return err
}

// aclsLast returns the same transaction for a caller whom its ACLs shut out, or nil if it has no ACLs. Until their ACLs
// are set at the end, new nodes also let anyone create and administer. That is invisible outside of the transaction,
// and lets nobody read its events. This isn't the first attempt, because setting an ACL needs more rights than creating a
// node with it.
func aclsLast(ops []op.Op) []op.Op {
	var first, last []op.Op
	for _, o := range ops {
		if c, ok := o.(*op.Create); ok && c.ACL != nil {
			open := *c
			open.ACL = append(slices.Clip(c.ACL), op.ACL{Perms: op.Make | op.Admin, Scheme: "world", ID: "anyone"})
			first, last = append(first, &open), append(last, &op.SetACL{Path: c.Path, ACL: c.ACL, Version: op.AnyVersion})
		} else if o.Verb() == op.VerbSetACL {
			last = append(last, o)
		} else {
			first = append(first, o)
		}
	}
	if last == nil {
		return nil
	}
	slices.Reverse(last)
	return append(first, last...)
}
