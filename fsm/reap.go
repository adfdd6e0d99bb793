package fsm

import (
	"cmp"
	"strings"

	"github.com/coord-kv/coord/fsm/tree"
	"github.com/coord-kv/coord/op"
)

// due is the time from which an empty node can be reaped. For a container that never had a child, it is the time of
// creation.
type due struct {
	age  uint64
	path string
}

func compareDues(a, b due) int {
	if c := cmp.Compare(a.age, b.age); c != 0 {
		return c
	}
	return strings.Compare(a.path, b.path)
}

// dueAge returns from when an empty node can be reaped: a container that had a child at once or after its delay, a TTL node when
// its data is older than the TTL. For a container that never had a child, it returns the time of creation and true for
// neverUsed, because Limits.ContainerUnused can change.
func (n *node) dueAge() (age uint64, neverUsed, ok bool) {
	switch {
	case (n.kind != op.Container && n.kind != op.TTL) || n.children() > 0:
		return 0, false, false
	case n.kind == op.TTL:
		return n.rare.touched + n.rare.ttl + 1, false, true
	case n.rare.implicit:
		return n.rare.touched + leftoverTTL + 1, false, true
	case n.creates() > 0 && n.rare.delayed:
		return n.rare.touched + containerDelay, false, true
	case n.creates() > 0:
		return 0, false, true
	}
	return n.rare.touched, true, true
}

// schedule adds a node to the index of nodes to reap, if it can be reaped at some time in its present state. unschedule
// removes it.
func (m *machine) schedule(path string, n *node) {
	if age, neverUsed, ok := n.dueAge(); ok && !m.keptForQuota(path) && !m.awaitsChild(n) {
		index := m.reapIndex(n, neverUsed)
		*index, _ = index.Insert(&m.epoch, due{age, path})
	}
}

func (m *machine) unschedule(path string, n *node) {
	if age, neverUsed, ok := n.dueAge(); ok {
		index := m.reapIndex(n, neverUsed)
		*index, _ = index.Delete(&m.epoch, due{age, path})
	}
}

// reapIndex returns the part of the index that n belongs to.
func (m *machine) reapIndex(n *node, neverUsed bool) *tree.Set[due] {
	switch {
	case neverUsed:
		return &m.neverUsed
	case n.isLeftover():
		return &m.leftovers
	case onCalendar(n.kind, n.Key()):
		return &m.calendarDue
	}
	return &m.due
}

// canReap reports whether a node can be reaped now.
func (s *state) canReap(n *node) bool {
	if s.reapsByUse(n) {
		return !s.inUse(n)
	}

	age, neverUsed, ok := n.dueAge()
	if neverUsed {
		age += s.neverUsedTTL()
	}
	return ok && !s.awaitsChild(n) && age <= s.clockOf(n.kind, n.Key())
}

func (s *state) neverUsedTTL() uint64 { return uint64(s.limits.ContainerUnused.Milliseconds()) }

// Due is DueAt for a batch that comes extra milliseconds after the last one.
func (s *state) Due(extra uint64, max int) []string { return s.DueAt(&op.Batch{Age: extra}, max) }

// DueAt returns up to max paths of container and TTL nodes that can be reaped in the batch next. The cost is proportional to the
// number of results.
func (s *state) DueAt(next *op.Batch, max int) (paths []string) {
	collect := func(set *tree.Set[due], delay, now uint64) {
		for d := range set.Ascend(due{}) {
			if d.age+delay > now || len(paths) >= max {
				break
			}
			paths = append(paths, d.path)
		}
	}
	age, calendar := s.clocksAt(next)
	collect(&s.due, 0, age)
	collect(&s.calendarDue, 0, calendar.at(age))
	collect(&s.neverUsed, s.neverUsedTTL(), age)
	collect(&s.leftovers, 0, calendar.at(age))
	return paths
}

// reap deletes the nodes that can still be reaped. It stops at the limits on one request.
func (m *machine) reap(x *op.Reap) op.Result {
	var res op.Result
	for _, path := range x.Paths {
		n, ok := m.nodes.Get(path)
		if ok && m.reapsByUse(n) && m.inUse(n) {
			m.restartLeftover(path, n)
			continue
		}
		// The leader chose the paths from an earlier state. A write in between may have given the node a child or new data.
		if !ok || !m.canReap(n) || m.keptForQuota(path) {
			continue
		}
		if m.checkBudget(1, eventBytes(path)) != nil {
			break
		}
		if res.Count == 0 {
			m.zxid++
		}
		m.deleteSubtree([]treeNode{{path, n}})
		res.Count++
	}
	return res
}
