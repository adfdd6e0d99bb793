package check

import (
	"maps"
	"slices"
	"strings"

	"github.com/coord-kv/coord/op"
)

// session is a session that hasn't ended.
type session struct {
	secret    op.Hash
	identity  string
	principal string
	timeout   int64 // in milliseconds
	epoch     uint64
	renewals  uint64 // how often the timeout was set, from state version 3 on
	nonce     uint64
	next, low uint64 // sequence numbers: the next one, and the lowest one whose answer is kept
	answers   map[uint64]op.Result
	zooKeeper bool // its responses aren't kept

	// A request session stands for a claim of its client's session. Both are 0 for other sessions.
	client op.SessionID
	claim  uint64
}

type keyID struct{ principal, key string }

// kept is the response to a request with a key.
type kept struct {
	hash   [16]byte
	born   uint64
	answer op.Result
}

// admit recognizes repetitions by sequence number or by key.
func (n *Namespace) admit(r *op.Request) op.Result {
	switch {
	case r.Seq != 0:
		return n.sequenced(r)
	case r.Epoch != 0 && n.sessions[r.Session] != nil && r.Epoch != n.sessions[r.Session].epoch:
		return n.refuse(op.Superseded, op.Refused)
	case r.Key != nil:
		return n.keyed(r)
	}
	return n.decide(r)
}

func (n *Namespace) sequenced(r *op.Request) op.Result {
	s := n.sessions[r.Session]
	switch {
	case s == nil:
		return n.stamp(n.no(op.SessionExpired))
	case r.Seq < s.low:
		return n.refuse(op.OutOfOrder, op.Unknown)
	case r.Seq < s.next:
		return s.answers[r.Seq]
	case r.Epoch != s.epoch:
		return n.refuse(op.Superseded, op.Refused)
	case r.Seq > s.next:
		return n.refuse(op.OutOfOrder, op.Refused)
	}
	for ; s.low < min(r.Ack, s.next); s.low++ {
		delete(s.answers, s.low)
	}
	if int64(s.next-s.low) >= n.limits.SeqWindow {
		return n.refuse(op.WindowFull, op.Refused)
	}
	if s.zooKeeper {
		s.next++
		s.low = s.next
		return n.decide(r)
	}
	res := n.decide(r)
	s.answers[s.next] = res
	s.next++
	return res
}

func (n *Namespace) refuse(code op.Code, outcome op.Outcome) op.Result {
	return op.Result{Zxid: n.zxid, Err: &op.Error{Code: code, Outcome: outcome}}
}

func (n *Namespace) keyed(r *op.Request) op.Result {
	id := keyID{r.Key.Principal, r.Key.Key}
	k := n.keys[id]
	ofSession := r.Key.Principal == "session:"+r.Session.String()
	switch {
	case n.stateVersion >= 8 && ofSession && n.sessions[r.Session] == nil:
		return n.refuse(op.SessionExpired, op.Refused)
	case k == nil || n.age-k.born >= uint64(n.limits.KeyWindow.Milliseconds()):
	case k.hash != r.Key.Hash:
		return n.stamp(n.no(op.KeyMismatch))
	default:
		return k.answer
	}
	res := n.decide(r)
	stale := res.Err != nil && res.Err.Code == op.StaleToken && n.stateVersion >= 4
	expired := res.Err != nil && res.Err.Code == op.SessionExpired && n.stateVersion >= 9
	if !stale && !expired {
		n.keys[id] = &kept{r.Key.Hash, n.age, res}
	}
	return res
}

func (n *Namespace) open(r *op.Request, x *op.OpenSession) op.Result {
	var res op.Result
	forRequest := n.stateVersion >= 6 && r.Session != 0 && r.Claim != 0
	if forRequest && (x.Identity != "" || x.Lease) {
		return no(op.BadRequest)
	}
	if old, s := n.byIdentity(x.Identity); s != nil {
		who := principal(r.Auth)
		if (s.secret == op.Hash{} || s.secret != x.Proof) && (who == "" || who != s.principal) {
			return no(op.Denied)
		}
		n.end(old, false)
		res.Count = 1
	}
	id := op.SessionID(n.zxid)
	n.sessions[id] = &session{
		secret: x.Secret, identity: x.Identity, principal: principal(r.Auth), epoch: 1, next: 1, low: 1, zooKeeper: x.ZooKeeper,
		timeout: min(max(x.Timeout, n.limits.SessionMin), n.limits.SessionMax).Milliseconds(), answers: map[uint64]op.Result{},
	}
	if forRequest {
		n.sessions[id].client, n.sessions[id].claim = r.Session, r.Claim
	}
	res.Session = n.info(id)
	return res
}

