package check

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/op"
)

// Namespace is a second implementation of coord's state machine, as simple as possible: the tree is a map by path, and
// a failed transaction is undone by restoring a copy. It follows ZooKeeper's rules. It has no access control, no
// quotas except for pushes, and no limits except timeouts.
type Namespace struct {
	zxid         op.Zxid
	age          uint64
	missed       uint64  // time that the wall clocks have proved beyond age
	latest       op.Time // of the last batch
	stateVersion uint32
	limits       op.Limits
	nodes        map[string]node
	sessions     map[op.SessionID]*session
	keys         map[keyID]*kept
	terms        map[string]term

	wall   op.Time
	events []op.Event
	delays map[string]bool  // in a transaction: the paths whose new containers are like ZooKeeper's
	before map[string]*node // in a transaction: the nodes that it has changed, as they were; nil for one that it has created
}

// node is never changed in place, so that a copy of the map is a copy of the tree.
type node struct {
	data                []byte
	czxid, mzxid, pzxid op.Zxid
	ctime, mtime        op.Time
	version, aversion   int32
	kind                op.NodeKind
	ttl                 time.Duration
	owner               op.SessionID
	claim               uint64   // of an ephemeral node
	touched             uint64   // value of clock when the node was created or, with a time to live, last written
	creates             uint64   // number of children ever created
	children            []string // sorted names; never changed in place
	numbered            bool
	quota               op.Quota
	ofZooKeeper         bool // a container that a ZooKeeper client has created
	implicit            bool // a container that a recipe has created on its way
	number              uint64
}

// term is the last winner of an election.
type term struct {
	zxid, czxid op.Zxid
	node        string
}

// NewNamespace returns the initial state of a cluster.
func NewNamespace() *Namespace {
	n := &Namespace{
		stateVersion: 1, limits: op.DefaultLimits(), nodes: map[string]node{}, sessions: map[op.SessionID]*session{},
		keys: map[keyID]*kept{}, terms: map[string]term{},
	}
	empty := []byte{}
	n.nodes["/"] = node{data: empty, children: []string{"zookeeper"}}
	n.nodes["/zookeeper"] = node{data: empty, children: []string{"config", "quota"}}
	n.nodes["/zookeeper/config"] = node{data: empty, version: -1, aversion: -1}
	n.nodes["/zookeeper/quota"] = node{data: empty}
	return n
}

// Zxid returns the number of decisions.
func (n *Namespace) Zxid() op.Zxid { return n.zxid }

// Begin starts a batch.
func (n *Namespace) Begin(b *op.Batch) {
	n.wall = b.Wall
	n.age += b.Age
	if n.latest > 0 {
		n.missed += uint64(max(0, b.Earliest-n.latest-op.Time(b.Age)))
	}
	n.latest = b.Latest
}

// clock returns the time by which a node ages. The nodes of locks don't count what only wall clocks have proved.
func (n *Namespace) clock(path string, kind op.NodeKind) uint64 {
	if kind != op.TTL || strings.HasPrefix(path, "/locks/") {
		return n.age
	}
	return n.age + n.missed
}

// Do executes a request of the batch.
func (n *Namespace) Do(r *op.Request) (op.Result, []op.Event) {
	n.events = nil
	res := n.admit(r)
	return res, n.events
}

// decide executes a request that isn't a repetition.
func (n *Namespace) decide(r *op.Request) op.Result {
	var res op.Result
	switch verb := r.Op.Verb(); {
	case r.Session != 0 && n.sessions[r.Session] == nil:
		res = n.no(op.SessionExpired)
	case verb.Internal():
		res = n.lead(r.Op)
	case isRead(verb):
		res = n.read(r.Op)
	default:
		n.zxid++
		res = n.write(r, r.Op)
	}
	return n.stamp(res)
}

