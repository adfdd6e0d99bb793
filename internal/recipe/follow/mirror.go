package follow

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Mirror keeps a copy of a node and its children, and a decoded value for each of them. For a change, it reads and
// decodes only the nodes that the events name. Only one goroutine at a time may use it.
//
// Each result is the state at one position, without the nodes that the caller may not read. A Mirror reads everything
// again after a gap in the events, a lost connection, a change of rights, or changes of a large part of the nodes.
//
// Limitations: in a stat, the fields about children and the ACL are as of the node's last read, not of the position.
// A state that was read without a recipe.Copier's watch, and needs several pages, may mix several positions.
//
// The order of calls is NewMirror, optionally Eventual, then Next any number of times, and Close. Next takes steps until the
// values have changed. Each step does what the current state says, and its outcome leads to the next state: see state.go. The
// steps share three things:
//
//   - the watch, which step opens and enter closes;
//   - the draft, which collects events and reads until they make a complete state;
//   - the copy, which only replace and publish change. It outlives errors and watches, so a reload decodes only what has changed.
type Mirror[T any] struct{ untyped mirror }

// mirror does the work of a Mirror. It isn't generic, because Go compiles the methods of a generic
// type again in each package that can reach it.
type mirror struct {
	source
	decode func(*op.Node) *entry

	state   state
	first   state          // before the first Next, and after Close
	updates recipe.Updates // the watch; valid if state.watches()
	draft   draft          // valid in the states following and reading

	// The copy.
	entries []*entry // sorted by path
	at      op.Zxid  // of entries
	loaded  bool     // entries has a state
	fresh   bool     // Next hasn't returned these values yet
}

// entry is a node of the copy.
type entry struct {
	node     op.Node
	value    any // a *T
	selected bool
}

// NewMirror returns a Mirror of the nodes that f covers, whose scope is Exact or Children. decode returns the value of
// a node, or false to leave the node out. It must not change the node.
func NewMirror[T any](c recipe.Conn, f watch.Filter, decode func(*op.Node) (T, bool)) *Mirror[T] {
	f.Types = watch.Copy
	toEntry := func(n *op.Node) *entry {
		var e struct { // one allocation for both
			entry
			decoded T
		}
		e.node, e.value = *n, &e.decoded
		e.decoded, e.selected = decode(&e.node)
		return &e.entry
	}

	return &Mirror[T]{mirror{source: source{c, f}, decode: toEntry, state: opening, first: opening}}
}

// Eventual lets the first state come from any member, even if there is no majority. Call it before Next.
func (m *Mirror[T]) Eventual() { m.untyped.state, m.untyped.first = peeking, peeking }

// Next returns the current values in the order of their paths, and their position. Each later call waits until a
// selected node has changed. The caller owns the slice, but what the values refer to is shared with later results.
// The error is that of ctx or of a read, or session_expired if the connection's session has ended. After an error, Next
// can be called again.
func (m *Mirror[T]) Next(ctx context.Context) ([]T, op.Zxid, error) {
	if err := m.untyped.advance(ctx); err != nil {
		return nil, 0, err
	}

	values := make([]T, 0, len(m.untyped.entries))
	for _, e := range m.untyped.entries {
		if e.selected {
			values = append(values, *e.value.(*T))
		}
	}
	return values, m.untyped.at, nil
}

// advance takes steps until the copy has values that Next hasn't returned.
func (m *mirror) advance(ctx context.Context) error {
	ctx, cancel := During(ctx, m.conn)
	defer cancel()
	for !m.fresh {
		o, err := m.step(ctx)
		if err != nil {
			if lost := Lost(m.conn); lost != nil {
				return lost
			}
			o = outcomeOf(err, ctx.Err() != nil)
		}
		m.enter(m.state.after(o))
		if o == interrupted || o == failed {
			return err
		}
	}
	m.fresh = false
	return nil
}

// step makes one round of requests, or waits for one update. With an error, the outcome means nothing.
func (m *mirror) step(ctx context.Context) (_ outcome, err error) {
	switch m.state {
	case peeking:
		return done, m.load(ctx, op.Eventual)
	case polling:
		return done, m.load(ctx, op.Linearizable)
	case opening:
		m.updates, err = m.open(ctx, m.loaded)
		return done, err
	case reading:
		return m.readChanged(ctx)
	default: // starting and following
		return m.receive(ctx)
	}
}

// enter changes the state, and closes the watch if the new state has none.
func (m *mirror) enter(next state) {
	if m.state.watches() && !next.watches() {
		m.updates.Close()
		m.updates = nil
	}
	m.state = next
}

// load reads all nodes without a watch.
func (m *mirror) load(ctx context.Context, level op.Level) error {
	all, err := m.list(ctx, level, true)
	if err == nil {
		m.replace(all)
	}
	return err
}

