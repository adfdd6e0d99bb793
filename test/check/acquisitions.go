package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/op"
)

// Turn is a client's attempt to acquire a lock or to win an election. It was successful if Told isn't Never.
type Turn struct {
	Client  int
	Dir     string
	Leads   bool    // an election; otherwise a lock
	Rule    op.Rule // rule of the lock
	Session op.SessionID
	AtLeast time.Duration // minimum hold time
	Owner   string        // owner of the lock, which is the same in all turns of a session
	Delay   time.Duration // how long the lock is reserved for its owner if the session ends without being closed

	Asked Moment
	Ended Moment // when the attempt ended: granted, cancelled or failed
	Lost  Moment // when the client considered its session lost

	Told    Moment  // when the client was told that it was granted
	Path    string  // path of its node
	Token   op.Zxid // for an election, the term
	Granted op.Zxid // the state on which the grant is based
}

func (t *Turn) String() string {
	what := "lock"
	if t.Leads {
		what = "election"
	}
	return fmt.Sprintf("client %d in %v, granted the %s %s at zxid %d with token %d", t.Client, t.Session, what, t.Dir, t.Granted, t.Token)
}

// exclusive reports whether the lock is exclusive. Only the tokens of exclusive locks must increase.
func (t *Turn) exclusive() bool { return !t.Rule.Shared && t.Rule.Slots <= 1 }

// excludes reports whether two turns in the same directory can't hold at the same time. For semaphores, this doesn't
// depend on pairs.
func (t *Turn) excludes(o *Turn) bool {
	return t.Rule.Slots <= 1 && o.Rule.Slots <= 1 && (t.exclusive() || o.exclusive())
}

// granted returns the successful turns in the order of their grants.
func (h *History) granted() []*Turn {
	turns := slices.DeleteFunc(slices.Clone(h.Turns), func(t *Turn) bool { return t.Told.Never() })
	slices.SortStableFunc(turns, func(a, b *Turn) int { return cmp.Compare(a.Granted, b.Granted) })
	return turns
}

// span is the time during which a node existed.
type span struct{ from, to op.Zxid } // zxid of its creation and its deletion, or 0 if it still exists

// spans returns the span of the numbered node of each turn.
func (h *History) spans() map[string]span {
	all := map[string]span{}
	for _, t := range h.granted() {
		all[t.Path] = span{}
	}
	for d := range h.Replay(NewNamespace()) {
		for _, e := range d.Events {
			s, ok := all[e.Path]
			switch {
			case !ok:
			case e.Type == op.Created:
				all[e.Path] = span{from: e.Zxid}
			case e.Type == op.Deleted:
				all[e.Path] = span{s.from, e.Zxid}
			}
		}
	}
	return all
}

// Grants checks each grant in the state on which it is based: the client's node existed, its session hadn't ended, and
// no node before it in the queue excluded it.
func Grants(h *History) error {
	turns := h.granted()
	ns := NewNamespace()
	for d := range h.Replay(ns) {
		for ; d.Fresh && len(turns) > 0 && turns[0].Granted <= ns.Zxid(); turns = turns[1:] {
			if why := ns.whyNotGranted(turns[0]); turns[0].Granted < ns.Zxid() || why != "" {
				return fmt.Errorf("%v, but %s", turns[0], cmp.Or(why, "nothing was decided there"))
			}
		}
	}
	if len(turns) > 0 {
		return fmt.Errorf("%v, which isn't in the log", turns[0])
	}
	return nil
}

// whyNotGranted returns why a turn can't have been granted in this state, or "".
func (n *Namespace) whyNotGranted(t *Turn) string {
	at, ok := n.nodes[t.Path]
	switch {
	case !ok:
		return "its node didn't exist"
	case at.owner != t.Session || n.sessions[t.Session] == nil:
		return "the session had ended, or its node was another's"
	case t.Leads && (n.nodes[t.Dir].mzxid != t.Token || n.terms[t.Dir].node != op.Base(t.Path)):
		return "the term was another's"
	case !t.Leads && at.czxid != t.Token:
		return fmt.Sprintf("its node was made by %d", at.czxid)
	}
	before, writers := 0, 0
	for _, s := range n.numberedChildren(t.Dir) {
		if s.name == op.Base(t.Path) {
			break
		}
		before++
		if !s.shared {
			writers++
		}
	}
	if (t.Rule.Shared && writers > 0) || (!t.Rule.Shared && before >= int(max(1, t.Rule.Slots))) {
		return fmt.Sprintf("%d were before it in the queue, %d of them exclusive", before, writers)
	}
	return ""
}