func isRead(v op.Verb) bool {
	switch v {
	case op.VerbGet, op.VerbExists, op.VerbChildren, op.VerbSubtree, op.VerbGetACL, op.VerbRank, op.VerbCheck, op.VerbHolder, op.VerbTerm:
		return true
	}
	return false
}

func (n *Namespace) no(code op.Code) op.Result {
	n.zxid++
	return no(code)
}

func no(code op.Code) op.Result { return op.Result{Err: &op.Error{Code: code}} }

func (n *Namespace) stamp(res op.Result) op.Result {
	res.Zxid = n.zxid
	if res.Err != nil {
		res.Err.Outcome = op.Decided
	}
	for i := range res.Results {
		res.Results[i].Zxid = n.zxid
	}
	return res
}

func (n *Namespace) write(r *op.Request, o op.Op) op.Result {
	switch x := o.(type) {
	case *op.Create:
		res := n.create(r.Session, x)
		if res.Err == nil && res.Stat.Version == 0 { // not replaced
			n.claim(r, res.Path, r.Claim)
		}
		return res
	case *op.Set:
		res := n.set(x, true)
		if res.Err == nil && r.Claim != 0 {
			n.claim(r, x.Path, r.Claim)
		}
		return res
	case *op.Delete:
		if at := n.nodes[x.Path]; n.owns(r, x.Path) && r.Claim != 0 && at.claim != r.Claim && n.meets(at, x.If) == op.OK {
			return no(op.Superseded)
		}
		return n.delete(x)
	case *op.Adopt:
		return n.adopt(r, x)
	case *op.Withdraw:
		return n.withdraw(r)
	case *op.Lead:
		return n.takeTerm(r.Session, x)
	case *op.Txn:
		return n.txn(r, x)
	case *op.OpenSession:
		return n.open(r, x)
	case *op.SetAccount, *op.AddToken, *op.RemoveToken, *op.SetRule, *op.ClearHistory: // they take a zxid; there is no access control
		return op.Result{}
	case *op.SetMember, *op.RemoveMember, *op.TakeSeat: // they take a zxid; Membership checks their effect
		return op.Result{}
	case *op.Attach:
		return n.attach(x)
	case *op.SetTimeout:
		return n.setTimeout(r, x)
	case *op.SetQuota:
		return n.setQuota(x)
	case *op.Receive, *op.AsZooKeeper: // outside a transaction
		return no(op.BadRequest)
	case *op.RaiseSequence:
		return n.raiseSequence(x)
	case *op.CloseSession:
		return n.close(r, x)
	case *op.SetLimits:
		return n.setLimits(x)
	}
	panic(fmt.Sprintf("check: the namespace knows no %s", o.Verb()))
}

// txn executes all operations or none.
func (n *Namespace) txn(r *op.Request, x *op.Txn) op.Result {
	list, otherwise := x.Then, false
	for i, check := range x.If {
		if res := n.read(check); res.Err != nil {
			if len(x.Else) == 0 {
				res.Err.Index = int32(i)
				return op.Result{Err: res.Err}
			}
			list, otherwise = x.Else, true
			break
		}
	}
	terms := maps.Clone(n.terms)
	n.before, n.delays = map[string]*node{}, map[string]bool{}
	defer func() { n.before, n.delays = nil, nil }()
	res := op.Result{Results: []op.Result{}, Else: otherwise}
	for i, o := range list {
		one := n.inTxn(r, o, list, res.Results)
		if one.Err != nil {
			n.restoreNodes()
			n.terms = terms
			n.events = nil
			if one.Err.Code == op.NodeExists && !otherwise && i == len(list)-1 {
				n.keepFenced(slices.Concat(x.If, list[:i]), o)
			}
			one.Err.Index = int32(len(x.If) + i)
			return op.Result{Err: one.Err, Else: otherwise}
		}
		res.Results = append(res.Results, one)
	}
	return res
}

