package fsm

import (
	"cmp"
	"math/bits"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// This file chooses the leftovers that go early, because they exceed their share of max-data. Only
// the leader's proposal depends on it, so it can change without a state version.
//
// The newer half always stays: people ask about a lock that has just failed, and a script's next
// acquire looks for its release. Of the older half, those with the lowest worth go. Age alone would
// let a flood of orders push out a nightly lock, and worth alone would delete each order at once.
// With 1 GiB and 50 new names a second, the newer half is the last seven minutes.
//
// A nightly lock that begins during a flood is at first a name that was held once. It gets a
// history only if it is held clearly longer than the orders, and none if very many names recur.
//
// Both the size and the choice come from a sample. An exact index would slow down every grant, and
// a scan would stop the leader for seconds. The deletions come in batches, so a flood exceeds the
// share for a moment.

const (
	probeSize        = 64 // of the sample that shows whether a larger one is needed
	sampledPerChoice = 4  // half of a sample is too new, and half of the rest is worth more
)

// leftoverShare returns the bytes that leftovers may take beside other data. They give way to it,
// except for a small part: after the cluster was full, people want to know who held their locks.
//
// Other data far above the limit shows that the limit has fallen, perhaps by mistake, and then no
// deletion makes room for a write. Some bound must remain, because other is an estimate whose error
// grows with the leftovers.
func leftoverShare(maxData, other int64) int64 {
	if other-maxData > maxData/4 {
		return other
	}
	return max(min(maxData/8, (maxData-other)/2), maxData/64)
}

// Surplus returns about limit paths at most, which a leader should reap before they are due, so
// that past holders stay within their share of maxData. The cost is proportional to limit.
func (m *Machine) Surplus(maxData int64, limit int) []string {
	return m.writer.surplus(maxData, limit)
}

func (s *state) surplus(maxData int64, limit int) (paths []string) {
	if s.stateVersion < stateversion.Leftovers || maxData == 0 {
		return nil
	}
	if _, size := s.sampleLeftovers(probeSize); size <= leftoverShare(maxData, s.Size()-size) {
		return nil
	}

	// A little more than necessary goes, so that not every new lock causes a sample.
	sample, size := s.sampleLeftovers(sampledPerChoice * limit)
	excess := size - leftoverShare(maxData, s.Size()-size)/32*31

	chosen := map[*node]bool{}
	for _, c := range s.leastWorth(sample[:(len(sample)+1)/2], s.hasHistory) {
		if excess <= 0 || len(paths) >= limit {
			break
		}
		if chosen[c.node] {
			continue
		}
		for _, n := range append(s.earlierRecords(c.node), c.node) {
			if !chosen[n] {
				chosen[n] = true
				paths = append(paths, n.Key())
				paths = append(paths, s.emptiedBy(n, s.hasHistory)...)
				excess -= s.leftoverBytes(n)
			}
		}
	}
	return paths
}

// emptiedBy returns the directories that only n keeps, from the bottom up. They go in the same
// request, or a flood of deep paths would outrun the leader.
func (s *state) emptiedBy(n *node, stays func(dir *node) bool) (paths []string) {
	for {
		dir, _ := s.nodes.Get(op.Parent(n.Key()))
		ours := dir.extra().implicit || (n.isRecord() && dir.kind == op.Container)
		if !ours || dir.children() > 1 || stays(dir) {
			return paths
		}
		paths, n = append(paths, dir.Key()), dir
	}
}

// hasHistory reports whether the locks below dir have a history. Under max-data, dir stays as long.
func (s *state) hasHistory(dir *node) bool {
	_, ok := s.nodes.Get(locknode.HistoryDir + dir.Key())
	return ok
}

// sampleLeftovers returns up to count leftovers that aren't in use, oldest first, and estimates the
// size of all such nodes.
func (s *state) sampleLeftovers(count int) (sample []*node, size int64) {
	all := int64(s.leftovers.Len())
	parts := min(int64(count), all)
	for i := range parts {
		// One from each part. A fixed offset could fall in step with the names of a workload.
		const golden = 0x9e3779b97f4a7c15
		from, to := i*all/parts, (i+1)*all/parts
		offset, _ := bits.Mul64((uint64(s.zxid)+uint64(i))*golden, uint64(to-from))

		if n, _ := s.nodes.Get(s.leftovers.At(int(from) + int(offset)).path); !s.inUse(n) {
			sample = append(sample, n)
			size += (to - from) * s.leftoverBytes(n)
		}
	}
	return sample, size
}

// leftoverBytes returns the memory of n, with its part of the containers that it keeps.
func (s *state) leftoverBytes(n *node) int64 {
	const negligible = 1000 // sharers
	bytes := n.memory(n.Key())
	for sharers := int64(1); sharers < negligible; {
		n, _ = s.nodes.Get(op.Parent(n.Key()))
		if n.kind != op.Container {
			break
		}
		sharers *= int64(n.children())
		bytes += n.memory(n.Key()) / sharers
	}
	return bytes
}

// rated is a leftover with its worth.
type rated struct {
	node  *node
	worth op.Time
}

// leastWorth returns the lower half of the leftovers, in the order in which they should go.
// Directories come first.
func (s *state) leastWorth(leftovers []*node, stays func(dir *node) bool) (all []rated) {
	for _, n := range leftovers {
		if n.isRecord() {
			all = append(all, rated{n, s.historyWorth(op.Parent(n.Key()))})
			continue
		}
		if !stays(n) {
			all = append(all, rated{n, -1})
		}
	}

	slices.SortStableFunc(all, func(a, b rated) int { return cmp.Compare(a.worth, b.worth) })
	return all[:(len(all)+1)/2]
}

// historyWorth returns the time that a record of this history covers on average. That is little
// for a name that was used once, and for a busy one.
//
// From an hour on, the age of the history counts instead. Otherwise the locks of many users who
// come twice a week would push out a nightly lock that was there before them.
func (s *state) historyWorth(path string) op.Time {
	dir, _ := s.nodes.Get(path)
	if dir.sequence() == nil {
		return 0
	}

	records := dir.sequence().all
	first, _ := s.nodes.Get(op.Join(path, records.At(0).Name))
	last, _ := s.nodes.Get(op.Join(path, records.At(records.Len()-1).Name))
	if covered := (last.mtime - first.ctime) / op.Time(records.Len()); covered < op.Time(time.Hour.Milliseconds()) {
		return max(covered, 0)
	}
	return last.mtime - dir.ctime
}

// earlierRecords returns the records that go with n, so that its history gets no gap.
func (s *state) earlierRecords(n *node) (earlier []*node) {
	if !n.isRecord() {
		return nil
	}

	dir, looked := op.Parent(n.Key()), 0
	for sn := range s.Order(dir) {
		if sn.Czxid >= n.czxid || looked == maxHistory {
			break
		}
		looked++
		if r, _ := s.nodes.Get(op.Join(dir, sn.Name)); r.isRecord() && r.mzxid < n.mzxid && !s.inUse(r) {
			earlier = append(earlier, r)
		}
	}
	return earlier
}
