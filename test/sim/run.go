package sim

import (
	"fmt"
	"io"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// Report is the result of a run.
type Report struct {
	Profile Profile
	Count   Counters
	Changes map[string]int // how often the operator's actions and their effects happened
	Trace   uint64         // hash of all events
	Lines   int
	Failed  error // the violated guarantee or other error; nil if there is none
}

// Limits for the recovery after the last fault, in simulated time.
const (
	recoveryBound = 30 * time.Second
	expiryBound   = 5 * time.Second
	restTime      = 25 * time.Second // for sessions to expire, and for watchers to catch up
)

// Run runs a profile and checks the result. It writes a trace to out, unless out is nil. The caller must seed
// crypto/rand, because Raft uses it.
func Run(p Profile, out io.Writer) Report {
	w := newWorld(p, out)
	defer w.stop()
	w.startMembers()
	w.startOperator()
	w.startClients()
	w.spawn(w.injectFaults)
	if p.SlowFaults {
		w.spawn(w.injectSlowFaults)
	}
	w.run(w.now+p.Active, nil)
	w.stopFaults()
	w.recover()
	w.finish()
	r := Report{Profile: p, Count: w.count, Changes: w.operator.count, Trace: w.trace.sum.Sum64(), Lines: w.trace.lines, Failed: w.failed}
	for _, c := range check.Checkers() {
		if r.Failed != nil {
			break
		}
		if err := c.Check(w.history); err != nil {
			r.Failed = fmt.Errorf("%s: %w", c.Name, err)
		}
	}
	return r
}

// stop ends all goroutines, which would keep the world in memory.
func (w *world) stop() {
	for _, t := range w.tasks {
		t.stop()
	}
	for _, m := range w.members {
		if m.process != nil {
			m.process.stop()
		}
	}
}

// newMember returns a member with an empty disk that isn't part of the cluster yet.
func (w *world) newMember(r *rand.Rand) *member {
	m := &member{w: w, index: len(w.all), id: r.Uint64() | 1, entries: map[uint64]*raftpb.Entry{}, drift: (r.Float64() - 0.5) / 5000}
	m.name, m.disk = m.String(), newDisk(w)
	w.all = append(w.all, m)
	w.net.connect(m)
	return m
}

func (w *world) startMembers() {
	r := rand.New(rand.NewPCG(w.profile.Seed, 1))
	for range w.profile.Members {
		m := w.newMember(r)
		m.stateVersion = w.profile.firstRelease()
		w.members = append(w.members, m)
	}
	if p := w.profile; p.OneWrongClock && p.Members > 1 && p.MinVoters != 1 {
		w.history.Start = wallBeginsAt
		w.setClock(w.all[0])
	}
	for _, m := range w.members {
		w.after(w.between(0, 100*time.Millisecond), m.start)
	}
	if w.profile.Upgrade {
		w.spawn(w.upgradeMembers)
	}
}

func (w *world) startClients() {
	w.spawn(func(t *task) {
		c := w.newClient(t, 0)
		for {
			res := c.write(&op.Request{Op: &op.Create{Path: "/queue"}})
			if res != nil && (res.Err == nil || res.Err.Code == op.NodeExists) {
				return
			}
			c.move()
		}
	})
	for id := range w.profile.Clients {
		w.spawn(func(t *task) { w.newClient(t, 1+3*id).writeNodes() })
		w.spawn(func(t *task) { w.newClient(t, 2+3*id).useSessions() })
		if id < 2 {
			w.spawn(func(t *task) { w.newClient(t, 3+3*id).watchAll() })
		}
	}
	if !w.profile.beginsBelowFloor() {
		w.startCurrentClients()
		return
	}
	w.spawn(func(t *task) {
		w.newClient(t, 399).awaitFloor()
		w.startCurrentClients()
	})
}

// startCurrentClients starts the clients that rely on today's rules. The others also write the data
// of old releases.
func (w *world) startCurrentClients() {
	if w.profile.Flood {
		w.spawn(func(t *task) { w.newClient(t, 400).flood() })
	}
	w.spawn(func(t *task) { w.newClient(t, 460).manageAccounts() })
	w.spawn(func(t *task) { w.newClient(t, 461).eraseSecrets() })
	w.spawn(func(t *task) { w.newClient(t, 462).readPast() })
	for id := range w.profile.Guests {
		w.spawn(func(t *task) { w.newClient(t, 470+id).askMembers() })
	}
	for id := range w.profile.Contenders {
		w.spawn(func(t *task) { w.newClient(t, 500+id).contend() })
	}
	if w.profile.Contenders > 0 {
		w.spawn(func(t *task) { w.newClient(t, 600).observe() })
	}
	for id := range w.profile.Workers {
		w.spawn(func(t *task) { w.newClient(t, 700+id).work() })
		w.spawn(func(t *task) { w.newClient(t, 750+id).keepSchedules() })
	}
	if w.profile.Workers > 0 {
		w.spawn(func(t *task) { w.newClient(t, 800).attend() })
	}
	for id := range w.profile.Providers {
		w.spawn(func(t *task) { w.newClient(t, 850+id).provide() })
	}
	if w.profile.Providers > 0 {
		w.spawn(func(t *task) { w.newClient(t, 900).discover(discovery.Query{}) })
		w.spawn(func(t *task) { w.newClient(t, 901).discover(discovery.Query{Passing: true}) })
	}
	for id := range w.profile.Configurers {
		w.spawn(func(t *task) { w.newClient(t, 950+id).configure() })
	}
	if w.profile.Configurers > 0 {
		one, two := &follower{id: 980}, &follower{id: 982}
		w.spawn(func(t *task) { w.newClient(t, 980).bind(one) })
		w.spawn(func(t *task) { w.newClient(t, 981).bind(one) })
		w.spawn(func(t *task) { w.newClient(t, 982).bind(two) })
	}
}

// recover waits until all members have the same state, and then sends a write to each of them.
func (w *world) recover() {
	rec := &w.history.Recovery
	rec.Bound, rec.Expiry = recoveryBound, expiryBound
	w.run(w.now+recoveryBound, w.equal)
	if !w.equal() {
		return
	}
	rec.Equal = w.moment()
	for i, m := range w.members {
		w.spawn(func(t *task) {
			c := &client{task: t, id: 1000 + i, at: m}
			c.probe(fmt.Sprintf("/probe%d", i))
		})
	}
	w.run(w.now+restTime, nil)
	// Each lost session in the line of a lock takes its timeout and its delay, one after the other.
	w.run(w.now+3*restTime, func() bool {
		return !slices.ContainsFunc(w.history.Turns, func(t *check.Turn) bool { return t.Ended.Never() })
	})
}

// probe creates a node. It tries until the end of the bound, because a crash that came during a slow write shows only when that ends.
func (c *client) probe(path string) {
	rec := &c.w.history.Recovery
	for ; c.w.now < rec.Equal.At+recoveryBound; path += "-again" {
		key := &op.Key{Principal: "world", Key: path} // so that write can repeat it
		if res := c.write(&op.Request{Op: &op.Create{Path: path}, Key: key}); res != nil {
			if res.Err == nil {
				rec.Probed = c.w.moment()
			}
			return
		}
		c.sleep(time.Second)
	}
}

// equal reports whether all members are running, agree on the leader and the index, and have the right state.
func (w *world) equal() bool {
	if w.operator.busy {
		return false
	}
	first := w.members[0].process
	for _, m := range w.members {
		l := m.process
		if l == nil || first == nil || l.core.Leader() == 0 || l.core.Leader() != first.core.Leader() || l.core.Applied() != first.core.Applied() || l.stepping || m.corrupted {
			return false
		}
	}
	return true
}

// finish records the final state of the members.
func (w *world) finish() {
	h := w.history
	h.Recovery.End = w.moment()
	w.count.Decisions = len(h.Log)
	for _, m := range w.members {
		if m.process == nil {
			continue
		}
		s := m.process.core.Machine()
		f := check.Final{Member: m.id, Index: m.process.core.Applied(), Zxid: s.Zxid(), Members: s.Membership().Members, Roles: m.process.roles()}
		for after, more := "", true; more && w.failed == nil; {
			res := s.Read(&op.Subtree{Path: "/", After: after}, []op.Identity{{Scheme: "super"}})
			more = res.More && len(res.Nodes) > 0
			if more {
				after = res.Nodes[len(res.Nodes)-1].Path
			}
			f.Nodes = append(f.Nodes, res.Nodes...)
		}
		for _, n := range f.Nodes {
			if strings.HasPrefix(n.Path, ttlPrefix) && !h.Recovery.Equal.Never() {
				w.fail("%v still has the TTL node %s", m, n.Path)
			}
		}
		for s := range s.Sessions(0) {
			f.Sessions = append(f.Sessions, s.ID)
		}
		h.Finals = append(h.Finals, f)
		if !h.Recovery.Equal.Never() {
			m.process.checkErased()
		}
	}
	w.countTTLNodes()
	for _, e := range h.Log {
		if b, err := op.DecodeBatch(e.Data); len(e.Data) > 0 && err == nil {
			for _, r := range b.Requests {
				switch x := r.Op.(type) {
				case *op.Expire:
					w.count.Expired++
				case *op.SetDeadlines:
					w.count.Deadlines++
					if x.Sessions[0].Left == 0 {
						w.count.Returned++
					}
				}
			}
		}
	}
}

// countTTLNodes counts TTL nodes that have ended, lock delays, and locks that the same owner has reclaimed during the delay.
func (w *world) countTTLNodes() {
	for d := range w.history.Replay(check.NewNamespace()) {
		for _, e := range d.Events {
			dir, name := path.Split(e.Path)
			switch {
			case e.Type == op.Deleted && strings.HasPrefix(e.Path, ttlPrefix):
				w.count.Reaped++
			case e.Kind != op.TTL || !strings.HasPrefix(dir, recipe.LocksDir+"/") || (!strings.Contains(name, "lock-") && !strings.Contains(name, "__WRIT__")):
			case e.Type == op.Changed:
				w.count.Delayed++
			case e.Type == op.Deleted && d.Request.Session != 0 && holds(d.Request.Op):
				w.count.Spared++
			}
		}
	}
}

// holds reports whether an operation grants a lock to a waiter.
func holds(o op.Op) bool {
	x, ok := o.(*op.Txn)
	return ok && slices.ContainsFunc(x.Then, func(o op.Op) bool { return o.Verb() == op.VerbHolder })
}
