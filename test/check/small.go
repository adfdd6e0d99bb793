package check

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/op"
)

// These types record what clients of the smaller recipes were told. Each response is based on the state at its Zxid, and
// must be correct there.

// Receipt is an item that a consumer has received.
type Receipt struct {
	Client  int
	Session op.SessionID
	Queue   string // directory of the queue
	Item    string // empty while the client is waiting
	Claim   op.Zxid
	Told    Moment
	Lost    Moment // when the client considered its session lost
	Acked   bool   // the client was told that the item is done
	Over    bool   // the client has stopped waiting
}

// Addition is an addition to a counter.
type Addition struct {
	Counter string // path of the counter
	Delta   int64  // at least 1
	Result  int64
	Known   bool // the client knows the result; otherwise the addition may not have happened
}

// Passage is a client's passage through a double barrier.
type Passage struct {
	Client  int
	Session op.SessionID
	Barrier string // directory of the barrier
	Count   int
	Round   op.Zxid // id of the round that has started, or 0 while the client is waiting
	Through op.Zxid // state in which the client was told that all have left, or 0
	Over    bool    // the client has stopped waiting
}

// Gate is a wait for a barrier to be lifted.
type Gate struct {
	Client  int
	Session op.SessionID
	Barrier string
	From    op.Zxid // the newest state that the client had seen before
	Zxid    op.Zxid // state in which the client was told that the barrier is lifted, or 0
	Over    bool    // the client has stopped waiting
}

// Opening is a latch that a client was told to be open.
type Opening struct {
	Latch string
	Zxid  op.Zxid
}

// Listing is what a watcher of a group or service has received. The ones of a watcher are in order.
type Listing struct {
	Watcher int
	Group   string // directory of the group
	Passing bool   // only instances with the status passing
	Zxid    op.Zxid
	Members []string // "ID SESSION"
	Open    bool     // the watcher continued until the end of the history
}

// Small has the results of calls to the smaller recipes.
type Small struct {
	Receipts  []*Receipt
	Pushed    []string // paths of items that clients were told to have pushed
	Additions []*Addition
	Passages  []*Passage
	Gates     []*Gate
	Openings  []Opening
	Listings  []*Listing
	Schedules []*Schedule
	Runs      []*Run
	Skips     []*Skip
}

// claimed is a claim in the log.
type claimed struct {
	item    string
	session op.SessionID
	at      op.Zxid
}

// Queues checks that
//   - an item is claimed only after all items with the same priority before it, except those pushed with a delay,
//   - such an item isn't claimed before its delay has ended,
//   - an item is deleted only with a claim that hasn't become a delay, and once,
//   - clients are told only about claims in the log, and not after their session was lost,
//   - every pushed item is in the queue or was acknowledged,
//   - no client is still waiting at the end while an item is available.
func Queues(h *History) error {
	ns := NewNamespace()
	ever := map[string]bool{}
	claims := map[op.Zxid]claimed{}
	done := map[string]bool{}
	for d := range h.Replay(ns) {
		for _, e := range d.Events {
			dir, kind := op.Parent(op.Parent(e.Path)), op.Base(op.Parent(e.Path))
			item := dir + "/items/" + op.Base(e.Path)
			switch {
			case kind == "items" && e.Type == op.Created:
				ever[item] = ever[item] || ns.notDue(item)
			case kind == "claims" && e.Type == op.Created && e.Kind != op.TTL:
				if ns.notDue(item) {
					return fmt.Errorf("%s was claimed at zxid %d, before it was due", item, e.Zxid)
				}
				if before := ns.skippedItem(item, ever); before != "" {
					return fmt.Errorf("%s was claimed at zxid %d, but %s, which is before it, wasn't", item, e.Zxid, before)
				}
				ever[item] = true
				claims[e.Zxid] = claimed{item, ns.nodes[e.Path].owner, e.Zxid}
			case kind == "items" && e.Type == op.Deleted:
				claim := dir + "/claims/" + op.Base(e.Path)
				if !slices.ContainsFunc(d.Events, func(o op.Event) bool { return o.Path == claim && o.Type == op.Deleted && o.Kind != op.TTL }) {
					return fmt.Errorf("%s was deleted at zxid %d, but not claimed", e.Path, e.Zxid)
				}
				done[e.Path] = true
			}
		}
	}
	for _, path := range h.Small.Pushed {
		if !done[path] && ns.missing(path) {
			return fmt.Errorf("%s was pushed, but is neither in the queue nor acknowledged", path)
		}
	}
	return cmp.Or(h.receipts(claims, done), ns.stillWaiting(h))
}