func (n *Namespace) inTxn(r *op.Request, o op.Op, list []op.Op, done []op.Result) op.Result {
	if rank, ok := o.(*op.Rank); ok && rank.Of > 0 {
		if int(rank.Of) > len(done) || list[rank.Of-1].Verb() != op.VerbCreate {
			return no(op.BadRequest)
		}
		return n.rank(done[rank.Of-1].Path)
	}
	if x, ok := o.(*op.AsZooKeeper); ok {
		if n.stateVersion < 8 {
			return no(op.Unsupported)
		}
		n.delays[x.Path] = x.Kind
		return op.Result{}
	}
	if x, ok := o.(*op.Receive); ok {
		return n.receive(r, x)
	}
	if isRead(o.Verb()) {
		return n.read(o)
	}
	return n.write(r, o)
}

// create checks in ZooKeeper's order: flags, path, parent, the path with its number, the node, the kind of the parent.
func (n *Namespace) create(session op.SessionID, x *op.Create) op.Result {
	slash := strings.LastIndexByte(x.Path, '/')
	switch {
	case x.Kind == op.Ephemeral && session == 0, x.Replace && x.Sequence, x.TTL < 0, x.Kind == op.TTL && x.TTL == 0,
		x.TTL > 0 && x.Kind != op.TTL && x.Kind != op.Ephemeral:
		return no(op.BadRequest)
	case slash < 0 || strings.IndexByte(x.Path, 0) >= 0:
		return no(op.BadPath)
	}
	if at, ok := n.nodes[x.Path]; ok && x.Replace && at.matches(x, session) {
		keeps := !n.byRecipe(session, x) || !x.Parents || len(x.Data) > 0
		res := n.set(&op.Set{Path: x.Path, Data: x.Data, If: op.Always}, keeps)
		res.Path = x.Path
		return res
	}
	dir := x.Path[:max(slash, 1)]
	if x.Parents && n.missing(dir) {
		if n.badPath(x.Path+"0") || (!x.Sequence && n.badPath(x.Path)) {
			return no(op.BadPath)
		}
		return n.createWithParents(session, x, dir)
	}
	return n.createUnder(session, x, dir)
}

func (n *Namespace) badPath(path string) bool {
	return op.CheckPath(path) != nil || (n.stateVersion < 4 && len(path) > 8192)
}

func (n *Namespace) missing(path string) bool {
	_, ok := n.nodes[path]
	return !ok
}

func (n *Namespace) createUnder(session op.SessionID, x *op.Create, dir string) op.Result {
	parent, ok := n.nodes[dir]
	if !ok {
		return no(op.NoNode)
	}
	path, number := x.Path, uint64(0)
	if x.Sequence {
		number = parent.creates
		path = fmt.Sprintf("%s%010d", x.Path, number)
	}
	switch {
	case n.badPath(path):
		return no(op.BadPath)
	case !n.missing(path):
		if x.Kind == op.Persistent {
			n.makePersistent(path)
		}
		return no(op.NodeExists)
	case parent.kind == op.Ephemeral:
		return no(op.ChildrenOfEphemeral)
	case n.refusesPush(dir):
		return no(op.QuotaExceeded)
	}
	added := n.born(x.Data, x.Kind)
	added.ttl = x.TTL
	added.numbered = x.Sequence
	added.number = number
	added.ofZooKeeper = x.Kind == op.Container && (n.delays[path] || (session != 0 && n.sessions[session].zooKeeper))
	if x.Kind == op.Ephemeral {
		added.owner = session
	}
	if n.createsImplicit(session, x) {
		added.kind, added.implicit = op.Container, true
	}
	if !n.byRecipe(session, x) {
		n.makePersistent(dir)
	}
	n.add(path, added)
	return op.Result{Path: path, Stat: n.stat(path)}
}

