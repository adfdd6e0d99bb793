package follow

import (
	"bytes"
	"context"
	"errors"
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
type Mirror[T any] struct {
	source
	decode   func(*op.Node) (T, bool)
	eventual bool

	entries []*entry[T] // sorted by path
	at      op.Zxid     // of entries
	loaded  bool        // entries has a state
	fresh   bool        // Next hasn't returned these values yet

	updates recipe.Updates // nil before they are opened, and after an error
	draft   *draft         // nil until the updates have brought a whole state
}

// entry is a node of the copy.
type entry[T any] struct {
	node     op.Node
	value    T
	selected bool
}

// NewMirror returns a Mirror of the nodes that f covers, whose scope is Exact or Children. decode returns the value of
// a node, or false to leave the node out. It must not change the node.
func NewMirror[T any](c recipe.Conn, f watch.Filter, decode func(*op.Node) (T, bool)) *Mirror[T] {
	f.Types = watch.Copy
	return &Mirror[T]{source: source{c, f}, decode: decode}
}

// Eventual lets the first state come from any member, even if there is no majority. Call it before Next.
func (m *Mirror[T]) Eventual() { m.eventual = true }

// Next returns the current values in the order of their paths, and their position. Each later call waits until a
// selected node has changed. The caller owns the slice, but what the values refer to is shared with later results.
// The error is that of ctx or of a read, or session_expired if the connection's session has ended. After an error, Next
// can be called again.
func (m *Mirror[T]) Next(ctx context.Context) ([]T, op.Zxid, error) {
	ctx, cancel := During(ctx, m.conn)
	defer cancel()
	for !m.fresh {
		switch err := m.step(ctx); {
		case err == nil:
		case Lost(m.conn) != nil:
			return nil, 0, Lost(m.conn)
		case err == errReload, is(err, op.HistoryGone), is(err, op.ClusterChanged):
			m.closeUpdates()
		case is(err, op.FutureZxid) && m.draft != nil: // a member of release 0.4 may answer so when its cluster has replaced ours
			m.closeUpdates()
		case ctx.Err() != nil:
			return nil, 0, err
		default:
			m.closeUpdates()
			return nil, 0, err
		}
	}
	m.fresh = false
	values := make([]T, 0, len(m.entries))
	for _, e := range m.entries {
		if e.selected {
			values = append(values, e.value)
		}
	}
	return values, m.at, nil
}

// step makes one request, or waits for one update. If ctx ends, the next step continues at the same point.
func (m *Mirror[T]) step(ctx context.Context) (err error) {
	switch {
	case m.eventual && !m.loaded:
		return m.load(ctx, op.Eventual)
	case m.updates == nil:
		m.updates, err = m.open(ctx, m.loaded)
		return err
	case m.draft == nil || len(m.draft.changes) == 0:
		return m.receive(ctx)
	}
	if paths := m.draft.unread(); len(paths) > 0 {
		return m.readChanged(ctx, paths)
	}
	complete, err := m.draft.complete()
	if err != nil {
		return err
	}
	if !complete {
		return m.receive(ctx)
	}
	return m.publish()
}

// load reads the state without a watch.
func (m *Mirror[T]) load(ctx context.Context, level op.Level) error {
	all, err := m.list(ctx, level, true)
	if err == nil {
		m.replace(all)
	}
	return err
}

// receive waits for the next update.
func (m *Mirror[T]) receive(ctx context.Context) error {
	u, err := m.updates.Next(ctx)
	switch {
	case m.draft == nil && is(err, op.HistoryGone): // the member has no room for the watch, but may answer reads
		m.closeUpdates()
		return m.load(ctx, op.Linearizable)
	case err != nil:
		return err
	case u.Whole:
		m.replace(u)
		m.beginDraft()
		return nil
	}
	return m.draft.add(u.Events, u.Zxid)
}

func (m *Mirror[T]) beginDraft() { m.draft = &draft{pos: m.at, changes: map[string]*change{}} }

// readChanged reads nodes into the draft.
func (m *Mirror[T]) readChanged(ctx context.Context, paths []string) error {
	if !m.draft.spend(len(paths), len(m.entries)) {
		return errReload
	}
	results, errs := m.getAll(ctx, paths, m.draft.pos)
	for i, path := range paths {
		if err := m.draft.read(path, results[i], errs[i]); err != nil {
			return err
		}
	}
	return nil
}

// publish moves a complete draft into the copy.
func (m *Mirror[T]) publish() error {
	if top := m.draft.changes[m.filter.Path]; top != nil && top.deleted {
		return errReload // it may be back and hidden, which is an error and not an empty state
	}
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
	if len(m.entries) > 0 && m.entries[0].node.Path != m.filter.Path { // the top node was created, and is hidden from the caller
		m.Close()
		return errReload
	}
	m.at = m.draft.pos
	m.beginDraft()
	return nil
}

// replace makes a whole state the copy. It keeps the values of the nodes that haven't changed.
func (m *Mirror[T]) replace(all recipe.Update) {
	entries := make([]*entry[T], 0, len(all.Nodes))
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
func (m *Mirror[T]) newEntry(n *op.Node) *entry[T] {
	e := &entry[T]{node: *n}
	e.value, e.selected = m.decode(&e.node)
	m.fresh = m.fresh || e.selected
	return e
}

func (m *Mirror[T]) find(path string) (int, bool) {
	return slices.BinarySearchFunc(m.entries, path, func(e *entry[T], path string) int { return strings.Compare(e.node.Path, path) })
}

// sameStat reports whether two nodes have the same path and the same last change. For a child, it also matters whether
// it has children, because it then isn't a value of a configuration.
func (m *Mirror[T]) sameStat(a, b *op.Node) bool {
	sameChange := a.Path == b.Path && a.Stat.Mzxid == b.Stat.Mzxid && a.Stat.Mtime == b.Stat.Mtime
	return sameChange && (a.Path == m.filter.Path || (a.Stat.NumChildren == 0) == (b.Stat.NumChildren == 0))
}

// Current reports whether the last result of Next is the state of a linearizable read. It reads stats, but no data.
func (m *Mirror[T]) Current(ctx context.Context) (bool, error) {
	all, err := m.list(ctx, op.Linearizable, false)
	if err != nil {
		return false, err
	}
	same := func(n op.Node, e *entry[T]) bool { return m.sameStat(&n, &e.node) }
	return m.loaded && slices.EqualFunc(readable(all.Nodes), m.entries, same), nil
}

// Close ends the watch and drops the copy. If the Mirror is used again, Next starts with the current values.
func (m *Mirror[T]) Close() {
	m.closeUpdates()
	m.entries = nil
	m.loaded, m.fresh = false, false
}

func (m *Mirror[T]) closeUpdates() {
	if m.updates != nil {
		m.updates.Close()
	}
	m.updates, m.draft = nil, nil
}

// readable removes the nodes that the caller may not read.
func readable(nodes []op.Node) []op.Node {
	return slices.DeleteFunc(nodes, func(n op.Node) bool { return n.Unreadable() })
}

func countSelected[T any](entries []*entry[T]) (n int) {
	for _, e := range entries {
		if e.selected {
			n++
		}
	}
	return n
}

func is(err error, code op.Code) bool { return errors.Is(err, &op.Error{Code: code}) }
