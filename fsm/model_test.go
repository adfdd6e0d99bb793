package fsm

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/op"
)

// model is the simplest implementation of the state machine: maps and slices that are searched, counted and copied as a
// whole. It shares only the types of op with the real one, and the bounds for the size of responses.
type model struct {
	delays map[string]bool // in a transaction: the paths whose new containers are delayed

	zxid         op.Zxid
	age          uint64
	stateVersion uint32
	limits       op.Limits
	nodes        map[string]modelNode
	quotas       map[string]op.Quota
	terms        map[string]modelTerm
	sessions     map[op.SessionID]modelSession
	keys         map[[2]string]modelKey

	wall   op.Time
	events []op.Event
	nEvent int   // of the current request
	bytes  int64 // of its events

	noQuotas bool // during a trial; see model_reserve_test.go
}

type modelNode struct {
	czxid, mzxid, pzxid op.Zxid
	ctime, mtime        op.Time
	version, aversion   int32
	creates             int64
	data                []byte
	acl                 []op.ACL
	kind                op.NodeKind
	owner               op.SessionID
	ttl                 time.Duration
	touched             uint64
	numbered, delayed   bool
}

type modelTerm struct {
	token, czxid op.Zxid
	name         string
}

type modelSession struct {
	id                        op.SessionID
	secret                    op.Hash
	epoch, nonce, next, low   uint64
	timeout                   time.Duration
	name, identity, principal string
	client                    string
	results                   map[uint64]op.Result
	deadline, renewals        uint64
	zooKeeper                 bool
}

type modelKey struct {
	hash    [16]byte
	created uint64
	client  string
	result  op.Result
}

func newModel() *model {
	m := &model{
		stateVersion: 1, limits: op.DefaultLimits(), nodes: map[string]modelNode{}, quotas: map[string]op.Quota{}, terms: map[string]modelTerm{},
		sessions: map[op.SessionID]modelSession{}, keys: map[[2]string]modelKey{},
	}
	for _, p := range []string{"/", "/zookeeper", "/zookeeper/quota"} {
		m.nodes[p] = modelNode{data: []byte{}, acl: op.OpenACL}
	}
	m.nodes["/zookeeper/config"] = modelNode{
		data: []byte{}, version: -1, aversion: -1, acl: []op.ACL{{Perms: op.Read, Scheme: "world", ID: "anyone"}},
	}
	return m
}

func (m *model) raise(stateVersion uint32) {
	if m.stateVersion < 3 && stateVersion >= 3 && m.limits.TxnOps == 4096 {
		m.limits.TxnOps = 10_000
	}
	if m.stateVersion < 4 && stateVersion >= 4 {
		m.limits = replaceDefaults(m.limits, [5]int64{4 << 20, 10_000, 10_000, 10_000, 1 << 20}, defaultsFor(m.limits.DataBytes))
		if m.limits.ACLEntries == 128 {
			m.limits.ACLEntries = 1024
		}
	}
	m.stateVersion = max(m.stateVersion, stateVersion)
}

// defaultsFor returns the defaults of state version 4 that depend on data_bytes, in the order of replaceDefaults.
func defaultsFor(data int64) [5]int64 {
	data = max(data, 1<<20)
	nodes := min(data/16, 262_144)
	return [5]int64{min(4*data, 17<<20), nodes, nodes, nodes, 2 * data}
}

func replaceDefaults(l op.Limits, old, now [5]int64) op.Limits {
	for i, limit := range []*int64{&l.RequestBytes, &l.TxnOps, &l.ChangedNodes, &l.Ephemerals, &l.EventBytes} {
		if *limit == old[i] {
			*limit = now[i]
		}
	}
	return l
}

func (m *model) badPath(path string) bool {
	return op.CheckPath(path) != nil || (m.stateVersion < 4 && len(path) > 8192)
}

// copied returns a copy to return to.
func (m *model) copied() model {
	c := *m
	c.nodes = maps.Clone(m.nodes)
	c.quotas = maps.Clone(m.quotas)
	c.terms = maps.Clone(m.terms)
	c.sessions = maps.Clone(m.sessions)
	c.events = slices.Clone(m.events)
	return c
}

func (m *model) apply(b *op.Batch) (results []op.Result, events []op.Event) {
	m.wall = b.Wall
	m.age = m.age + b.Age
	m.events = nil
	for _, r := range b.Requests {
		m.sweep()
		m.nEvent, m.bytes = 0, 0
		results = append(results, m.request(r))
	}
	return results, m.events
}