// createWithParents first creates the missing directories. It creates nothing if the lowest existing directory can't
// have children.
func (n *Namespace) createWithParents(session op.SessionID, x *op.Create, dir string) op.Result {
	var missing []string
	for ; n.missing(dir); dir = op.Parent(dir) {
		missing = append(missing, dir)
	}
	if n.nodes[dir].kind == op.Ephemeral {
		return no(op.ChildrenOfEphemeral)
	}
	slices.Reverse(missing)
	if !n.byRecipe(session, x) {
		n.makePersistent(dir)
	}
	for _, path := range missing {
		added := n.born(nil, op.Persistent)
		if n.byRecipe(session, x) && !recipesDir.MatchString(path) {
			added.kind, added.implicit = op.Container, true
		}
		n.add(path, added)
	}
	return n.createUnder(session, x, missing[len(missing)-1])
}

func (n *Namespace) born(data []byte, kind op.NodeKind) node {
	return node{
		data: slices.Clone(data), czxid: n.zxid, mzxid: n.zxid, pzxid: n.zxid, ctime: n.wall, mtime: n.wall,
		kind: kind,
	}
}

func (n *Namespace) add(path string, added node) {
	added.touched = n.clock(path, added.kind)
	n.put(path, added)
	parent := n.nodes[op.Parent(path)]
	at, _ := slices.BinarySearch(parent.children, op.Base(path))
	parent.children = slices.Insert(slices.Clone(parent.children), at, op.Base(path))
	parent.creates++
	parent.pzxid = n.zxid
	n.put(op.Parent(path), parent)
	n.event(op.Created, path, added)
}

func (n *Namespace) event(t op.EventType, path string, at node) {
	n.events = append(n.events, op.Event{Zxid: n.zxid, Type: t, Kind: at.kind, Path: path, Version: at.version})
}

// set writes a node. With keeps, an implicit one becomes persistent.
func (n *Namespace) set(x *op.Set, keeps bool) op.Result {
	if n.badPath(x.Path) {
		return no(op.BadPath)
	}
	at, ok := n.nodes[x.Path]
	if !ok {
		return no(op.NoNode)
	}
	if code := n.meets(at, x.If); code != op.OK {
		return no(code)
	}
	if keeps {
		n.makePersistent(x.Path)
		at = n.nodes[x.Path]
	}
	at.data = slices.Clone(x.Data)
	if at.kind == op.TTL {
		at.touched = n.clock(x.Path, at.kind)
	}
	leads := n.stateVersion >= 7 && n.inTerm(&op.Term{Dir: x.Path, Token: at.mzxid}).Err == nil
	n.changed(x.Path, at)
	if leads {
		n.remove(op.Join(x.Path, n.terms[x.Path].node))
	}
	return op.Result{Stat: n.stat(x.Path)}
}

// changed stores a node whose data has changed.
func (n *Namespace) changed(path string, at node) {
	at.mzxid, at.mtime = n.zxid, n.wall
	at.version++
	if at.version == -1 {
		at.version = 0
	}
	n.put(path, at)
	n.event(op.Changed, path, at)
}

func (n *Namespace) setQuota(x *op.SetQuota) op.Result {
	switch q := x.Quota; {
	case n.badPath(x.Path):
		return no(op.BadPath)
	case n.missing(x.Path):
		return no(op.NoNode)
	case min(q.SoftCount, q.HardCount, q.SoftBytes, q.HardBytes) < 0:
		return no(op.BadRequest)
	}
	at := n.nodes[x.Path]
	at.quota = x.Quota
	n.put(x.Path, at)
	return op.Result{Stat: n.stat(x.Path)}
}

func (n *Namespace) raiseSequence(x *op.RaiseSequence) op.Result {
	at := n.nodes[x.Path]
	switch {
	case n.stateVersion < 5:
		return no(op.Unsupported)
	case x.Next > 9e9:
		return no(op.BadRequest)
	case n.badPath(x.Path):
		return no(op.BadPath)
	case n.missing(x.Path):
		return no(op.NoNode)
	case at.owner != 0:
		return no(op.ChildrenOfEphemeral)
	}
	at.creates = max(at.creates, x.Next)
	n.nodes[x.Path] = at
	return op.Result{}
}

