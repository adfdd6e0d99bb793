package fsm

import (
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// An implicit directory is one that a recipe has created on the way to its own nodes, such as
// /orders/7 for the lock /orders/7/lock. Nobody has asked for it, so nobody would delete it.
//
// Clients see a container. But programs rely on such a directory: they write to it while they hold
// the lock, or create nodes in it afterwards. So it differs from other containers in two ways:
//
//   - It becomes persistent, with its implicit ancestors, as soon as a client uses it for anything
//     but a recipe. Otherwise it would take the client's data with it.
//   - When it is empty, it stays as long as a past holder does; see leftovers.go.
//
// A recipe's request has no mark in the log, and is recognised by its form. Decisions depend on
// these forms, so a change needs a new state version.

const overridesDir = locknode.HistoryDir + "/services"

// byRecipe reports whether x is a step of a recipe. path has its sequence number.
func (m *machine) byRecipe(c *caller, x *op.Create, path string) bool {
	if m.stateVersion < stateversion.Leftovers || c.zooKeeper || len(x.ACL) > 0 {
		return false
	}

	if m.createsImplicit(c, x) {
		return true
	}
	if !x.Parents {
		return x.Kind != op.Persistent && inRecipeDirectory(path)
	}

	switch x.Kind {
	case op.Persistent:
		return x.Replace && op.Parent(op.Parent(path)) == overridesDir
	case op.Ephemeral:
		return barrierOf(op.Parent(path), recipenode.Members) != ""
	case op.TTL:
		return locknode.IsRecord(path, x.TTL)
	}

	// A lock or election writes the directory of its history, and then creates its own.
	if history, ok := m.nodes.Get(locknode.HistoryDir + path); ok && history.mzxid == m.zxid {
		return true
	}
	return c.inTxn && op.Within(path, locknode.HistoryDir) && ensuresDirectory(x)
}

// inRecipeDirectory reports whether path is that of a node of a job, a double barrier or a lock.
// The directory of a lock is implicit if the path of another one leads through it.
func inRecipeDirectory(path string) bool {
	name := strings.TrimSuffix(op.Base(path), ".waits")
	ofLock := name == locknode.MinHold || locknode.Family(name) != "" || locknode.Slots(name) > 0
	return ofLock || op.Within(path, recipenode.OnceDir) || op.Within(path, recipenode.DoublesDir)
}

func ensuresDirectory(x *op.Create) bool { return x.Parents && x.Replace && len(x.Data) == 0 }

// createsImplicit reports whether the node that x names is implicit itself. Two recipes ask for a
// persistent node that nobody deletes if their clients die: the directory of a job, and the mark
// that a barrier's round has begun.
func (m *machine) createsImplicit(c *caller, x *op.Create) bool {
	switch {
	case m.stateVersion < stateversion.Leftovers, !c.inTxn, c.session == 0, c.zooKeeper:
		return false
	case x.Kind != op.Persistent, x.Sequence, len(x.ACL) > 0:
		return false
	case barrierOf(x.Path, recipenode.Ready) != "":
		members, ok := m.nodes.Get(op.Join(op.Parent(x.Path), recipenode.Members))
		return ok && members.children() > 0
	}
	return op.Parent(x.Path) == recipenode.OnceDir && ensuresDirectory(x)
}

// barrierOf returns the double barrier whose node of that name is at path, or "".
func barrierOf(path, name string) string {
	if dir := op.Parent(path); op.Base(path) == name && op.Parent(dir) == recipenode.DoublesDir {
		return dir
	}
	return ""
}

// addParents prepares the creation of x at path. It adds the missing directories below the
// ancestor.
func (m *machine) addParents(c *caller, x *op.Create, path string, ancestor treeNode, missing []string) {
	if len(missing) == 0 && !ancestor.node.extra().implicit {
		return
	}

	byRecipe := m.byRecipe(c, x, path)
	if !byRecipe {
		m.makePersistent(ancestor.path, ancestor.node)
	}

	for _, dir := range missing {
		n := m.newNode(op.Persistent)
		if byRecipe && !m.sharedByRecipes(dir) {
			n = m.newImplicit()
		}
		m.add(dir, n.with(dir, nil), 0)
	}
}

// sharedByRecipes reports whether dir is one of the few that all names of a recipe share, such as
// /locks or /history/locks. Programs list and watch these, so they stay.
func (s *state) sharedByRecipes(dir string) bool {
	return dir == locknode.HistoryDir || s.isRecipe(dir[shadowLen(dir):]+"/name")
}

func (m *machine) newImplicit() node {
	n := m.newNode(op.Container)
	n.rare = &nodeExtra{implicit: true, touched: m.calendar.at(m.age)}
	return n
}

// makePersistent returns the node at path, after it has made it and its ancestors persistent as far
// as they are implicit.
func (m *machine) makePersistent(path string, old *node) *node {
	if !old.extra().implicit {
		return old
	}

	n := old.clone()
	n.kind = op.Persistent
	n.rare.implicit, n.rare.touched = false, 0
	m.kinds[old.kind]--
	m.kinds[n.kind]++
	m.swap(path, old, n)

	parent, _ := m.nodes.Get(op.Parent(path))
	m.makePersistent(op.Parent(path), parent)
	return n
}

// keepExisting follows a creation that has failed because the node exists. Programs ignore that
// error, and then rely on the directory. In a transaction, this is undone with everything else.
func (m *machine) keepExisting(x *op.Create, path string) {
	if n, _ := m.nodes.Get(path); x.Kind == op.Persistent {
		m.makePersistent(path, n)
	}
}

// keepIfFenced repeats keepExisting after a transaction that is only a create behind fencing
// tokens. Other transactions don't count, because recipes send them for their own nodes.
func (m *machine) keepIfFenced(ops []op.Op) {
	at := slices.IndexFunc(ops, func(o op.Op) bool { return o.Verb() != op.VerbHolder && o.Verb() != op.VerbTerm })
	if x, ok := ops[len(ops)-1].(*op.Create); ok && at > 0 && at == len(ops)-1 && !x.Sequence {
		m.keepExisting(x, x.Path)
	}
}

// kindOfCopy returns the kind that a copy of n must have. A copy of an implicit directory can't be
// implicit, and as a plain container, it would be deleted with whatever is later written to it.
func (n *node) kindOfCopy() op.NodeKind {
	if n.extra().implicit {
		return op.Persistent
	}
	return n.kind
}

// ReadForCopy is Read for an export or an undo: the directories that recipes have created on their
// way show as persistent.
func (v *View) ReadForCopy(o op.Op, auth []op.Identity) op.Result {
	s := v.State.(*state)
	correct := func(path string, stat *op.Stat) {
		if stat != nil && stat.Kind == op.Container {
			n, _ := s.nodes.Get(path)
			stat.Kind = n.kindOfCopy()
		}
	}

	res := s.Read(o, auth)
	for i := range res.Nodes {
		correct(res.Nodes[i].Path, &res.Nodes[i].Stat)
	}
	if x, ok := o.(*op.Get); ok {
		correct(x.Path, res.Stat)
	}
	return res
}

// endsUse reports whether the deletion of n starts the time of its implicit parent again. A node
// that has waited itself doesn't, or each level of a path would add a week.
func (n *node) endsUse(path string) bool {
	hadRecords := n.kind == op.Container && op.Within(path, locknode.HistoryDir)
	return !n.extra().implicit && n.kind != op.TTL && !hadRecords
}
