package fsm

import (
	"iter"
	"strings"

	"github.com/coord-kv/coord/fsm/tree"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// A slow checkpoint must keep neither the old table nor every replaced node in memory. So a walk runs ahead of the writer: it lists
// the nodes of the table in their order, and then drops the table. The writer drops each node that it has written.
//
// The walk advances in steps between the records. Whoever paces the writes thereby paces the walk too. Done at once, it would occupy
// a processor for a time that grows with the tree.
const (
	walkStep  = 1024 // nodes that the walk passes in one step
	walkSpeed = 16   // nodes that it passes for each written one
)

// nodeRecords yields the tree, parents before children and siblings in order. The sequence can be used once, and doesn't refer to s.
func (s *state) nodeRecords() iter.Seq[[]byte] {
	walk := &tableWalk{table: s.nodes.table, relative: s.stateVersion >= stateversion.RelativePaths}
	return walk.records
}

// tableWalk lists the nodes of the table in the order of a checkpoint.
type tableWalk struct {
	table    tree.Table[string, *node]
	relative bool // see appendPath
	found    []*node
	passed   int // number of names that it has read, including those of packed nodes
	pause    func(struct{}) bool

	paths []string // of siblings, which are looked up together
	text  []byte   // has their bytes
}

func (w *tableWalk) records(yield func([]byte) bool) {
	step, stop := iter.Pull(w.run)
	defer stop()
	writer := treeWriter{walk: w, step: step, yield: yield}
	writer.subtree(writer.next())
}

// run walks through the tree, and calls pause after each step.
func (w *tableWalk) run(pause func(struct{}) bool) {
	root, _ := w.table.Get(op.Root)
	w.found = make([]*node, 0, w.table.Len())
	w.pause = pause
	w.subtree(root)
	w.table = tree.Table[string, *node]{}
}

func (w *tableWalk) subtree(n *node) bool {
	w.found = append(w.found, n)
	// A large tree consists mostly of directories whose children are all packed, and the walk needs none of their names.
	return n.children() == 0 || n.children() == n.dir().packed || w.children(n)
}

func (w *tableWalk) children(n *node) bool {
	for name, value := range n.dir().names.All() {
		if value == "" {
			start := len(w.text)
			w.text = append(append(append(w.text, n.asDir()...), '/'), name...)
			w.paths = append(w.paths, stringOf(w.text[start:]))
		}
		w.passed++
		if (w.passed%walkStep == 0 && !w.pause(struct{}{})) || (len(w.paths) == tree.Together && !w.lookUp()) {
			return false
		}
	}
	return len(w.paths) == 0 || w.lookUp()
}

// lookUp walks through the subtrees at paths.
func (w *tableWalk) lookUp() bool {
	nodes := w.table.GetAll(make([]*node, 0, tree.Together), w.paths)
	w.paths, w.text = w.paths[:0], w.text[:0]
	for _, n := range nodes {
		if !w.subtree(n) {
			return false
		}
	}
	return true
}

// asDir returns what precedes the last slash in the path of a child.
func (n *node) asDir() string { return strings.TrimSuffix(n.Key(), "/") }

// treeWriter yields the records of the nodes. It reads packed nodes in their parents, and takes the others from the walk.
type treeWriter struct {
	walk    *tableWalk
	step    func() (struct{}, bool) // advances the walk, if that hasn't ended
	yield   func([]byte) bool
	taken   int // number of nodes from the walk
	written int
	buf     []byte
	fetched byte // only keeps the compiler from dropping the reads of prefetch
}

// next returns the next node of the table.
func (w *treeWriter) next() *node {
	for more := true; more && w.taken == len(w.walk.found); {
		_, more = w.step()
	}
	if w.taken%tree.Together == 0 {
		w.prefetch(w.walk.found[w.taken:])
	}
	n := w.walk.found[w.taken]
	w.walk.found[w.taken] = nil
	w.taken++
	return n
}

// prefetch reads both ends of the next nodes. The walk is so far ahead that they have left the processor's cache. In a short loop, the
// processor waits for all of them at the same time.
func (w *treeWriter) prefetch(next []*node) {
	for _, n := range next[:min(len(next), tree.Together)] {
		if data := n.bytes(); len(data) > 0 {
			w.fetched += data[0] + data[len(data)-1]
		}
	}
}

func (w *treeWriter) subtree(n *node) bool {
	dir, name := splitPath(n.Key())
	w.buf = appendPath(w.buf[:0], dir, name, w.walk.relative)
	w.buf = wire.Bytes(n.appendFields(w.buf), n.bytes())
	return w.write() && (n.children() == 0 || w.children(n))
}

func (w *treeWriter) children(n *node) bool {
	dir := n.asDir()
	for name, value := range n.dir().names.All() {
		if (value == "" && !w.subtree(w.next())) || (value != "" && !w.packed(dir, name, value)) {
			return false
		}
	}
	return true
}

func (w *treeWriter) packed(dir, name, value string) bool {
	w.buf = append(appendPath(w.buf[:0], dir, name, w.walk.relative), value...)
	return w.write()
}

// write yields the record in buf.
func (w *treeWriter) write() bool {
	w.written++
	if w.written%(walkStep/walkSpeed) == 0 {
		w.step()
	}
	return w.yield(w.buf)
}