// matches reports whether x may set an existing node. The model has no ACLs.
func (at node) matches(x *op.Create, session op.SessionID) bool {
	if x.Match && x.Kind != op.Persistent {
		return at.kind == x.Kind && at.ttl == x.TTL && (at.kind != op.Ephemeral || at.owner == session)
	}
	return true
}

// meets returns the error code if an existing node doesn't meet the condition.
func (n *Namespace) meets(at node, c op.Cond) op.Code {
	switch {
	case c.Absent:
		return op.NodeExists
	case c.Version != op.AnyVersion && c.Version != at.version, c.Mzxid != 0 && at.mzxid > c.Mzxid:
		return op.BadVersion
	case n.stateVersion >= 8 && c.Version != op.AnyVersion && at.mzxid < c.Mzxid:
		return op.BadVersion
	}
	return op.OK
}

func (n *Namespace) delete(x *op.Delete) op.Result {
	slash := strings.LastIndexByte(x.Path, '/')
	switch x.Path {
	case "/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota":
		return no(op.BadPath)
	}
	if slash < 0 || strings.IndexByte(x.Path, 0) >= 0 {
		return no(op.BadPath)
	}
	at, ok := n.nodes[x.Path]
	if n.missing(x.Path[:max(slash, 1)]) || !ok {
		return no(op.NoNode)
	}
	if code := n.meets(at, x.If); code != op.OK {
		return no(code)
	}
	if len(at.children) > 0 && !x.Recursive {
		return no(op.NotEmpty)
	}
	return op.Result{Count: n.remove(x.Path)}
}

// remove deletes a subtree, children first, and returns the number of nodes. The counters of the parent directory
// change once.
func (n *Namespace) remove(path string) int64 {
	count := n.erase(path)
	parent := n.nodes[op.Parent(path)]
	at, _ := slices.BinarySearch(parent.children, op.Base(path))
	parent.children = slices.Delete(slices.Clone(parent.children), at, at+1)
	parent.pzxid = n.zxid
	if parent.ofZooKeeper {
		parent.touched = n.age
	}
	n.put(op.Parent(path), parent)
	return count
}

func (n *Namespace) erase(path string) int64 {
	count := int64(1)
	for _, name := range n.nodes[path].children {
		count += n.erase(op.Join(path, name))
	}
	n.event(op.Deleted, path, n.nodes[path])
	n.remember(path)
	delete(n.nodes, path)
	delete(n.terms, path)
	return count
}

// stat returns ZooKeeper's values: the children's version is twice the number of children ever created, minus the
// current number.
func (n *Namespace) stat(path string) *op.Stat {
	at := n.nodes[path]
	return &op.Stat{
		Czxid: at.czxid, Mzxid: at.mzxid, Pzxid: at.pzxid, Ctime: at.ctime, Mtime: at.mtime, Version: at.version,
		Cversion: int32(2*int64(at.creates) - int64(len(at.children))), Aversion: at.aversion, EphemeralOwner: at.owner,
		DataLength: int32(len(at.data)), NumChildren: int32(len(at.children)), Kind: at.kind, TTL: at.ttl,
	}
}

func (n *Namespace) put(path string, at node) {
	n.remember(path)
	n.nodes[path] = at
}

// remember must be called before each change of a node, so that a transaction can be taken back.
func (n *Namespace) remember(path string) {
	if _, known := n.before[path]; known || n.before == nil {
		return
	}
	n.before[path] = nil
	if at, ok := n.nodes[path]; ok {
		n.before[path] = &at
	}
}

// restoreNodes takes back what a transaction has done to nodes.
func (n *Namespace) restoreNodes() {
	for path, at := range n.before {
		if at == nil {
			delete(n.nodes, path)
		} else {
			n.nodes[path] = *at
		}
	}
}
