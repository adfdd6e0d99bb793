package undo

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/op"
)

// Refusal is why an undo doesn't begin.
type Refusal struct {
	Err  *op.Error
	Next string // what the caller can do
}

func (r *Refusal) Error() string { return r.Err.Detail }

// Unwrap returns Err.
func (r *Refusal) Unwrap() error { return r.Err }

// demand adds up what the steps of a plan take from the limits of the cluster. Other clients can still use that up before an undo ends.
type demand struct {
	memory   int64
	quotas   map[string]*growth // of the subtrees and prefixes that have a quota now
	tooLarge *Refusal           // the first node that no transaction accepts
}

type growth struct {
	fsm.Usage
	nodes, bytes int64
	hidden       bool // the caller may not read the node, so its numbers would show what other clients store there
}

// What a node takes besides its path and data, approximately. The nodes of queues are in more indexes.
const (
	nodeBytes      = 140
	queueNodeBytes = 340
)

const orForce = ". With --force, the undo goes as far as the limit allows, and the same command continues it later"

func (d *demand) add(w *walk, s *step) {
	v := w.view
	for _, o := range s.ops() {
		switch o := o.(type) {
		case *op.Create:
			if !o.Replace {
				d.grow(w, o.Path, 1, len(o.Data))
			}
			d.check(o.Path, "data_bytes", len(o.Data), v.Limits().DataBytes)
			d.check(o.Path, "acl_entries", len(o.ACL), v.Limits().ACLEntries)
		case *op.Set:
			d.grow(w, o.Path, 0, len(o.Data)-dataLength(w, o.Path))
			d.check(o.Path, "data_bytes", len(o.Data), v.Limits().DataBytes)
		case *op.Delete:
			d.grow(w, o.Path, -1, -dataLength(w, o.Path))
		case *op.SetQuota:
			if g := d.growthOf(w, o.Path); g != nil {
				g.Quota = o.Quota
			}
		}
	}
	if len(s.changes) > 0 {
		d.check(s.changes[0].Path, "txn_ops", len(s.ops()), v.Limits().TxnOps)
	}
}

func dataLength(w *walk, path string) int {
	if stat := w.view.Read(&op.Exists{Path: path}, w.Auth).Stat; stat != nil {
		return int(stat.DataLength)
	}
	return 0
}

func (d *demand) check(path, limit string, have int, most int64) {
	if int64(have) > most && d.tooLarge == nil {
		detail := fmt.Sprintf("%.200s needs %s of %d, and the limit is %d", path, limit, have, most)
		d.tooLarge = &Refusal{&op.Error{Code: op.TooLarge, Path: path, Detail: detail}, "raise it with coord limits, or name a smaller subtree"}
	}
}

func (d *demand) grow(w *walk, path string, nodes int64, bytes int) {
	each := nodeBytes
	if op.Within(path, queue.Dir) {
		each = queueNodeBytes
	}
	d.memory += nodes*int64(each+len(path)) + int64(bytes)

	add := func(key string) {
		if g := d.growthOf(w, key); g != nil {
			g.nodes += nodes
			g.bytes += int64(bytes)
		}
	}
	for prefix := range rulekey.Prefixes(path) {
		add(rulekey.OfPrefix(prefix))
	}
	if nodes != 0 { // a node's own quota comes and goes with it
		path = op.Parent(path)
	}
	for ; path != ""; path = op.Parent(path) {
		add(path)
	}
}

// growthOf returns nil for a node without a quota.
func (d *demand) growthOf(w *walk, path string) *growth {
	if g := d.quotas[path]; g != nil {
		return g
	}
	usage, _ := w.view.Usage(path)
	if usage.Quota == (op.Quota{}) {
		return nil
	}
	if d.quotas == nil {
		d.quotas = map[string]*growth{}
	}

	readable := w.view.May(path, w.Auth, op.Read)
	if _, isPrefix := rulekey.Split(path); isPrefix {
		readable = w.view.Access().Allows(path, w.Auth, op.Read)
	}
	d.quotas[path] = &growth{Usage: usage, hidden: !readable}
	return d.quotas[path]
}

// refusal returns nil if the plan fits. free is Undo.Free.
func (d *demand) refusal(free int64) *Refusal {
	if d.tooLarge != nil {
		return d.tooLarge
	}
	for _, path := range slices.Sorted(maps.Keys(d.quotas)) {
		if r := d.quotas[path].refusal(); r != nil {
			return r
		}
	}
	if free < 0 || d.memory <= free {
		return nil
	}
	detail := fmt.Sprintf("the nodes need about %s, and max-data has room for %s", phrase.Mebibytes(d.memory), phrase.Mebibytes(free))
	return &Refusal{&op.Error{Code: op.NoSpace, Detail: detail}, "delete other data, raise max-data, or name a smaller subtree" + orForce}
}

func (g *growth) refusal() *Refusal {
	what, more := "node", g.nodes
	have, limit := g.Nodes, g.Quota.HardCount
	if more <= 0 || limit == 0 || have+more <= limit {
		what, more = "byte", g.bytes
		have, limit = g.Bytes, g.Quota.HardBytes
	}
	if more <= 0 || limit == 0 || have+more <= limit {
		return nil
	}
	holder, next := describeQuota(g.Path)
	if _, dir, _ := queue.RoleOf(g.Path); what == "node" && dir != "" && g.Path == dir+queuenode.Items {
		what = "item"
	}
	detail := fmt.Sprintf("%s has room for %s, and the undo adds %d", holder, phrase.Plural(int(max(0, limit-have)), what), more)
	if g.hidden {
		detail = holder + " has no room for the undo"
	}

	path, _ := rulekey.Split(g.Path)
	return &Refusal{&op.Error{Code: op.QuotaExceeded, Path: path, Detail: detail}, next + orForce}
}

// describeQuota names the quota at path, and the way to more room.
func describeQuota(path string) (holder, next string) {
	if prefix, isPrefix := rulekey.Split(path); isPrefix {
		return "the quota of the prefix " + prefix, "raise it with coord quotas set --prefix, or delete other recipes with that prefix"
	}
	if role, dir, _ := queue.RoleOf(path); role == queue.Directory && path != dir {
		return "the queue " + op.Base(dir), "raise its limits with coord queues limits"
	}
	return "the quota of " + path, "raise it with coord quotas set, or delete other nodes there"
}

// quotaUsedUp rewords a quota_exceeded. The usual text blames the largest part of the subtree, but here the undo is what needs the room.
func quotaUsedUp(v *fsm.View, err error) error {
	e, _ := errors.AsType[*op.Error](err)
	key := rulekey.OfPrefix(e.Path)
	if _, isPrefix := v.Usage(key); !isPrefix {
		key = e.Path
	}

	holder, next := describeQuota(key)
	return &op.Error{Code: e.Code, Outcome: e.Outcome, Path: e.Path, Detail: holder + " has no room for the rest of the undo; " + next}
}