func no(code op.Code, path string) op.Result {
	return op.Result{Err: &op.Error{Code: code, Path: path}}
}

func tooMuch(code op.Code, path string, limit, have int64) op.Result {
	return op.Result{Err: &op.Error{Code: code, Path: path, Limit: limit, Have: have}}
}

func (m *model) decided(r op.Result) op.Result {
	r.Zxid = m.zxid
	if r.Err != nil {
		r.Err.Zxid, r.Err.Outcome = m.zxid, op.Decided
	}
	for i := range r.Results {
		r.Results[i].Zxid = m.zxid
	}
	return r
}

func (m *model) refused(code op.Code, outcome op.Outcome) op.Result {
	return op.Result{Zxid: m.zxid, Err: &op.Error{Code: code, Outcome: outcome}}
}

// Requests that take effect once.

func encodedSize(r op.Result) int64 { return int64(len(r.Append(nil))) }

func (m *model) keptBy(s modelSession) (n int64) {
	for _, r := range s.results {
		n += encodedSize(r) + 32
	}
	return n
}

func (m *model) kept() (n int64) {
	for _, s := range m.sessions {
		n += m.keptBy(s)
	}
	for id, k := range m.keys {
		if m.endedSession(id) == 0 {
			n += keptKey(id, k)
		}
	}
	return n
}

// client returns the client whose share a request uses. State version 1 counts everything for one client.
func (m *model) client(r *op.Request) string {
	if m.stateVersion < 2 {
		return ""
	}
	for _, id := range r.Auth {
		if id.Scheme == "ip" {
			return "ip:" + id.ID
		}
	}
	return ""
}

// mayHold returns how much one client may hold if the others hold that much.
func (m *model) mayHold(limit, others int64) int64 {
	if m.stateVersion < 2 {
		return limit - others
	}
	total := 2 * limit
	for own := limit; ; own-- {
		if free := total - others - own; own <= free+1 {
			return own
		}
	}
}

// free returns how much more may be stored for a client.
func (m *model) free(client string) int64 {
	own := int64(0)
	for _, s := range m.sessions {
		if s.client == client {
			own += m.keptBy(s)
		}
	}
	for id, k := range m.keys {
		if k.client == client && m.endedSession(id) == 0 {
			own += keptKey(id, k)
		}
	}
	return m.mayHold(m.limits.AllResults, m.kept()-own) - own
}

func keptKey(id [2]string, k modelKey) int64 {
	return encodedSize(k.result) + 192 + int64(len(id[0])+len(id[1]))
}

func (m *model) administers(r *op.Request) bool {
	v := r.Op.Verb()
	return m.stateVersion >= 2 && (v == op.VerbSetLimits || v == op.VerbCloseSession)
}

func (m *model) old(k modelKey) bool {
	return m.age-k.created >= uint64(m.limits.KeyWindow/time.Millisecond)
}

// endedSession returns the session with which a key has ended, or 0.
func (m *model) endedSession(key [2]string) (id op.SessionID) {
	text, ok := strings.CutPrefix(key[0], "session:")
	if m.stateVersion < 8 || !ok || id.UnmarshalText([]byte(text)) != nil || m.sessions[id].id != 0 {
		return 0
	}
	return id
}

// sweep deletes up to eight outdated keys, the oldest first, and up to eight ended ones.
func (m *model) sweep() {
	m.drop(8)

	ids := slices.SortedFunc(maps.Keys(m.keys), func(a, b [2]string) int {
		return cmp.Or(cmp.Compare(m.endedSession(a), m.endedSession(b)),
			cmp.Compare(m.keys[a].client, m.keys[b].client), cmp.Compare(a[1], b[1]))
	})
	ids = slices.DeleteFunc(ids, func(id [2]string) bool { return m.endedSession(id) == 0 })
	for _, id := range ids[:min(8, len(ids))] {
		delete(m.keys, id)
	}
}

func (m *model) drop(n int) (any bool) {
	ids := slices.SortedFunc(maps.Keys(m.keys), func(a, b [2]string) int {
		return cmp.Or(cmp.Compare(m.keys[a].created, m.keys[b].created), slices.Compare(a[:], b[:]))
	})
	for i, id := range ids {
		if i < n && m.old(m.keys[id]) {
			delete(m.keys, id)
			any = true
		}
	}
	return any
}

