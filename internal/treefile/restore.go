package treefile

import (
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
)

const (
	unknownSequence = "unknown"     // the next_sequence of a deleted node whose journal record lacks it
	maxNextSequence = 9_000_000_000 // see op.RaiseSequence
)

// ForRestore returns the subtree with what a restore needs, although it changes by itself:
//
//   - A file has the next sequence number of each directory.
//   - The delay of a queue's item has the time that is left at now, and is left out if there is none. A new item's delay finds its
//     item by their common czxid, which no copy has. So it becomes a delay with the item's name, as after a failed attempt.
//
// The second applies to the delays for which gone reports true. The others must stay equal to their nodes.
func ForRestore(root string, src Source, now op.Time, gone func(*Node) bool) Source {
	r := &restorer{root: root, src: src, now: now, gone: gone}
	return r.page
}

type restorer struct {
	root string
	src  Source
	now  op.Time
	gone func(*Node) bool

	// The last page ends with another path than that of src, if its last node was renamed or left out.
	shown, read string

	queue   string               // whose items are in pushed
	pushed  map[op.Zxid][]string // the names of its items without a delay so far, by czxid
	delayed map[string]bool      // the paths of the delays so far that have an item's name
}

func (r *restorer) page(after string) (out []Node, more bool, err error) {
	if after == "" {
		r.queue, r.delayed = "", map[string]bool{}
	} else if after == r.shown {
		after = r.read
	}
	for more = true; more && len(out) == 0; { // an empty page would end the subtree
		var page []Node
		if page, more, err = r.src(after); err != nil || len(page) == 0 {
			return nil, false, err
		}
		for _, n := range page {
			after, n.forRestore = n.Path, true
			if out, err = r.add(out, n); err != nil {
				return nil, false, err
			}
		}
	}
	if len(out) > 0 {
		r.shown, r.read = out[len(out)-1].Path, after
	}
	return out, more, nil
}

// add appends what a file has for a node.
func (r *restorer) add(out []Node, n Node) ([]Node, error) {
	queue, dir, name := queuenode.Split(n.Path)
	if dir != queuenode.Claims || n.Stat.Kind != op.TTL || !op.Within(queue, r.root) || !r.gone(&n) {
		return append(out, n), nil
	}
	n.Stat.TTL = min(n.Stat.TTL, n.Stat.TTL-time.Duration(r.now-n.Stat.Mtime)*time.Millisecond)
	if n.Stat.TTL <= 0 {
		return out, nil
	}
	if !strings.HasPrefix(name, queuenode.PushDelay) {
		r.delayed[n.Path] = true
		return append(out, n), nil
	}
	if err := r.readItems(queue); err != nil {
		return nil, err
	}
	for _, item := range r.pushed[n.Stat.Czxid] {
		n.Path = queue + queuenode.Claims + "/" + item
		if !r.delayed[n.Path] {
			out = append(out, n)
		}
	}
	delete(r.pushed, n.Stat.Czxid)
	return out, nil
}

// readItems reads ahead, because the claims of a queue come before its items.
func (r *restorer) readItems(queue string) error {
	if r.queue == queue {
		return nil
	}
	r.queue, r.pushed = queue, map[op.Zxid][]string{}
	items := queue + queuenode.Items
	for after, more := items, true; more; {
		page, rest, err := r.src(after)
		if err != nil {
			return err
		}
		for _, n := range page {
			if !op.Within(n.Path, items) {
				return nil
			}
			if op.Parent(n.Path) == items {
				r.pushed[n.Stat.Czxid] = append(r.pushed[n.Stat.Czxid], op.Base(n.Path))
			}
			after = n.Path
		}
		more = rest && len(page) > 0
	}
	return nil
}