// skippedItem returns an earlier item with the same priority that is available and was never claimed, or "".
func (n *Namespace) skippedItem(item string, ever map[string]bool) string {
	dir, id := op.Parent(item), op.Base(item)
	for _, other := range n.nodes[dir].children {
		path := op.Join(dir, other)
		if other < id && other[:2] == id[:2] && !ever[path] {
			return path
		}
	}
	return ""
}

func (h *History) receipts(claims map[op.Zxid]claimed, done map[string]bool) error {
	acked := map[string]*Receipt{}
	for _, r := range h.Small.Receipts {
		if r.Item == "" {
			continue
		}
		what := fmt.Sprintf("client %d in %v was told that it has received %s at zxid %d", r.Client, r.Session, r.Item, r.Claim)
		c, ok := claims[r.Claim]
		switch {
		case !ok || c.item != r.Item || c.session != r.Session:
			return fmt.Errorf("%s, which isn't in the log", what)
		case !r.Lost.Never() && r.Lost.Order < r.Told.Order:
			return fmt.Errorf("%s, at %v, after its session was lost at %v", what, r.Told.At, r.Lost.At)
		case r.Acked && !done[r.Item]:
			return fmt.Errorf("%s, and that it is done, and it is in the queue", what)
		case r.Acked && acked[r.Item] != nil:
			return fmt.Errorf("%s, and that it is done, and so was client %d", what, acked[r.Item].Client)
		case r.Acked:
			acked[r.Item] = r
		}
	}
	return nil
}

// stillWaiting returns an error if a client is still waiting at the end of a history with recovery although an item is
// available.
func (n *Namespace) stillWaiting(h *History) error {
	if h.Recovery.Equal.Never() {
		return nil
	}
	for _, r := range h.Small.Receipts {
		if r.Over || n.sessions[r.Session] == nil {
			continue
		}
		for _, id := range n.nodes[r.Queue+"/items"].children {
			if n.missing(r.Queue+"/claims/"+id) && !n.notDue(r.Queue+"/items/"+id) {
				return fmt.Errorf("client %d in %v waits, although %s is available in %s", r.Client, r.Session, id, r.Queue)
			}
		}
	}
	return nil
}

// Counters checks that the final value of a counter to which clients have only added is the sum of the known additions
// and possibly some of the unknown ones, and that no two additions have the same result.
func Counters(h *History) error {
	ns := NewNamespace()
	for range h.Replay(ns) {
	}
	least, most := map[string]int64{}, map[string]int64{}
	led := map[string]bool{}
	for _, a := range h.Small.Additions {
		most[a.Counter] += a.Delta
		if !a.Known {
			continue
		}
		least[a.Counter] += a.Delta
		to := fmt.Sprintf("%s to %d", a.Counter, a.Result)
		if led[to] {
			return fmt.Errorf("two additions have changed %s", to)
		}
		led[to] = true
	}
	for path := range most {
		if n := ns.number(path); n < least[path] || n > most[path] {
			return fmt.Errorf("%s ends at %d, but the additions are between %d and %d", path, n, least[path], most[path])
		}
	}
	return nil
}

// number returns the number in a node, or 0 if the node doesn't exist.
func (n *Namespace) number(path string) int64 {
	v, _ := strconv.ParseInt(string(n.nodes[path].data), 10, 64)
	return v
}

