package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/op"
)

// generator makes requests with few paths, callers and numbers, so that requests affect each other.
type generator struct {
	*rand.Rand
	paths    []string // existing ones
	stats    map[string]op.Stat
	due      []string
	first    []string // ephemeral nodes that are the first of their directory
	sessions []Session
	dead     []op.SessionID
	seen     map[op.SessionID]bool
	zxid     op.Zxid
}

func newGenerator(seed uint64) *generator {
	return &generator{Rand: rand.New(rand.NewPCG(seed, 1)), seen: map[op.SessionID]bool{}}
}

// look reads the state, so that requests refer to what exists.
func (g *generator) look(m *machine) {
	v := m.View()
	g.stats, g.due = map[string]op.Stat{}, m.Due(0, 10)
	g.first = nil
	g.paths = g.paths[:0]
	g.sessions = g.sessions[:0]
	g.dead = g.dead[:0]
	g.zxid = v.Zxid()
	for _, n := range v.Read(&op.Subtree{Path: "/"}, []op.Identity{{Scheme: "super"}}).Nodes {
		g.paths = append(g.paths, n.Path)
		g.stats[n.Path] = n.Stat
		for sn := range v.Order(n.Path) {
			g.first = append(g.first, op.Join(n.Path, sn.Name))
			break
		}
	}
	for s := range v.Sessions(0) {
		g.sessions = append(g.sessions, s)
		g.seen[s.ID] = true
	}
	for id := range g.seen {
		if _, ok := v.Session(id); !ok {
			g.dead = append(g.dead, id)
		}
	}
	slices.Sort(g.dead)
}

func (g *generator) one(n int) bool { return g.IntN(n) == 0 }

func pick[T any](g *generator, list ...T) T { return list[g.IntN(len(list))] }

func (g *generator) batch(n int) *op.Batch {
	b := &op.Batch{Wall: op.Time(1000 + g.IntN(1000)), Age: uint64(pick(g, 0, 0, 1, 10, 500, 3000))}
	for range n {
		b.Requests = append(b.Requests, g.request())
	}
	if len(g.sessions) > 0 && g.one(25) {
		b.Requests = append(b.Requests, g.crowd(pick(g, g.sessions...).ID)...)
	}
	return b
}

// crowd gives a session many ephemeral nodes, and often ends it.
func (g *generator) crowd(id op.SessionID) (all []*op.Request) {
	for range 5 + g.IntN(6) {
		all = append(all, &op.Request{Session: id, Op: &op.Create{Path: "/crowd-", Sequence: true, Kind: op.Ephemeral}})
	}
	if !g.one(3) {
		all = append(all, &op.Request{Session: id, Op: &op.CloseSession{Session: id, Killed: g.one(2)}})
	}
	return all
}

func (g *generator) request() *op.Request {
	r := &op.Request{Auth: g.auth()}
	if len(g.sessions) > 0 && !g.one(3) {
		s := pick(g, g.sessions...)
		r.Session = s.ID
		if g.one(3) {
			r.Seq, r.Epoch = s.NextSeq, s.Epoch
			r.Ack = max(s.NextSeq, 3) - uint64(g.IntN(3))
			if g.one(4) {
				r.Seq = max(1, r.Seq+uint64(g.IntN(4))-2)
				r.Epoch = max(1, r.Epoch+uint64(g.IntN(3))-1)
			}
		}
	}
	if len(g.dead) > 0 && g.one(30) {
		r.Session = pick(g, g.dead...)
	}
	if g.one(8) {
		r.Key = &op.Key{Principal: pick(g, "ann", "bob"), Key: fmt.Sprint(g.IntN(5)), Hash: [16]byte{byte(g.IntN(2))}}
		if r.Session != 0 && r.Key.Principal == "bob" {
			r.Key.Principal = "session:" + r.Session.String()
		}
	}
	r.Op = g.op(r)
	if x, ok := r.Op.(*op.Lead); ok && g.one(2) {
		r.Session, r.Seq = g.stats[op.Join(x.Dir, x.Node)].EphemeralOwner, 0
	}
	return r
}

func (g *generator) auth() []op.Identity {
	all := []op.Identity{{Scheme: "digest", ID: "ann:h"}, {Scheme: "ip", ID: pick(g, "10.0.0.1", "10.0.0.2")}, {Scheme: "super"}}
	if g.one(3) {
		return all[:g.IntN(3)]
	}
	if g.one(10) {
		return all
	}
	return nil
}

func (g *generator) acl() []op.ACL {
	switch g.IntN(12) {
	case 0:
		return []op.ACL{{Perms: op.Perm(1 + g.IntN(31)), Scheme: "world", ID: "anyone"}, {Perms: op.AllPerm, Scheme: "digest", ID: "ann:h"}}
	case 1:
		return []op.ACL{{Perms: op.AllPerm, Scheme: "auth"}}
	case 2:
		return []op.ACL{{Perms: op.Read, Scheme: pick(g, "digest", "nonsense"), ID: "ann"}}
	case 3:
		return slices.Clone(op.OpenACL)
	}
	return nil
}

