package journal

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/op"
)

const groups = 64

// group has the lanes of some top-level directories. The first lane is that of the root, and each other one comes after that of its
// parent. A record goes to the deepest lane that its path is in at that time, and stays there. So the records of a node can be in the
// lanes of all its ancestors.
//
// The first lanes that aren't idle have a share of the space each. The others are guests, of which
// only the most recently used ones take records. These roles follow from the order and the times of
// the lanes, so the index doesn't store them.
type group []*lane

// The limits of the lanes in a group. A scan can need a segment in memory for each lane that took
// records at the same time.
const (
	ownLanes   = 24  // with a share of their own: the root and 23 subtrees
	deepLanes  = 16  // then only the first two levels of the tree get a share, so deep subtrees can't take all
	openGuests = 8   // that take records
	maxLanes   = 128 // including closed ones, which still take memory and a place in the index
)

// hashName returns the name at the start of a relative path, and its hash by FNV-1a.
func hashName(path string) (name string, hash uint32) {
	h, i := uint32(2166136261), 0
	for ; i < len(path) && path[i] != '/'; i++ {
		h = (h ^ uint32(path[i])) * 16777619
	}
	return path[:i], h ^ h>>16
}

// groupOf returns the number of a path's group. Indexes on disk depend on it.
func groupOf(path string) int {
	_, hash := hashName(path[1:])
	return int(hash % groups)
}

// groupsOf returns the groups that have the records of a node or subtree.
func (j *Journal) groupsOf(path string, recursive bool) []group {
	if path == op.Root && recursive {
		return j.groups[:]
	}
	return j.groups[groupOf(path):][:1]
}

// lanes yields all lanes.
func (j *Journal) lanes() iter.Seq[*lane] { return slices.Values(slices.Concat(j.groups[:]...)) }

// laneOf returns the lane for a new record.
func (g group) laneOf(path string) *lane {
	i := len(g) - 1
	for g[i].closed || !op.Within(path, g[i].dir) {
		i--
	}
	return g[i]
}

// mayHave reports whether a lane can have records of a node or subtree.
func (l *lane) mayHave(path string, recursive bool) bool {
	return op.Within(path, l.dir) || (recursive && op.Within(l.dir, path))
}

// traffic counts the latest bytes of a lane by the children of its directory. Children with the same hash count together. That can
// give a lane to a quiet one, which does it no harm.
type traffic struct {
	total    int32
	children [128]int32
}

// count notes a record that has gone to l. It returns the child of l.dir that has now written a
// segment of the lane's latest 16, or "".
func (l *lane) count(path string, bytes, segmentBytes int) (busy string) {
	t, weight := &l.traffic, int32(min(bytes, segmentBytes/16)) // a few large values don't make a subtree busy
	if int(t.total) >= 16*segmentBytes {
		*t = traffic{}
	}
	t.total += weight
	if len(path) == len(l.dir) {
		return ""
	}
	start := len(strings.TrimSuffix(l.dir, "/")) + 1
	name, hash := hashName(path[start:])
	n := &t.children[hash>>8%uint32(len(t.children))] // the low bits have chosen the group
	*n += weight
	if int(*n) < segmentBytes {
		return ""
	}
	*n = 0
	return path[:start+len(name)]
}

// touch notes a change in the subtree of l.
func (l *lane) touch(m history.Moment) {
	for ; l != nil; l = l.parent {
		l.used = l.used.Max(m)
	}
}

// split gives a lane to dir, a busy child of the lane that has taken the latest record, unless the
// group is at a limit.
func (g *group) split(j *Journal, parent *lane, dir string) {
	guests := 0
	for _, l := range *g {
		if l.host != nil && l.used.Zxid == parent.used.Zxid {
			guests++
		}
	}
	if guests >= openGuests { // a scan reads the lanes of one zxid at the same time
		return
	}

	i := slices.IndexFunc(*g, func(l *lane) bool { return l.dir == dir })
	if i < 0 {
		if len(*g) >= maxLanes && !g.endOldest(j) {
			return
		}
		i = len(*g)
		*g = append(*g, &lane{dir: strings.Clone(dir), parent: parent})
	}

	(*g)[i].touch(parent.used)
	g.assignRoles(j)
}

// assignRoles decides which lanes are guests, and which of these are closed.
func (g group) assignRoles(j *Journal) {
	var guests []*lane
	own := 1 // the root
	for _, l := range g[1:] {
		l.host, l.closed = nil, false
		fits := own < deepLanes || (own < ownLanes && op.Depth(l.dir) <= 2)
		if fits && !l.idle(j.now) {
			own++
		} else {
			l.host = cmp.Or(l.parent.host, l.parent)
			guests = append(guests, l)
		}
	}

	slices.SortStableFunc(guests, func(a, b *lane) int { return cmp.Compare(b.used.Zxid, a.used.Zxid) })
	for _, l := range guests[min(openGuests, len(guests)):] {
		l.closed = true
		l.flush(j)
		if s := l.newest(); s != nil {
			s.closed = true
			j.setTail(s, nil)
		}
	}
}

// endOldest removes the least recently used lane that is idle, or closed and empty, and reports
// whether there was one. The parent inherits its horizon, which then also applies to the lane's
// quiet siblings. That is why even an empty lane stays until its place is needed.
func (g *group) endOldest(j *Journal) bool {
	unused := slices.DeleteFunc(slices.Clone(*g), func(l *lane) bool {
		over := l.idle(j.now) || (l.closed && len(l.segments) == 0)
		return !over || slices.ContainsFunc(*g, func(child *lane) bool { return child.parent == l })
	})
	if len(unused) == 0 {
		return false
	}

	l := slices.MinFunc(unused, func(a, b *lane) int { return cmp.Compare(a.used.Zxid, b.used.Zxid) })
	l.lose(j, len(l.segments), history.Horizon{Why: "the journal has given up an idle directory for a busy one"})
	h := l.horizon
	if 0 < h.Zxid && h.Zxid < j.latest.zxid {
		h.Zxid++ // the parent may have records of the lost zxid; see cursor.hides
	}
	l.parent.horizon = l.parent.horizon.Max(h)

	*g = slices.DeleteFunc(*g, func(x *lane) bool { return x == l })
	return true
}