// round is a round of a double barrier in the log.
type round struct {
	crowd int // maximum number of clients inside at the same time before it started
	in    []string
	over  op.Zxid // when the last client that was inside at the start had left
}

// Barriers checks that a round of a double barrier started only after the required number of clients was inside, and
// that all clients that were told about it were among them. No client is told that the round is over before all have
// left, or is still waiting at the end although enough clients are inside.
func Barriers(h *History) error {
	ns := NewNamespace()
	rounds, crowd := map[op.Zxid]*round{}, map[string]int{}
	for d := range h.Replay(ns) {
		for _, e := range d.Events {
			switch dir := op.Parent(e.Path); {
			case op.Base(dir) == "members" && e.Type == op.Created:
				crowd[op.Parent(dir)] = max(crowd[op.Parent(dir)], len(ns.nodes[dir].children))
			case op.Base(dir) == "members" && e.Type == op.Deleted:
				for _, r := range rounds {
					r.leaves(e)
				}
			case op.Base(e.Path) == "ready" && e.Type == op.Created:
				r := &round{crowd: crowd[dir]}
				for _, id := range ns.nodes[dir+"/members"].children {
					r.in = append(r.in, dir+"/members/"+id)
				}
				rounds[e.Zxid] = r
			case op.Base(e.Path) == "ready" && e.Type == op.Deleted:
				crowd[dir] = 0
			}
		}
	}
	for _, p := range h.Small.Passages {
		if err := p.check(rounds); err != nil {
			return err
		}
		in := len(ns.nodes[p.Barrier+"/members"].children)
		if !p.Over && !h.Recovery.Equal.Never() && ns.sessions[p.Session] != nil && p.Round == 0 && in >= p.Count {
			return fmt.Errorf("client %d in %v waits for %s, and %d of %d are in", p.Client, p.Session, p.Barrier, in, p.Count)
		}
	}
	return nil
}

func (r *round) leaves(e op.Event) {
	if i := slices.Index(r.in, e.Path); i >= 0 {
		r.in[i] = ""
		if !slices.ContainsFunc(r.in, func(p string) bool { return p != "" }) {
			r.over = e.Zxid
		}
	}
}

func (p *Passage) check(rounds map[op.Zxid]*round) error {
	what := fmt.Sprintf("client %d in %v was told that the round %d of %s", p.Client, p.Session, p.Round, p.Barrier)
	r := rounds[p.Round]
	switch {
	case p.Round == 0:
		return nil
	case r == nil:
		return fmt.Errorf("%s has begun, which isn't in the log", what)
	case r.crowd < p.Count:
		return fmt.Errorf("%s has begun, but only %d of %d clients were inside", what, r.crowd, p.Count)
	case p.Through != 0 && (r.over == 0 || r.over > p.Through):
		return fmt.Errorf("%s is over, in the state %d, but a client was still inside", what, p.Through)
	}
	return nil
}

// Gates checks that no client passed a barrier that was closed during its whole wait, and that no
// client is still waiting at the end for an open one.
func Gates(h *History) error {
	at := map[op.Zxid][]*Gate{}
	for _, g := range h.Small.Gates {
		at[g.Zxid] = append(at[g.Zxid], g)
	}
	ns := NewNamespace()
	closed, liftedAt := map[string]bool{}, map[string]op.Zxid{}
	for _, g := range h.Small.Gates {
		closed[g.Barrier] = false
	}
	for d := range h.Replay(ns) {
		for barrier, was := range closed {
			closed[barrier] = !ns.missing(barrier)
			if was && !closed[barrier] {
				liftedAt[barrier] = ns.Zxid()
			}
		}
		for _, g := range at[ns.Zxid()] {
			if d.Fresh && closed[g.Barrier] && liftedAt[g.Barrier] <= g.From {
				return fmt.Errorf("client %d in %v passed %s at zxid %d, where it was closed", g.Client, g.Session, g.Barrier, g.Zxid)
			}
		}
	}
	for _, g := range h.Small.Gates {
		if !g.Over && !h.Recovery.Equal.Never() && ns.sessions[g.Session] != nil && ns.missing(g.Barrier) {
			return fmt.Errorf("client %d in %v waits for %s, which is open", g.Client, g.Session, g.Barrier)
		}
	}
	return nil
}

