package access

import (
	"slices"
	"strings"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/op"
)

// A rate refuses only new work. The Go client and ZooKeeper's clients run recipes themselves, so
// their releases are recognized by the operations. A trial, as for quotas (fsm/purpose.go), would
// need the writer of the state machine, and would cost more than the write that the rate refuses.

const (
	// MaxFinishBytes is the size of a write that finishes work, without the data of a failed item.
	MaxFinishBytes = 16 << 10

	maxFinishOps     = 512 // in a branch; a grant may tidy the history of its lock
	maxFinishCreates = 4
)

// Finishes reports whether a write that Throttle has refused may pass, because it ends a grant or
// a wait. session may be 0. A nil v stands for the member's state.
func (g *Guard) Finishes(c *Caller, session op.SessionID, o op.Op, v *fsm.View) bool {
	if v == nil {
		v = g.stateNow()
	}

	txn := &op.Txn{Then: []op.Op{o}}
	switch x := o.(type) {
	case *op.CloseSession, *op.SetTimeout:
		return g.pass(c, subject{session: session})
	case *op.Txn:
		txn = x
	}

	f := &finish{view: v, auth: c.Auth}
	for _, ops := range [][]op.Op{txn.If, txn.Then, txn.Else} {
		if !f.accepts(ops) {
			return false
		}
	}
	if !f.found || len(op.AppendOp(nil, o)) > MaxFinishBytes+f.moved {
		return false
	}

	switch {
	case len(txn.Then)+len(txn.Else) == 0: // the libraries check a grant before they release it
		f.grant.token = f.checked
	case f.grant == subject{}, f.keeps:
		f.grant = subject{session: session}
	}
	return g.pass(c, f.grant)
}

// Regains reports whether a request that Throttle has refused may pass, because the session had an
// instance at dir, or a place in its line, before it was resumed.
func (g *Guard) Regains(c *Caller, session op.SessionID, dir string, resumed op.Zxid) bool {
	v := g.stateNow()
	if v == nil || v.Zxid() < resumed {
		return g.pass(c, subject{session: session})
	}

	had := func(path string) bool {
		return v.Owner(path) == session && v.Read(&op.Exists{Path: path}, []op.Identity{op.Super}).Stat.Mzxid <= resumed
	}
	for n := range v.Order(dir) {
		if had(op.Join(dir, n.Name)) {
			return g.pass(c, subject{token: n.Czxid})
		}
	}
	return had(dir) && g.pass(c, subject{path: dir})
}

// finish is what the operations of one write have shown so far.
type finish struct {
	view *fsm.View // may be nil
	auth []op.Identity

	found   bool    // there is more than reads
	keeps   bool    // a branch creates nodes, but ends no grant
	grant   subject // zero if the state has none
	checked op.Zxid // the token of a check
	moved   int     // bytes of the item that is set aside
}

// accepts reports whether a branch has only the ends of grants, and what recipes write with them.
func (f *finish) accepts(ops []op.Op) bool {
	if len(ops) > maxFinishOps {
		return false
	}

	var ended []string
	for _, o := range ops {
		if x, ok := o.(*op.Delete); ok && !isProgress(x.Path) && f.mayHold(x.Path) {
			ended = append(ended, x.Path)
		}
	}
	belongs := func(path string) bool { return isProgress(path) || (ended != nil && f.endsWith(ended[0], path)) }

	creates := 0
	for _, o := range ops {
		ok := false
		switch x := o.(type) {
		case *op.Check, *op.Exists:
			continue
		case *op.Holder:
			ok, f.checked = true, x.Token
		case *op.Term:
			ok, f.checked = true, x.Token
		case *op.Lead:
			ok = true
		case *op.SetQuota:
			ok = isFailedDir(x.Path)
		case *op.Delete:
			ok = slices.Contains(ended, x.Path) || belongs(x.Path)
		case *op.Create:
			ok = belongs(x.Path) && (x.Kind == op.Ephemeral) == locknode.IsMarker(x.Path)
			f.keeps = f.keeps || ended == nil

			// The release of an item writes its count once for each earlier attempt.
			if x.Sequence || isProgress(x.Path) || !inQueue(op.Parent(x.Path), queuenode.Attempts) {
				creates++
			}
		}
		if !ok {
			return false
		}
		f.found = true
	}
	return creates <= maxFinishCreates
}

// mayHold reports whether path may be an ephemeral node of the caller. A missing one may: this
// member can lag, and a client must be able to find out that its grant is lost.
func (f *finish) mayHold(path string) bool {
	if f.view == nil {
		return true
	}

	if s, ok := f.view.Session(f.view.Owner(path)); ok && s.UsableBy(f.auth) {
		f.grant = subject{path: path, token: f.stat(path).Czxid}
		return true
	}
	res := f.view.Read(&op.Exists{Path: path}, f.auth) // the answer must not reveal a hidden node
	return res.Err == nil && (res.Stat == nil || isClaim(path))
}

func (f *finish) stat(path string) *op.Stat {
	if f.view == nil {
		return nil
	}
	return f.view.Read(&op.Exists{Path: path}, []op.Identity{op.Super}).Stat
}

// endsWith reports whether a recipe writes the node at path when it deletes the one at grant.
func (f *finish) endsWith(grant, path string) bool {
	name, above := op.Base(grant), op.Parent(op.Parent(grant))
	if above == recipenode.OnceDir {
		return op.Parent(path) == op.Parent(grant)
	}

	if isClaim(grant) && op.Within(path, above+queuenode.Failed) {
		if item := f.stat(op.Join(above+queuenode.Items, name)); item != nil {
			f.moved = int(item.DataLength)
		}
		return true
	}

	// An item, its delay and its attempts have the name of its claim, in kazoo's queues too.
	_, numbered := locknode.Number(name)
	return numbered && op.Base(path) == name && op.Parent(op.Parent(path)) == above
}

// isProgress reports whether a recipe writes the node at path for work that has begun, possibly in
// a transaction of its own. A waiter whose turn has come would otherwise block its line.
func isProgress(path string) bool {
	name := op.Base(path)
	switch {
	case op.Within(path, locknode.HistoryDir):
		return strings.HasPrefix(name, locknode.RecordPrefix)
	case op.Parent(op.Parent(path)) == recipenode.DoublesDir:
		return name == recipenode.Ready || name == recipenode.Members
	}
	return name == locknode.MinHold || locknode.IsMarker(path) || isFailedDir(path)
}

func isFailedDir(path string) bool { return inQueue(path, queuenode.Failed) }

func isClaim(path string) bool { return inQueue(op.Parent(path), queuenode.Claims) }

func inQueue(path, dir string) bool {
	queue, ok := strings.CutSuffix(path, dir)
	return ok && op.Parent(queue) == queuenode.Dir
}
