package fsm

import (
	"iter"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/op"
)

// A result has up to PageNodes nodes, and ends after PageBytes of paths and data. More then says that there are more
// nodes.
const (
	PageNodes = 10_000
	PageBytes = 1 << 20
)

// Read executes an operation that changes nothing: Get, Exists, Children, Subtree, GetACL, Rank, Check, Holder or Term.
// Any other one is a bad_request. The result has the zxid of the state, and the outcome of an error is Decided. The
// caller must not change the data in the result.
//
// Paths aren't validated, except by Check and Rank. An empty path is the root, as in ZooKeeper.
func (s *state) Read(o op.Op, auth []op.Identity) (res op.Result) {
	// A peek works only outside the log, where members of other releases needn't agree on it.
	if queue, ok := queuenode.PeeksAt(o); ok {
		res = s.rankItems(queue, auth)
	} else {
		res = s.read(o, auth)
	}

	s.stamp(&res)
	return res
}

// read executes a read, also inside a transaction.
func (s *state) read(o op.Op, auth []op.Identity) op.Result {
	switch x := o.(type) {
	case *op.Get:
		return s.get(x.Path, auth)
	case *op.Exists:
		return s.exists(x.Path, auth)
	case *op.Children:
		return s.children(x, auth)
	case *op.Subtree:
		return s.subtree(x, auth)
	case *op.GetACL:
		return s.getACL(x.Path, auth)
	case *op.Rank:
		return s.rank(x.Path, auth)
	case *op.Check:
		return s.check(x, auth)
	case *op.Holder:
		return s.holder(x, auth)
	case *op.Term:
		return s.term(x, auth)
	}
	return fail(op.BadRequest, "")
}

// valid is like node, but returns bad_path for an invalid path, as ZooKeeper does for some operations. The path of an
// existing node needs no check.
func (s *state) valid(path string, auth []op.Identity, perm op.Perm) (*node, *op.Error) {
	n, err := s.node(path, auth, perm)
	if (path == "" || err != nil) && !s.isPath(path) {
		return nil, &op.Error{Code: op.BadPath}
	}
	return n, err
}

// node returns the node at path, or the root if path is empty. It returns an error if the caller lacks the permission.
func (s *state) node(path string, auth []op.Identity, perm op.Perm) (*node, *op.Error) {
	if path == "" {
		path = op.Root
	}
	n, ok := s.nodes.Get(path)
	switch {
	// The rules come before the existence, so that a refusal doesn't reveal whether the node exists.
	case !s.access.Allows(path, auth, perm):
		return nil, &op.Error{Code: op.Denied, Path: path}
	case !ok:
		return nil, &op.Error{Code: op.NoNode, Path: path}
	case !s.permits(path, n, auth, perm):
		return nil, &op.Error{Code: op.Denied, Path: path}
	}
	return n, nil
}

func (s *state) get(path string, auth []op.Identity) op.Result {
	n, err := s.node(path, auth, op.Read)
	if err != nil {
		return op.Result{Err: err}
	}
	return op.Result{Stat: n.stat(), Data: n.bytes()}
}

func (s *state) exists(path string, auth []op.Identity) op.Result {
	n, err := s.node(path, auth, op.Read)
	switch {
	case err == nil:
		return op.Result{Stat: n.stat()}
	case err.Code == op.NoNode:
		return op.Result{}
	}
	return op.Result{Err: err}
}

// getACL returns the ACL to callers that may read or administer the node, but secrets only to the latter.
func (s *state) getACL(path string, auth []op.Identity) op.Result {
	n, err := s.node(path, auth, op.Read|op.Admin)
	if err != nil {
		return op.Result{Err: err}
	}
	list := s.aclOf(path, n).List
	if !s.May(path, auth, op.Admin) {
		list = masked(list)
	}
	res := op.Result{ACL: list, Stat: n.stat()}
	recipenode.SetACLCovers(&res, s.isRecipe(path) && !n.extra().ownACL)
	return res
}

// masked returns the ACL without the secrets of digest identities.
func masked(list []op.ACL) []op.ACL {
	out := make([]op.ACL, len(list))
	for i, a := range list {
		if user, _, ok := strings.Cut(a.ID, ":"); ok && a.Scheme == "digest" {
			a.ID = user + ":x"
		}
		out[i] = a
	}
	return out
}

// check checks a condition. Order of checks: path, existence, permission, version.
func (s *state) check(x *op.Check, auth []op.Identity) op.Result {
	n, err := s.valid(x.Path, auth, op.Read)
	switch {
	case err == nil:
		err = s.checkCond(x.Path, n, x.If, auth)
	case err.Code == op.NoNode && x.If.Absent:
		err = nil
	}
	if err != nil {
		return failed(err, x.Path)
	}
	return op.Result{}
}

// page collects nodes up to the limits on one result.
type page struct {
	nodes []op.Node
	limit int
	bytes int
	more  bool
}

func newPage(limit int32) *page {
	if limit <= 0 || limit > PageNodes {
		limit = PageNodes
	}
	return &page{limit: int(limit)}
}

