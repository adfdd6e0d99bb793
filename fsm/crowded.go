package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// This file chooses the leftovers that give way to a hard quota. Only the leader's proposal depends
// on it, and reap checks each node again, so it can change without a state version.
//
// A write marks the quotas that it finds crowded, and the leader searches only their subtrees, a
// part at a time. A sample of all leftovers would miss those of a small subtree, and an index by
// path would slow down every grant.
//
// The write doesn't delete leftovers itself, because the journal would have these deletions as its
// client's. And if they didn't count, a client could pass its quota by making them persistent.

// maxCandidates is the number of nodes of each sort that one search chooses from.
const maxCandidates = 16384

// amount is the size of nodes as a quota counts it.
type amount struct{ nodes, bytes int64 }

func (a *amount) add(n *node, sign int64) {
	a.nodes += sign
	a.bytes += sign * int64(n.dataLen)
}

// crowded reports whether three quarters of a limit are used. The last quarter takes the writes
// that come before the leader's deletions.
func crowded(used, limit int64) bool { return limit > 0 && used >= limit-limit/4 }

func crowds(q op.Quota, nodes, bytes int64) bool {
	return crowded(nodes, q.HardCount) || crowded(bytes, q.HardBytes)
}

// crowdedQuotas has the marked quotas. It isn't part of the state.
type crowdedQuotas struct {
	byPath map[string]*crowdedQuota
	turns  []*crowdedQuota
}

type crowdedQuota struct {
	path    string
	marked  bool   // since the search began
	refused amount // the growth of the last write that the quota has refused
	search  leftoverSearch
}

// markCrowded asks for a search below the quota at path.
func (m *machine) markCrowded(path string, refused amount) {
	// A queue has no leftovers, and a backlog is common.
	if queue, _ := splitQueue(path); queue != "" || m.stateVersion < stateversion.Leftovers {
		return
	}

	all := &m.crowded
	q := all.byPath[path]
	if q == nil {
		// A follower never searches, so the marks of deleted quotas would pile up.
		if all.byPath == nil || len(all.turns) > 2*m.quotas.Len() {
			*all = crowdedQuotas{byPath: map[string]*crowdedQuota{}}
		}
		q = &crowdedQuota{path: strings.Clone(path)}
		all.byPath[q.path], all.turns = q, append(all.turns, q)
	}
	q.marked, q.refused = true, cmp.Or(refused, q.refused)
}

// QuotaSurplus continues the search for nodes that a leader should reap now, so that they don't
// fill a hard quota. It visits at most that many nodes, and returns how many visits are left.
func (m *Machine) QuotaSurplus(visits int) (paths []string, left int) {
	return m.writer.quotaSurplus(visits)
}

func (m *machine) quotaSurplus(visits int) (paths []string, left int) {
	all := &m.crowded
	for turns := len(all.turns); turns > 0 && visits > 0 && len(paths) < maxCandidates; turns-- {
		q := all.turns[0]
		all.turns[0], all.turns = nil, all.turns[1:]
		visits--

		u, _ := m.Usage(q.path)
		needsRoom := crowds(u.Quota, u.Nodes+q.refused.nodes, u.Bytes+q.refused.bytes)
		idle := len(q.search.stack) == 0
		if !needsRoom || (idle && !q.marked) || m.leftovers.Len()+m.due.Len() == 0 {
			delete(all.byPath, q.path)
			continue
		}
		all.turns = append(all.turns, q)

		if idle {
			q.marked, q.search.stack = false, searchStart(q.path)
		}
		visits = q.search.advance(&m.state, visits)
		if len(q.search.stack) > 0 {
			break
		}

		chosen := m.giveWay(u, q.refused, &q.search)
		paths, q.search = append(paths, chosen...), leftoverSearch{}
		if len(chosen) > 0 {
			q.marked = true // their parents may be next
		}
		if limit, _ := exceeds(u.Quota, u.Nodes, u.Bytes, q.refused.nodes, q.refused.bytes); limit == 0 || len(chosen) == 0 {
			q.refused = amount{}
		}
	}
	return paths, visits
}

// excess returns how much of the leftovers should go for one limit. used includes them.
//
// Unless a write was refused, they stay while they take at most a third of the room that other data
// leaves. So a quota that other data has nearly filled still keeps some past holders.
func excess(limit, used, leftovers, refused int64) int64 {
	room := limit - (used - leftovers)
	switch {
	case limit == 0 || room <= 0: // no deletion would admit a write
		return 0
	case refused > 0 && refused <= room && used+refused > limit:
		return used + refused - limit
	case !crowded(used, limit) || leftovers <= room/3:
		return 0
	}
	// More than necessary goes, so that not every new lock causes a deletion.
	return min(used-(limit/2+limit/8), leftovers-room/4)
}

// giveWay returns the paths to reap after a complete search.
func (s *state) giveWay(u Usage, refused amount, found *leftoverSearch) []string {
	paths := found.due
	used := amount{u.Nodes - found.dueSize.nodes, u.Bytes - found.dueSize.bytes}
	other := amount{used.nodes - found.size.nodes, used.bytes - found.size.bytes}
	if limit, _ := exceeds(u.Quota, other.nodes, other.bytes, refused.nodes, refused.bytes); limit != 0 {
		refused = amount{} // it would be refused without any leftovers too
	}

	over := amount{
		excess(u.Quota.HardCount, used.nodes, found.size.nodes, refused.nodes),
		excess(u.Quota.HardBytes, used.bytes, found.size.bytes, refused.bytes),
	}
	if over.nodes <= 0 && over.bytes <= 0 {
		return paths
	}
	helps := func(n *node) bool { return over.nodes > 0 || (over.bytes > 0 && n.dataLen > 0) }

	// The order is that of surplus.go. But a directory doesn't wait for the history of its locks,
	// which is usually outside the quota. The records of a history have one worth, and keep their
	// order.
	candidates := slices.DeleteFunc(found.unchanged(s), func(n *node) bool { return !helps(n) })
	isTop := func(dir *node) bool { return s.keptForQuota(dir.Key()) }
	for _, c := range s.leastWorth(candidates[:(len(candidates)+1)/2], isTop) {
		if helps(c.node) {
			dirs := s.emptiedBy(c.node, isTop)
			paths = append(append(paths, c.node.Key()), dirs...)
			over.add(c.node, -1)
			over.nodes -= int64(len(dirs))
		}
	}
	return paths
}