func (n *Namespace) byIdentity(identity string) (op.SessionID, *session) {
	for id, s := range n.sessions {
		if identity != "" && s.identity == identity {
			return id, s
		}
	}
	return 0, nil
}

func principal(auth []op.Identity) string {
	for _, id := range auth {
		if id.Scheme != "ip" {
			return id.Scheme + ":" + id.ID
		}
	}
	return ""
}

func (n *Namespace) info(id op.SessionID) *op.SessionInfo {
	s := n.sessions[id]
	return &op.SessionInfo{ID: id, Epoch: s.epoch, NextSeq: s.next, Timeout: s.timeout}
}

func (n *Namespace) attach(x *op.Attach) op.Result {
	s := n.sessions[x.Session]
	switch {
	case s == nil:
		return no(op.SessionExpired)
	case s.secret == op.Hash{} || s.secret != x.Secret:
		return no(op.Denied)
	case x.Nonce == 0 || s.nonce != x.Nonce:
		s.epoch++
		s.nonce = x.Nonce
	}
	return op.Result{Session: n.info(x.Session)}
}

func (n *Namespace) setTimeout(r *op.Request, x *op.SetTimeout) op.Result {
	s := n.sessions[x.Session]
	switch {
	case s == nil:
		return no(op.NoSession)
	case r.Session != x.Session:
		return no(op.Denied)
	}
	s.timeout = min(max(x.Timeout, n.limits.SessionMin), n.limits.SessionMax).Milliseconds()
	if n.stateVersion >= 3 {
		s.renewals++
	}
	return op.Result{Session: n.info(x.Session)}
}

func (n *Namespace) close(r *op.Request, x *op.CloseSession) op.Result {
	switch {
	case n.sessions[x.Session] == nil:
		return no(op.NoSession)
	case r.Session != x.Session && !x.Killed:
		return no(op.Denied)
	}
	claimed, others := n.claimed(r)
	if r.Claim != 0 && others && len(claimed) == 0 {
		return no(op.Superseded)
	}
	conditional := n.stateVersion >= 8 && x.Killed && r.Session != 0 && r.Claim != 0
	if conditional && (others || len(claimed) == 0) {
		return no(op.Superseded)
	}
	if n.stateVersion >= 6 && r.Claim != 0 && !x.Killed {
		n.withdrawClaims(r.Session, r.Claim)
	}
	n.end(x.Session, !x.Killed)
	return op.Result{Count: 1}
}

// owns reports whether a node belongs to the session of a request.
func (n *Namespace) owns(r *op.Request, path string) bool {
	return r.Session != 0 && n.nodes[path].owner == r.Session
}

// claim sets the claim of a node if it belongs to the session of a request.
func (n *Namespace) claim(r *op.Request, path string, claim uint64) {
	if at := n.nodes[path]; n.owns(r, path) {
		at.claim = claim
		n.put(path, at)
	}
}

// claimed returns the sorted nodes of a request's session that have its claim, and whether the session has other nodes.
func (n *Namespace) claimed(r *op.Request) (paths []string, others bool) {
	for path, at := range n.nodes {
		switch {
		case !n.owns(r, path):
		case at.claim == r.Claim:
			paths = append(paths, path)
		default:
			others = true
		}
	}
	slices.Sort(paths)
	return paths, others
}

func (n *Namespace) adopt(r *op.Request, x *op.Adopt) op.Result {
	if !n.owns(r, x.Path) {
		return no(op.NoNode)
	}
	n.claim(r, x.Path, r.Claim)
	return op.Result{}
}

func (n *Namespace) withdraw(r *op.Request) op.Result {
	if r.Session == 0 || r.Claim == 0 {
		return no(op.BadRequest)
	}
	return op.Result{Count: n.withdrawClaims(r.Session, r.Claim)}
}

// withdrawClaims deletes the nodes and the request sessions of some claims, and returns the number of nodes.
func (n *Namespace) withdrawClaims(id op.SessionID, claims ...uint64) int64 {
	var paths []string
	for _, claim := range claims {
		more, _ := n.claimed(&op.Request{Session: id, Claim: claim})
		paths = append(paths, more...)
	}
	slices.Sort(paths)
	paths = slices.Compact(paths)
	for _, path := range paths {
		n.remove(path)
		n.uncount(path)
	}
	for _, claim := range slices.Sorted(slices.Values(claims)) {
		for _, other := range n.Alive() {
			if s := n.sessions[other]; s != nil && s.client == id && s.claim == claim {
				n.end(other, true)
			}
		}
	}
	return int64(len(paths))
}