func (m *model) request(r *op.Request) op.Result {
	switch {
	case r.Seq != 0:
		return m.sequenced(r)
	case r.Epoch != 0 && m.sessions[r.Session].id != 0 && r.Epoch != m.sessions[r.Session].epoch:
		return m.refused(op.Superseded, op.Refused)
	case r.Key != nil:
		return m.keyed(r)
	}
	return m.decide(r, 1<<62, m.limits.RequestBytes)
}

func (m *model) sequenced(r *op.Request) op.Result {
	s, ok := m.sessions[r.Session]
	if !ok {
		m.zxid++
		return m.decided(no(op.SessionExpired, ""))
	}
	if r.Seq < s.low {
		return m.refused(op.OutOfOrder, op.Unknown)
	}
	if r.Seq < s.next {
		return s.results[r.Seq]
	}
	if r.Epoch != s.epoch {
		return m.refused(op.Superseded, op.Refused)
	}
	if r.Seq > s.next {
		return m.refused(op.OutOfOrder, op.Refused)
	}
	if s.zooKeeper {
		s.low, s.next = s.next+1, s.next+1
		m.sessions[s.id] = s
		return m.decide(r, 1<<62, m.limits.RequestBytes)
	}
	s.results = maps.Clone(s.results)
	for ; s.low < r.Ack && s.low < s.next; s.low++ {
		delete(s.results, s.low)
	}
	m.sessions[s.id] = s
	free := m.free(s.client) + m.quarters(r)*(1<<20)/4
	if m.administers(r) {
		free = 1 << 60
	}
	if int64(s.next-s.low) >= m.limits.SeqWindow || free < 96 {
		return m.refused(op.WindowFull, op.Refused)
	}
	res := m.decideAndStore(r, min(m.limits.SessionResults-m.keptBy(s), free)-32)
	if s, ok := m.sessions[r.Session]; ok {
		s.results = maps.Clone(s.results)
		s.results[s.next] = res
		s.next++
		m.sessions[s.id] = s
	}
	return res
}

func (m *model) keyed(r *op.Request) op.Result {
	id := [2]string{r.Key.Principal, r.Key.Key}
	if m.endedSession(id) != 0 {
		return m.refused(op.SessionExpired, op.Refused)
	}
	if k, ok := m.keys[id]; ok && !m.old(k) {
		if k.hash != r.Key.Hash {
			m.zxid++
			return m.decided(no(op.KeyMismatch, ""))
		}
		return k.result
	}
	delete(m.keys, id)
	if len(id[0]) > op.MaxLabel || len(id[1]) > op.MaxLabel {
		m.zxid++
		return m.decided(no(op.BadRequest, ""))
	}
	client := m.client(r)
	free, ok := m.freeForKey(id, client)
	for !ok && m.stateVersion >= 2 && m.drop(1) {
		free, ok = m.freeForKey(id, client)
	}
	if q := m.quarters(r); q > 0 {
		free, ok = free+q*(1<<20)/4, true // no history has enough keys to use up a reserve
	}
	if !ok && m.administers(r) {
		return m.decide(r, 1<<62, m.limits.RequestBytes)
	}
	if !ok {
		m.zxid++
		return m.decided(no(op.WindowFull, ""))
	}
	res := m.decideAndStore(r, free)
	stale := res.Err != nil && res.Err.Code == op.StaleToken && m.stateVersion >= 4
	expired := res.Err != nil && res.Err.Code == op.SessionExpired && m.stateVersion >= 9
	if !stale && !expired {
		m.keys[id] = modelKey{r.Key.Hash, m.age, client, res}
	}
	return res
}

func (m *model) freeForKey(id [2]string, client string) (free int64, ok bool) {
	var count int64
	for other, k := range m.keys {
		if other[0] == id[0] && k.client == client {
			count++
		}
	}
	free = m.free(client) - 192 - int64(len(id[0])+len(id[1]))
	return free, count < m.limits.PrincipalKeys && free >= 96
}

func (m *model) decideAndStore(r *op.Request, free int64) op.Result {
	res := m.decide(r, free, m.limits.ReadBytes)
	if encodedSize(res) > free && (res.Err != nil || isRead(r.Op)) {
		res = m.decided(no(op.WindowFull, ""))
	}
	return res
}

func isRead(o op.Op) bool {
	switch o.(type) {
	case *op.Get, *op.Exists, *op.Children, *op.Subtree, *op.GetACL, *op.Rank, *op.Check, *op.Holder, *op.Term:
		return true
	}
	return false
}