func (g *generator) path() string {
	if len(g.paths) > 0 && g.one(2) {
		return pick(g, g.paths...)
	}
	if g.one(300) {
		return "/" + strings.Repeat("a", pick(g, 8191, 8192, op.MaxPathBytes))
	}
	if g.one(25) {
		return pick(g, "", "/", "a", "//", "/a/", "/a//b", "/a/./b", "/a\x00", "/\u0080", "/zookeeper/quota", strings.Repeat("/a", 257))
	}
	p := ""
	for range 1 + g.IntN(3) {
		p += "/" + pick(g, "a", "b", "c")
	}
	return p
}

// sequencePath returns a path that is likely to have a rank.
func (g *generator) sequencePath() string {
	for range 10 {
		if p := g.path(); endsInNumber(p) {
			return p
		}
	}
	return g.path()
}

func (g *generator) data() []byte {
	switch g.IntN(8) {
	case 0:
		return nil
	case 1:
		return []byte{}
	case 2:
		return []byte(strings.Repeat("x", 250+g.IntN(20)))
	}
	return []byte(strings.Repeat("d", g.IntN(10)))
}

func (g *generator) cond() op.Cond {
	c := op.Always
	if g.one(3) {
		c.Version = int32(g.IntN(3))
	}
	if g.one(8) {
		c.Mzxid = g.zxid - min(g.zxid, op.Zxid(g.IntN(30)))
	}
	c.Absent = g.one(15)
	return c
}

// token returns a fencing token that may be valid for the node at path or its directory.
func (g *generator) token(path, dir string) op.Zxid {
	return pick(g, g.stats[path].Czxid, g.stats[dir].Mzxid, g.zxid-min(g.zxid, op.Zxid(g.IntN(20))))
}

func (g *generator) session() op.SessionID {
	if len(g.sessions) > 0 && !g.one(5) {
		return pick(g, g.sessions...).ID
	}
	return op.SessionID(g.IntN(50))
}

func (g *generator) create() *op.Create {
	x := &op.Create{Path: g.path(), Data: g.data(), ACL: g.acl(), Parents: g.one(6), Replace: g.one(8)}
	if g.one(3) {
		x.Sequence, x.Replace = true, g.one(20)
		x.Path += "/" + pick(g, "_c_1-lock-", "__READ__", "__WRIT__", "x__rlock__", "latch-", "")
	}
	if g.one(3) {
		x.Kind = op.NodeKind(g.IntN(4))
	} else if x.Sequence && g.one(2) {
		x.Kind = op.Ephemeral
	}
	if x.Kind == op.TTL || (x.Kind == op.Ephemeral && g.one(2)) || g.one(50) {
		x.TTL = time.Duration(g.IntN(2000)) * time.Millisecond
	}
	return x
}

// inTxn makes an operation that a transaction may contain.
func (g *generator) inTxn() op.Op {
	switch g.IntN(25) {
	case 0, 1, 2, 3, 4, 5, 6, 7:
		return g.create()
	case 8, 9, 10:
		return &op.Set{Path: g.path(), Data: g.data(), If: g.cond()}
	case 11, 12:
		return &op.Delete{Path: g.path(), If: g.cond(), Recursive: g.one(2)}
	case 13:
		return g.check()
	case 14:
		return &op.SetACL{Path: g.path(), ACL: g.acl(), Version: int32(g.IntN(4)) - 1}
	case 15:
		q := op.Quota{HardCount: int64(g.IntN(8)), HardBytes: int64(g.IntN(600))}
		if g.one(10) {
			q.SoftBytes = -1
		}
		return &op.SetQuota{Path: g.path(), Quota: q}
	case 16:
		return &op.Get{Path: g.path()}
	case 17:
		return &op.Exists{Path: g.path()}
	case 18:
		return &op.Children{Path: g.path(), After: pick(g, "", "a", "b"), Limit: int32(g.IntN(4)), WithData: g.one(2), WithStat: g.one(2)}
	case 19:
		return &op.Subtree{Path: g.path(), After: pick(g, "", g.path()), Limit: int32(g.IntN(6)), Depth: int32(g.IntN(3))}
	case 20:
		return &op.GetACL{Path: g.path()}
	case 21:
		return &op.Rank{Path: g.sequencePath()}
	case 23:
		return &op.RaiseSequence{Path: g.path(), Next: pick[uint64](g, 0, 1, 3, 40, 1<<31, maxSkip, maxSkip+1)}
	case 22:
		return &op.Rank{Of: int32(g.IntN(4)), Path: "/a"}
	}
	return g.lead()
}

// lead usually makes a request that succeeds.
func (g *generator) lead() *op.Lead {
	path := pick(g, append(g.first, g.sequencePath())...)
	if !endsInNumber(path) {
		return &op.Lead{Dir: path, Node: "b", Data: g.data()}
	}
	return &op.Lead{Dir: op.Parent(path), Node: op.Base(path), Data: g.data()}
}