// end ends a session and deletes its ephemeral nodes, sorted by path. Nodes with a time to live remain, unless the
// session was closed by its owner. Of those with a number, only the first one of its directory remains.
func (n *Namespace) end(id op.SessionID, own bool) {
	var waiting []uint64
	for _, s := range n.sessions {
		if s.client == id {
			waiting = append(waiting, s.claim)
		}
	}
	n.withdrawClaims(id, waiting...)
	s := n.sessions[id]
	delete(n.sessions, id)
	if s.claim != 0 && !own {
		n.withdrawClaims(s.client, s.claim)
	}
	var all, locks []string
	goes := map[string]bool{}
	for path, at := range n.nodes {
		if at.owner == id {
			all = append(all, path)
			if at.numbered && own && !s.zooKeeper && n.stateVersion >= 6 {
				locks = append(locks, op.Parent(path))
			}
			goes[path] = own || at.ttl == 0 || (at.numbered && n.numberedChildren(op.Parent(path))[0].name != op.Base(path))
		}
	}
	slices.Sort(all)
	for _, path := range all {
		if goes[path] {
			n.remove(path)
			continue
		}
		at := n.nodes[path]
		at.kind = op.TTL
		at.owner = 0
		at.touched = n.clock(path, op.TTL)
		n.changed(path, at)
	}
	slices.Sort(locks)
	for _, dir := range locks {
		n.release(id, "/history"+dir)
	}
}

// release completes the open records of a closed session in the history of a lock.
func (n *Namespace) release(id op.SessionID, history string) {
	if len(n.nodes[history].children) > 1000 {
		return
	}
	for _, name := range n.nodes[history].children {
		path := op.Join(history, name)
		last := `,"session":"` + id.String() + `"`
		if front, open := strings.CutSuffix(string(n.nodes[path].data), last+"}"); open && n.nodes[path].kind == op.TTL {
			n.set(&op.Set{Path: path, Data: []byte(front + last + `,"ended":"released"}`), If: op.Always}, false)
		}
	}
}

// Alive returns the ids of the sessions that haven't ended, sorted.
func (n *Namespace) Alive() []op.SessionID { return slices.Sorted(maps.Keys(n.sessions)) }

// lead executes an operation that only leaders request. It has a new zxid only if it changes something.
func (n *Namespace) lead(o op.Op) op.Result {
	var res op.Result
	first := func() {
		if res.Count == 0 {
			n.zxid++
		}
		res.Count++
	}
	switch x := o.(type) {
	case *op.Expire:
		for _, e := range x.Sessions {
			if s := n.sessions[e.Session]; s != nil && s.epoch+s.renewals == e.Epoch && s.timeout == e.Timeout.Milliseconds() {
				first()
				n.end(e.Session, false)
			}
		}
	case *op.Reap:
		for _, path := range x.Paths {
			if n.due(path) {
				first()
				n.remove(path)
			}
		}
	case *op.SetLevel:
		n.stateVersion = max(n.stateVersion, x.Level)
	case *op.SetDeadlines: // only leaders use the deadlines
	}
	return res
}

func (n *Namespace) setLimits(x *op.SetLimits) op.Result {
	limits := n.limits.Merge(x.Limits)
	large := limits.DataBytes > 4<<20 || limits.RequestBytes > 6<<20 || limits.EventBytes > 1<<20 ||
		max(limits.TxnOps, limits.ChangedNodes, limits.Ephemerals) > 10_000
	if limits.Check() != nil || (large && n.stateVersion < 4) {
		return no(op.InvalidConfig)
	}
	n.limits = limits
	return op.Result{}
}

// due reports whether a node can be removed: a container that is empty and has had a child, or has been empty for too
// long, or an empty node whose time to live has passed since the last write.
func (n *Namespace) due(path string) bool {
	at, ok := n.nodes[path]
	idle := n.clock(path, at.kind) - at.touched
	switch {
	case !ok || len(at.children) > 0 || (at.quota != op.Quota{} && n.stateVersion >= 3):
		return false
	case n.isLeftover(path):
		return !n.inUse(path)
	case at.kind == op.TTL:
		return idle > uint64(at.ttl.Milliseconds())
	case at.ofZooKeeper && at.creates > 0:
		return idle >= 60_000
	case at.ofZooKeeper && n.stateVersion >= 4:
		return false
	case at.kind == op.Container:
		return at.creates > 0 || idle >= uint64(n.limits.ContainerUnused.Milliseconds())
	}
	return false
}
