package journal

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/coord-kv/coord/op"
)

const groups = 64

// group has the lanes of some top-level directories. The first lane is that of the root, and each other one comes after that of its
// parent. A record goes to the deepest lane that its path is in at that time, and stays there. So the records of a node can be in the
// lanes of all its ancestors.
//
// A lane ends only when the journal is emptied. Its subtree may have become a quiet one, whose history must stay.
type group []*lane

// The limits of the lanes in a group. A scan can need a segment of each in memory.
const (
	maxLanes  = 24
	deepLanes = 16 // then only the first two levels of the tree get more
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
	for !op.Within(path, g[i].dir) {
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

// count notes a record that has gone to l. A child of l.dir gets its own lane when it has written a segment of the lane's latest 16.
func (g *group) count(l *lane, path string, bytes, segmentBytes int) {
	t, weight := &l.traffic, int32(min(bytes, segmentBytes/16)) // a few large values don't make a subtree busy
	if int(t.total) >= 16*segmentBytes {
		*t = traffic{}
	}
	t.total += weight
	if len(path) == len(l.dir) {
		return
	}
	start := len(strings.TrimSuffix(l.dir, "/")) + 1
	name, hash := hashName(path[start:])
	n := &t.children[hash>>8%uint32(len(t.children))] // the low bits have chosen the group
	*n += weight
	if int(*n) < segmentBytes {
		return
	}
	*n = 0
	if dir := path[:start+len(name)]; len(*g) < deepLanes || (len(*g) < maxLanes && op.Depth(dir) <= 2) {
		*g = append(*g, &lane{dir: strings.Clone(dir)})
	}
}

func (g group) size() (bytes int64) {
	for _, l := range g {
		bytes += l.size
	}
	return bytes
}

// largest returns the largest lane of the largest group. So more lanes don't get an application more space.
func (j *Journal) largest() *lane {
	g := slices.MaxFunc(j.groups[:], func(a, b group) int { return cmp.Compare(a.size(), b.size()) })
	return slices.MaxFunc(g, func(a, b *lane) int { return cmp.Compare(a.size, b.size) })
}