func (m *model) decide(r *op.Request, free, reads int64) op.Result {
	if _, ok := m.sessions[r.Session]; r.Session != 0 && !ok {
		m.zxid++
		return m.decided(no(op.SessionExpired, ""))
	}
	if isRead(r.Op) {
		res := m.read(r.Op, r.Auth)
		if n := readSize(res); n > reads {
			res = tooMuch(op.TooLarge, "", reads, n)
		}
		return m.decided(res)
	}
	switch x := r.Op.(type) {
	case *op.Expire:
		return m.decided(m.expire(x))
	case *op.Reap:
		return m.decided(m.reap(x))
	case *op.SetLevel:
		m.raise(x.Level)
		return m.decided(op.Result{})
	case *op.SetDeadlines:
		for _, d := range x.Sessions {
			s, ok := m.sessions[d.Session]
			if !ok {
				continue
			}
			if d.Left == 0 {
				s.deadline = 0
			} else if s.epoch+s.renewals == d.Epoch && s.timeout == d.Timeout {
				s.deadline = m.age + uint64(d.Left/time.Millisecond)
			}
			m.sessions[d.Session] = s
		}
		return m.decided(op.Result{})
	}
	m.zxid++
	if x, ok := r.Op.(*op.Txn); ok {
		return m.decided(m.beyondQuotas(func() op.Result { return m.txn(r, x, free, reads) }))
	}
	if answerBound(r.Op) > free {
		return m.decided(no(op.WindowFull, ""))
	}
	switch x := r.Op.(type) {
	case *op.OpenSession:
		return m.decided(m.open(r, x))
	case *op.Attach:
		return m.decided(m.attach(x))
	case *op.SetTimeout:
		return m.decided(m.setTimeout(r, x))
	case *op.CloseSession:
		return m.decided(m.close(r, x))
	case *op.SetLimits:
		return m.decided(m.setLimits(r, x))
	}
	return m.decided(m.beyondQuotas(func() op.Result { return m.write(r, r.Op) }))
}

// Transactions.

func readSize(r op.Result) int64 {
	n := 64 + len(r.Data)
	for _, x := range r.Nodes {
		n += 64 + len(x.Path) + len(x.Data)
	}
	for _, a := range r.ACL {
		n += 4 + len(a.Scheme) + len(a.ID)
	}
	return int64(n)
}

func (m *model) txn(r *op.Request, x *op.Txn, free, reads int64) op.Result {
	if n := int64(len(x.If) + len(x.Then) + len(x.Else)); n > m.limits.TxnOps {
		return tooMuch(op.TooLarge, "", m.limits.TxnOps, n)
	}
	for i, o := range x.If {
		switch o.(type) {
		case *op.Check, *op.Holder, *op.Term:
		default:
			return op.Result{Err: &op.Error{Code: op.BadRequest, Index: int32(i)}}
		}
	}
	list, other := x.Then, false
	for i, o := range x.If {
		if res := m.read(o, r.Auth); res.Err != nil {
			if len(x.Else) == 0 {
				res.Err.Index = int32(i)
				return op.Result{Err: res.Err}
			}
			list, other = x.Else, true
			break
		}
	}
	saved := m.copied()
	m.delays = map[string]bool{}
	defer func() { m.delays = nil }()
	out := op.Result{Results: []op.Result{}, Else: other}
	var used int64
	for i, o := range list {
		var res op.Result
		rank, isRank := o.(*op.Rank)
		switch {
		case isRank && rank.Of != 0:
			at := int(rank.Of) - 1
			if at < 0 || at >= i || list[at].Verb() != op.VerbCreate {
				res = no(op.BadRequest, "")
			} else {
				res = m.rank(out.Results[at].Path, r.Auth)
			}
		case isRead(o):
			res = m.read(o, r.Auth)
		default:
			res = m.write(r, o)
		}
		if isRead(o) {
			used += readSize(res)
		}
		if res.Err == nil && used > reads {
			res = tooMuch(op.TooLarge, "", reads, used)
		}
		if res.Err != nil {
			*m = saved
			res.Err.Index = int32(len(x.If) + i)
			return op.Result{Err: res.Err, Else: other}
		}
		out.Results = append(out.Results, res)
	}
	if encodedSize(m.decided(out)) > free {
		*m = saved
		return op.Result{Err: &op.Error{Code: op.WindowFull}, Else: other}
	}
	return out
}