// receive waits for the next update. Any update may have all nodes, because a watch begins again after a lost connection.
func (m *mirror) receive(ctx context.Context) (outcome, error) {
	u, err := m.updates.Next(ctx)
	switch {
	case err != nil:
		return failed, err
	case u.Whole:
		m.replace(u)
		m.draft = newDraft(m.at)
		return done, nil
	case !m.draft.add(u.Events, u.Zxid):
		return needsReload, nil
	}
	return m.settle(), nil
}

// readChanged reads the unread nodes into the draft.
func (m *mirror) readChanged(ctx context.Context) (outcome, error) {
	paths := m.draft.unread()
	if !m.draft.spend(len(paths), len(m.entries)) {
		return needsReload, nil
	}
	results, errs := m.getAll(ctx, paths, m.draft.pos)
	for i, path := range paths {
		if is(errs[i], op.Denied) { // the whole state shows whether only this node is hidden now
			return needsReload, nil
		}
		if err := m.draft.read(path, results[i], errs[i]); err != nil {
			return failed, err
		}
	}
	return m.settle(), nil
}

// settle publishes the draft if it is complete. Otherwise it says what the draft needs.
func (m *mirror) settle() outcome {
	switch {
	case len(m.draft.changes) == 0:
	case len(m.draft.unread()) > 0:
		return needsReads
	case m.draft.missesEvent():
		return needsReload
	case m.draft.awaitsEvent():
	case !m.keepsTop():
		return needsReload // it may exist and be hidden from the caller, which is an error and not an empty state
	default:
		m.publish()
	}
	return done
}

// keepsTop reports whether the copy has the top node after the draft's changes.
func (m *mirror) keepsTop() bool {
	if c := m.draft.changes[m.filter.Path]; c != nil {
		return !c.deleted
	}
	_, found := m.find(m.filter.Path)
	return found
}

// publish moves a complete draft into the copy.
func (m *mirror) publish() {
	for path, c := range m.draft.changes {
		i, found := m.find(path)
		if found {
			m.fresh = m.fresh || m.entries[i].selected
		}
		switch {
		case c.deleted && found:
			m.entries = slices.Delete(m.entries, i, i+1)
		case c.deleted:
		case found:
			m.entries[i] = m.newEntry(c.node)
		default:
			m.entries = slices.Insert(m.entries, i, m.newEntry(c.node))
		}
	}
	m.at = m.draft.pos
	m.draft = newDraft(m.at)
}

// replace makes a whole state the copy: every complete read ends here. It keeps the values of the nodes that haven't changed.
func (m *mirror) replace(all recipe.Update) {
	entries := make([]*entry, 0, len(all.Nodes))
	for _, n := range readable(all.Nodes) {
		i, found := m.find(n.Path)
		if found && m.sameStat(&n, &m.entries[i].node) && bytes.Equal(n.Data, m.entries[i].node.Data) {
			entries = append(entries, m.entries[i])
		} else {
			entries = append(entries, m.newEntry(&n))
		}
	}
	m.fresh = m.fresh || !m.loaded || countSelected(entries) != countSelected(m.entries)
	m.entries, m.at = entries, all.Zxid
	m.loaded = true
}

// newEntry decodes a node that is new or has changed, and notes if that changes the values.
func (m *mirror) newEntry(n *op.Node) *entry {
	e := m.decode(n)
	m.fresh = m.fresh || e.selected
	return e
}

func (m *mirror) find(path string) (int, bool) {
	return slices.BinarySearchFunc(m.entries, path, func(e *entry, path string) int { return strings.Compare(e.node.Path, path) })
}

// sameStat reports whether two nodes have the same path and the same last change. For a child, it also matters whether
// it has children, because it then isn't a value of a configuration.
func (m *mirror) sameStat(a, b *op.Node) bool {
	sameChange := a.Path == b.Path && a.Stat.Mzxid == b.Stat.Mzxid && a.Stat.Mtime == b.Stat.Mtime
	return sameChange && (a.Path == m.filter.Path || (a.Stat.NumChildren == 0) == (b.Stat.NumChildren == 0))
}

// Current reports whether the last result of Next is the state of a linearizable read. It reads stats, but no data.
func (m *Mirror[T]) Current(ctx context.Context) (bool, error) { return m.untyped.current(ctx) }

func (m *mirror) current(ctx context.Context) (bool, error) {
	all, err := m.list(ctx, op.Linearizable, false)
	if err != nil {
		return false, err
	}
	same := func(n op.Node, e *entry) bool { return m.sameStat(&n, &e.node) }
	return m.loaded && slices.EqualFunc(readable(all.Nodes), m.entries, same), nil
}

// Close ends the watch and drops the copy. If the Mirror is used again, Next starts with the current values.
func (m *Mirror[T]) Close() { m.untyped.close() }

func (m *mirror) close() {
	m.enter(m.first)
	m.entries = nil
	m.loaded, m.fresh = false, false
}

// readable removes the nodes that the caller may not read.
func readable(nodes []op.Node) []op.Node {
	return slices.DeleteFunc(nodes, func(n op.Node) bool { return n.Unreadable() })
}

func countSelected(entries []*entry) (n int) {
	for _, e := range entries {
		if e.selected {
			n++
		}
	}
	return n
}