func (g *generator) check() op.Op {
	path := g.sequencePath()
	dir := g.path()
	if len(g.first) > 0 && g.one(2) {
		path = pick(g, g.first...)
	}
	if endsInNumber(path) {
		dir = op.Parent(path)
	}
	switch g.IntN(4) {
	case 0:
		return &op.Holder{Dir: dir, Token: g.token(path, dir), Rule: op.Rule{Shared: g.one(2), Slots: int32(g.IntN(3))}}
	case 1:
		return &op.Term{Dir: dir, Token: g.token(path, dir)}
	}
	return &op.Check{Path: g.path(), If: g.cond()}
}

func (g *generator) txn() *op.Txn {
	x := &op.Txn{}
	for range g.IntN(3) {
		x.If = append(x.If, g.check())
	}
	for range g.IntN(4) {
		o := g.inTxn()
		if c, ok := o.(*op.Create); ok && c.Kind == op.Container {
			x.Then = append(x.Then, &op.AsZooKeeper{Path: c.Path, Kind: !c.Parents})
		}
		x.Then = append(x.Then, o)
	}
	for range g.IntN(3) {
		x.Else = append(x.Else, g.inTxn())
	}
	return x
}

func (g *generator) op(r *op.Request) op.Op {
	switch g.IntN(40) {
	case 0, 1:
		return &op.OpenSession{
			Secret: pick(g, op.Hash{}, op.Hash{1}, op.Hash{2}), Timeout: time.Duration(g.IntN(20_000)) * time.Millisecond,
			Name: pick(g, "", "n", strings.Repeat("n", 600)), Identity: pick(g, "", "i", "j"), Proof: pick(g, op.Hash{}, op.Hash{1}), Lease: g.one(2),
			ZooKeeper: g.one(3),
		}
	case 2:
		return &op.Attach{Session: g.session(), Secret: pick(g, op.Hash{1}, op.Hash{2}), Nonce: uint64(g.IntN(3))}
	case 3:
		return &op.SetTimeout{Session: pick(g, r.Session, g.session()), Timeout: time.Duration(g.IntN(20_000)) * time.Millisecond}
	case 4, 17:
		return &op.CloseSession{Session: pick(g, r.Session, g.session()), Killed: g.one(2)}
	case 5:
		return g.expire()
	case 6:
		x := &op.Reap{}
		for range g.IntN(4) {
			x.Paths = append(x.Paths, pick(g, append(g.due, g.path())...))
		}
		return x
	case 7:
		return g.limits()
	case 8, 9, 10, 11, 12, 13, 14:
		return g.txn()
	case 15:
		if g.one(10) {
			return &op.SetLevel{Level: uint32(g.IntN(int(MaxLevel) + 1))}
		}
		return g.deadlines()
	case 16:
		return g.check()
	}
	return g.inTxn()
}

func (g *generator) expire() *op.Expire {
	x := &op.Expire{}
	for _, s := range g.sessions {
		if g.one(3) {
			x.Sessions = append(x.Sessions, op.Expiry{Session: s.ID, Epoch: s.Revision + uint64(g.IntN(3)/2), Timeout: s.Timeout})
		}
	}
	return x
}

func (g *generator) deadlines() *op.SetDeadlines {
	x := &op.SetDeadlines{}
	for _, e := range g.expire().Sessions {
		x.Sessions = append(x.Sessions, op.Deadline{Expiry: e, Left: time.Duration(g.IntN(3)) * time.Second})
	}
	return x
}

// limits returns the default limits, usually with one low value.
func (g *generator) limits() *op.SetLimits {
	l := op.DefaultLimits()
	l.KeyWindow, l.ContainerUnused = 5*time.Second, time.Second
	switch g.IntN(15) {
	case 0:
		l.ChangedNodes = int64(g.IntN(6))
	case 1:
		l.EventBytes = int64(50 + g.IntN(300))
	case 2:
		l.SessionResults = int64(400 + g.IntN(1000))
	case 3:
		l.AllResults = int64(300 + g.IntN(3000))
	case 4:
		l.ReadBytes = int64(100 + g.IntN(500))
	case 5:
		l.DataBytes = int64(1 + g.IntN(10))
	case 6:
		l.TxnOps = int64(1 + g.IntN(3))
	case 7:
		l.Ephemerals = int64(1 + g.IntN(2))
	case 8:
		l.Sessions = int64(1 + g.IntN(3))
	case 9:
		l.SeqWindow = int64(1 + g.IntN(2))
	case 10:
		l.PrincipalKeys = int64(1 + g.IntN(2))
	case 11:
		l.ACLEntries = 1
	case 12:
		l.TxnOps = -1
	case 13:
		l = op.Limits{DataBytes: int64(1+g.IntN(17)) << 20} // the others follow it
	}
	return &op.SetLimits{Limits: l}
}