// expect makes room for nodes, because growing step by step leaves twice their size as garbage. The
// room has a limit, because large values end a page early.
func (p *page) expect(nodes int) {
	const most = 2048
	p.nodes = slices.Grow(p.nodes, min(nodes, p.limit, most))
}

// put adds a node. If the page is full, it returns false and sets more. A page always has space for one node.
func (p *page) put(n op.Node) bool {
	if len(p.nodes) == p.limit || p.bytes > PageBytes {
		p.more = true
		return false
	}
	p.bytes += len(n.Path) + len(n.Data)
	p.nodes = append(p.nodes, n)
	return true
}

// children lists the children of a node. If the caller may not read a child, the entry has no data and no stat: the
// permission on the parent covers only the name.
func (s *state) children(x *op.Children, auth []op.Identity) op.Result {
	n, err := s.node(x.Path, auth, op.Read)
	if err != nil {
		return op.Result{Err: err}
	}
	p := newPage(x.Limit)
	if x.After == "" { // otherwise few children may be left
		p.expect(n.children())
	}
	if d := n.dir(); d != nil {
		for name := range d.names.After(x.After) {
			if !p.put(s.child(x, name, auth)) {
				break
			}
		}
	}
	return op.Result{Stat: n.stat(), Nodes: p.nodes, More: p.more}
}

// ChildNames yields the names of the children of dir in byte order, without checking any right.
func (s *state) ChildNames(dir string) iter.Seq[string] {
	if n, ok := s.nodes.Get(dir); ok && n.dir() != nil {
		return n.dir().names.After("")
	}
	return func(func(string) bool) {}
}

// ChildNameBytes returns the sum of the lengths of ChildNames, in constant time.
func (s *state) ChildNameBytes(dir string) int64 {
	if n, ok := s.nodes.Get(dir); ok && n.dir() != nil {
		return n.dir().nameBytes
	}
	return 0
}

func (s *state) child(x *op.Children, name string, auth []op.Identity) op.Node {
	dir := x.Path
	if dir == "" {
		dir = op.Root
	}
	entry := op.Node{Path: op.Join(dir, name)}
	if !x.WithData && !x.WithStat {
		return entry
	}
	if n, err := s.node(entry.Path, auth, op.Read); err == nil {
		n.describe(&entry.Stat)
		if x.WithData {
			entry.Data = n.bytes()
		}
	}
	return entry
}

// subtree lists a node and its descendants, parents before children and siblings in byte order. If the caller may not
// read a node, its entry has no data and no stat, and its descendants are left out. (Leaving out the entry as well
// could make a request search a million such nodes without a result.)
func (s *state) subtree(x *op.Subtree, auth []op.Identity) op.Result {
	path := x.Path
	if path == "" {
		path = op.Root
	}
	n, err := s.node(path, auth, op.Read)
	if err != nil {
		return op.Result{Err: err}
	}
	after, ok := s.cursor(path, x.After)
	if !ok {
		return fail(op.BadPath, x.After)
	}
	depth := int(x.Depth)
	if depth <= 0 {
		depth = op.MaxDepth
	}
	p := newPage(x.Limit)
	s.descend(p, treeNode{path, n}, after, depth, auth)
	return op.Result{Nodes: p.nodes, More: p.more}
}

// cursor returns the names on the way from path to after, or nil if the listing starts at path itself. It returns false
// if after isn't in the subtree.
func (s *state) cursor(path, after string) (names []string, ok bool) {
	switch {
	case after == "":
		return nil, true
	case after == path:
		return []string{}, true
	case !s.isPath(after) || !op.Within(after, path):
		return nil, false
	}
	return strings.Split(strings.TrimPrefix(after[len(path):], "/"), "/"), true
}

// descend lists n and its descendants that come after the cursor. If the cursor is nil, n itself is included; if it is
// empty, the listing starts with the children. It returns false when the page is full.
func (s *state) descend(p *page, at treeNode, cursor []string, depth int, auth []op.Identity) bool {
	if cursor == nil {
		entry := op.Node{Path: at.path, Data: at.node.bytes()}
		at.node.describe(&entry.Stat)
		if !p.put(entry) {
			return false
		}
	}
	d := at.node.dir()
	if d == nil || depth == 0 {
		return true
	}
	after := ""
	if len(cursor) > 0 {
		after = cursor[0]
		if !s.visit(p, op.Join(at.path, after), cursor[1:], depth-1, auth) {
			return false
		}
	}
	for name := range d.names.After(after) {
		if !s.visit(p, op.Join(at.path, name), nil, depth-1, auth) {
			return false
		}
	}
	return true
}

func (s *state) visit(p *page, path string, cursor []string, depth int, auth []op.Identity) bool {
	n, err := s.node(path, auth, op.Read)
	switch {
	case err == nil:
		return s.descend(p, treeNode{path, n}, cursor, depth, auth)
	case cursor == nil:
		return p.put(op.Node{Path: path})
	}
	return true
}