// Latches checks that a latch reported as open had been counted down to zero.
func Latches(h *History) error {
	open := slices.Clone(h.Small.Openings)
	slices.SortStableFunc(open, func(a, b Opening) int { return cmp.Compare(a.Zxid, b.Zxid) })
	ns := NewNamespace()
	for d := range h.Replay(ns) {
		for ; d.Fresh && len(open) > 0 && open[0].Zxid <= ns.Zxid(); open = open[1:] {
			l := open[0]
			if of, n := ns.number(l.Latch), len(ns.nodes[l.Latch].children); of == 0 || int64(n) < of {
				return fmt.Errorf("%s was open at zxid %d, and had been counted down %d times of %d", l.Latch, l.Zxid, n, of)
			}
		}
	}
	return nil
}

// Members checks that the members of watched groups remain while their sessions last, unless they leave or are replaced
// in the same transaction.
func Members(h *History) error {
	watched := map[string]bool{}
	for _, l := range h.Small.Listings {
		watched[l.Group] = true
	}
	ns := NewNamespace()
	owners := map[string]op.SessionID{}
	for d := range h.Replay(ns) {
		for _, e := range d.Events {
			owner := owners[e.Path]
			switch {
			case !watched[op.Parent(e.Path)]:
			case e.Type == op.Created:
				owners[e.Path] = ns.nodes[e.Path].owner
			case e.Type == op.Deleted && owner != d.Request.Session && ns.sessions[owner] != nil && ns.missing(e.Path):
				return fmt.Errorf("%s was deleted at zxid %d, but its session %v hasn't ended or requested it", e.Path, e.Zxid, owner)
			}
		}
	}
	return nil
}

// Groups checks that watchers of groups and services receive the exact members at the reported zxid, never an older
// state than before, and the latest state if the history has recovered.
func Groups(h *History) error {
	at := map[op.Zxid][]*Listing{}
	last := map[int]*Listing{}
	for _, l := range h.Small.Listings {
		if before := last[l.Watcher]; before != nil && l.Zxid < before.Zxid {
			return fmt.Errorf("watcher %d saw %s as of zxid %d after %d", l.Watcher, l.Group, l.Zxid, before.Zxid)
		}
		at[l.Zxid] = append(at[l.Zxid], l)
		last[l.Watcher] = l
	}
	ns := NewNamespace()
	for d := range h.Replay(ns) {
		if !d.Fresh {
			continue
		}
		for _, l := range at[ns.Zxid()] {
			if now := ns.group(l); !slices.Equal(l.Members, now) {
				return fmt.Errorf("watcher %d saw [%s] in %s at zxid %d, but the members were [%s]", l.Watcher, strings.Join(l.Members, ", "), l.Group, l.Zxid, strings.Join(now, ", "))
			}
		}
	}
	for _, l := range last {
		if now := ns.group(l); l.Open && !h.Recovery.Equal.Never() && !slices.Equal(l.Members, now) {
			return fmt.Errorf("watcher %d saw [%s] in %s last, but the final members are [%s]", l.Watcher, strings.Join(l.Members, ", "), l.Group, strings.Join(now, ", "))
		}
	}
	return nil
}

// group returns the members that a watcher should have received.
func (n *Namespace) group(l *Listing) (members []string) {
	for _, id := range n.nodes[l.Group].children {
		at := n.nodes[op.Join(l.Group, id)]
		if l.Passing && !strings.Contains(string(at.data), `"status":"passing"`) {
			continue
		}
		members = append(members, id+" "+at.owner.String())
	}
	return members
}