// Exclusion checks that turns that exclude each other never held at the same zxid. A turn holds from its grant to the
// deletion of its node. The check doesn't use the order of the queue, so it is independent of the state machine's rule
// for grants.
func Exclusion(h *History) error {
	spans := h.spans()
	holding := map[string][]*Turn{}
	for _, t := range h.granted() {
		others := slices.DeleteFunc(holding[t.Dir], func(o *Turn) bool {
			end := spans[o.Path].to
			return end != 0 && end <= t.Granted
		})
		for _, o := range others {
			if t.excludes(o) {
				return fmt.Errorf("%v, while it was held by %v", t, o)
			}
		}
		if slots := int(t.Rule.Slots); slots > 0 && len(others) >= slots {
			return fmt.Errorf("%v, while %d held its %d slots", t, len(others), slots)
		}
		holding[t.Dir] = append(others, t)
	}
	return nil
}

// Tokens checks that the tokens of exclusive locks and the terms of elections increase in the order of the grants, so
// they are also unique.
func Tokens(h *History) error {
	last := map[string]*Turn{}
	for _, t := range h.granted() {
		if !t.exclusive() {
			continue
		}
		if o := last[t.Dir]; o != nil && t.Token <= o.Token {
			return fmt.Errorf("%v after %v", t, o)
		}
		last[t.Dir] = t
	}
	return nil
}

// Fair checks that turns that exclude each other are granted in the order in which their nodes were created. A client
// that moves to the end of the queue has a new node.
func Fair(h *History) error {
	spans := h.spans()
	latest := map[string][]*Turn{}
	for _, t := range h.granted() {
		for _, o := range latest[t.Dir] {
			if t.excludes(o) && spans[t.Path].from < spans[o.Path].from {
				return fmt.Errorf("%v, who joined at %d, after %v, who joined at %d", t, spans[t.Path].from, o, spans[o.Path].from)
			}
		}
		latest[t.Dir] = append(latest[t.Dir], t)
	}
	return nil
}

// Kept checks that no exclusive lock is granted before the minimum hold time of its previous holder is over, measured
// by the age of the state. Only breaking the lock ends that time early; releasing it or losing the session doesn't.
func Kept(h *History) error {
	turns := h.granted()
	until := map[string]uint64{}
	ns := NewNamespace()
	for d := range h.Replay(ns) {
		for _, e := range d.Events {
			if dir, ok := strings.CutSuffix(e.Path, "/at-least"); ok && e.Type == op.Deleted && breaks(d) {
				delete(until, dir)
			}
		}
		for ; d.Fresh && len(turns) > 0 && turns[0].Granted <= ns.Zxid(); turns = turns[1:] {
			t := turns[0]
			if t.exclusive() && ns.age < until[t.Dir] {
				return fmt.Errorf("%v, but the minimum hold time of the previous holder had %d ms left", t, until[t.Dir]-ns.age)
			}
			if t.AtLeast > 0 {
				until[t.Dir] = ns.age + uint64(t.AtLeast.Milliseconds())
			}
		}
	}
	return nil
}

// Late checks that no client was told about a grant after it considered its session lost.
func Late(h *History) error {
	for _, t := range h.granted() {
		if !t.Lost.Never() && t.Lost.Order < t.Told.Order {
			return fmt.Errorf("%v, was told so at %v, after its session was lost at %v", t, t.Told.At, t.Lost.At)
		}
	}
	return nil
}

// Remembered checks that no client waits forever after the faults. The history continues for longer than any client
// holds anything, so at the end each client must have been granted its turn, have given up, or have lost its session.
func Remembered(h *History) error {
	if h.Recovery.Equal.Never() {
		return nil
	}
	for _, t := range h.Turns {
		if t.Ended.Never() {
			return fmt.Errorf("client %d in %v still waits for %s at %v, since %v", t.Client, t.Session, t.Dir, h.Recovery.End.At, t.Asked.At)
		}
	}
	return nil
}

// Sighting is a leader reported to an observer. Token is 0 if there was none.
type Sighting struct {
	Observer int
	Dir      string
	Token    op.Zxid
}

// Sightings checks that observers receive only existing terms, in increasing order.
func Sightings(h *History) error {
	terms := map[string]map[op.Zxid]bool{}
	for d := range h.Replay(NewNamespace()) {
		ops, _ := made(d.Request.Op, &d.Result)
		for _, o := range ops {
			if x, ok := o.(*op.Lead); ok && d.Result.Err == nil {
				if terms[x.Dir] == nil {
					terms[x.Dir] = map[op.Zxid]bool{}
				}
				terms[x.Dir][d.Result.Zxid] = true
			}
		}
	}
	last := map[int]op.Zxid{}
	for _, s := range h.Sightings {
		switch {
		case s.Token == 0:
			continue
		case !terms[s.Dir][s.Token]:
			return fmt.Errorf("observer %d saw the term %d of %s, which isn't in the log", s.Observer, s.Token, s.Dir)
		case s.Token < last[s.Observer]:
			return fmt.Errorf("observer %d saw the term %d of %s after %d", s.Observer, s.Token, s.Dir, last[s.Observer])
		}
		last[s.Observer] = s.Token
	}
	return nil
}
