package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/op"
)

// leftoverSearch walks a subtree in steps. The state may change between them, so its sizes are
// estimates.
type leftoverSearch struct {
	stack []searchPosition // empty before and after the walk

	due     []string // would be reaped within a second anyway, such as the directories of free locks
	dueSize amount

	// Apart, because many empty directories must not hide what takes the bytes.
	empty, withData []candidate
	size            amount // of all leftovers, with the directories that lead to them
}

// searchPosition is the next child of dir after a name. Only names with the prefix count.
type searchPosition struct{ dir, after, prefix string }

// searchStart returns the stack with which the search below a quota begins.
func searchStart(quota string) []searchPosition {
	path, isPrefix := rulekey.Split(quota)
	stack := []searchPosition{{dir: path}}
	if isPrefix {
		stack = append(stack, searchPosition{dir: op.Parent(path), after: op.Base(path), prefix: op.Base(path)})
	}
	return stack
}

type candidate struct {
	path    string
	changed op.Zxid
}

func candidateOf(n *node) candidate { return candidate{n.Key(), max(n.mzxid, n.pzxid())} }

// advance visits up to that many nodes, and returns how many visits are left.
func (f *leftoverSearch) advance(s *state, visits int) int {
walk:
	for len(f.stack) > 0 {
		at := &f.stack[len(f.stack)-1]
		if dir, ok := s.nodes.Get(at.dir); ok && dir.children() > 0 {
			for name := range dir.dir().names.After(at.after) {
				if !strings.HasPrefix(name, at.prefix) {
					break
				}
				if visits == 0 {
					return 0
				}
				visits--
				at.after = name

				n, ok := s.nodes.table.Get(op.Join(at.dir, name))
				if !ok { // a packed leaf, which is persistent
					continue
				}
				f.visit(s, n)
				if n.children() > 0 {
					f.stack = append(f.stack, searchPosition{dir: n.Key()})
					continue walk
				}
			}
		}
		f.stack = f.stack[:len(f.stack)-1]
	}
	return visits
}

func (f *leftoverSearch) visit(s *state, n *node) {
	switch path := n.Key(); {
	case n.kind == op.Persistent, s.keptForQuota(path):
	case n.children() > 0:
		if n.extra().implicit || (n.kind == op.Container && op.Within(path, locknode.HistoryDir)) {
			f.size.add(n, 1)
		}
	case !s.canReap(n):
	case !n.isLeftover():
		f.dueSize.add(n, 1)
		if len(f.due) < maxCandidates {
			f.due = append(f.due, path)
		}
	default:
		f.size.add(n, 1)
		list := &f.empty
		if n.dataLen > 0 {
			list = &f.withData
		}
		*list = append(*list, candidateOf(n))
		if len(*list) == 2*maxCandidates {
			*list = oldest(*list)
		}
	}
}

func oldest(all []candidate) []candidate {
	slices.SortFunc(all, func(a, b candidate) int { return cmp.Compare(a.changed, b.changed) })
	return all[:min(len(all), maxCandidates)]
}

// unchanged returns the candidates that nobody has used since their visit: first the empty ones,
// then the others, each from the oldest on.
func (f *leftoverSearch) unchanged(s *state) (all []*node) {
	for _, c := range slices.Concat(oldest(f.empty), oldest(f.withData)) {
		if n, ok := s.nodes.Get(c.path); ok && n.isLeftover() && candidateOf(n) == c {
			all = append(all, n)
		}
	}
	return all
}
