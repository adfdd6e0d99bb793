package fsm

import (
	"reflect"
	"slices"

	"github.com/coord-kv/coord/op"
)

// The part of the model that decides what passes a limit. It compares whole states. Random paths aren't those of coord's
// recipes, which testdata/scenarios/reserve.txt covers.

// size returns the number of nodes of a subtree, the size of their data, and that of their paths.
func (m *model) size(dir string) (nodes, data, paths int64) {
	for _, p := range m.below(dir) {
		nodes++
		data += int64(len(m.nodes[p].data))
		paths += int64(len(p))
	}
	return nodes, data, paths
}

// beyondQuotas writes. If a quota refuses that, it writes again without quotas, and keeps the result unless it is new work.
func (m *model) beyondQuotas(write func() op.Result) op.Result {
	before := m.copied()
	refusal := write()
	if m.stateVersion < 6 || refusal.Err == nil || refusal.Err.Code != op.QuotaExceeded {
		return refusal
	}
	m.noQuotas = true
	res := write()
	m.noQuotas = false
	for dir, q := range m.quotas {
		oldNodes, oldData, _ := before.size(dir)
		nodes, data, _ := m.size(dir)
		tooMany := q.HardCount > 0 && nodes > max(oldNodes, q.HardCount)
		tooLarge := q.HardBytes > 0 && data > max(oldData, q.HardBytes)
		if (tooMany || tooLarge) && m.quartersOfGrowth(&before, dir, m.stateVersion < 7) == 0 {
			res = refusal
		}
	}
	if res.Err != nil {
		*m = before
		return refusal
	}
	return res
}

// quarters returns how many quarters of a reserve a request may use.
func (m *model) quarters(r *op.Request) int64 {
	if m.stateVersion < 6 {
		return 0
	}
	switch x := r.Op.(type) {
	case *op.OpenSession:
		return 2
	case *op.Delete:
		if _, ok := m.nodes[x.Path]; !ok {
			return 1
		}
	case *op.Create, *op.Set, *op.SetACL, *op.Lead, *op.Txn:
		return m.quartersOfWrite(*r)
	}
	if isRead(r.Op) {
		return 1
	}
	return 4
}

func (m *model) quartersOfWrite(r op.Request) int64 {
	if _, ok := m.sessions[r.Session]; !ok {
		r.Session = 0
	}
	after := m.copied()
	err := after.decide(&r, 1<<62, m.limits.RequestBytes).Err
	events := after.events[len(m.events):]
	oldNodes, oldData, oldPaths := m.size("/")
	nodes, data, paths := after.size("/")
	grown := 256*(nodes-oldNodes) + data - oldData + paths - oldPaths
	switch {
	case err != nil && err.Code != op.NoNode && dataBytesOf(r.Op) > maxNote:
		return 0
	case len(events) == 0 && reflect.DeepEqual(m.quotas, after.quotas) && reflect.DeepEqual(m.nodes, after.nodes):
		return 1
	case len(events) == 0, grown < 0:
		return 4
	case grown == 0 && slices.ContainsFunc(events, func(e op.Event) bool { return e.Type == op.Deleted }):
		return 4
	}
	return after.quartersOfGrowth(m, "/", true)
}

// quartersOfGrowth is quarters for a request that has needed room below scope.
func (m *model) quartersOfGrowth(before *model, scope string, withNotes bool) int64 {
	last := map[string]op.EventType{}
	for _, e := range m.events[len(before.events):] {
		last[e.Path] = e.Type
	}
	quarters, notes := int64(4), 0
	for path, change := range last {
		old := before.nodes[path]
		n, exists := m.nodes[path]
		switch {
		case !exists && !withNotes:
		case !exists && old.kind == op.Ephemeral && op.Within(path, scope) && !before.claims(path, old):
			notes++
		case !exists:
		case change == op.ACLChanged || len(n.data) > maxNote:
			return 0
		case path == op.Root && len(n.data) == 0: // it takes no room
		case before.claims(path, n):
			quarters = 3
		case m.terms[path].token != m.zxid || !slices.ContainsFunc(before.below(path), before.inLineOf(path)):
			notes--
		}
	}
	if notes < 0 {
		return 0
	}
	return quarters
}

func (m *model) inLineOf(dir string) func(string) bool {
	return func(path string) bool { return op.Parent(path) == dir && m.nodes[path].numbered }
}

// claims reports whether n is the claim of an item.
func (m *model) claims(path string, n modelNode) bool {
	isItem := func(item string) bool {
		neighbours := item != path && op.Parent(op.Parent(item)) == op.Parent(op.Parent(path))
		return neighbours && op.Base(item) == op.Base(path) && m.nodes[item].kind != op.Ephemeral
	}
	return n.kind == op.Ephemeral && !n.numbered && endsInNumber(path) && slices.ContainsFunc(m.below("/"), isItem)
}
