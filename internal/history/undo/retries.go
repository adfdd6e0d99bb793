package undo

import (
	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/internal/history/versions"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
)

// The count and the delays of an item are other nodes. They may have been deleted with it, before it by the same mistake, or after it,
// and they may still exist, also outside of the undo's subtree. Finding them takes a scan, so one scan serves all items of a window.

// scanCache has the results of such scans.
type scanCache struct {
	items  map[itemKey]*lostItem
	pushes map[push][]string // the ids of the items that exist, for the deleted delays of pushes
}

// itemKey identifies an item.
type itemKey struct {
	path    string
	created op.Zxid
}

// push identifies the items and the delay that one transaction has added to a queue.
type push struct {
	queue string
	zxid  op.Zxid
}

// lostItem has the count, the delay and the first delay of an item, as they were at its last moment.
type lostItem struct {
	created, last op.Zxid
	found         map[queue.Role]queue.RetryState // nil while there is none
}

func (x *lostItem) set(role queue.Role, n *op.Node) {
	if x.found == nil {
		x.found = map[queue.Role]queue.RetryState{}
	}
	var s queue.RetryState
	s.Add(n)
	x.found[role] = s
}

// standingOf returns the attempts and the delay that a deleted item had.
func (w *walk) retryStateOf(e *versions.Entry, id string) (s queue.RetryState, err error) {
	if w.scanCache.items[itemKey{e.Path, e.Created}] == nil {
		if err := w.findStandings(e); err != nil {
			return s, err
		}
	}
	x := w.scanCache.items[itemKey{e.Path, e.Created}]
	// What the journal doesn't have is unchanged. It is kept, because a step may delete a delay that later items share.
	unchanged, err := w.in.queue.Companions(w.ctx, id, e.Created)
	for _, n := range unchanged {
		role, _, _ := queue.RoleOf(n.Path)
		if _, changed := x.found[role]; !changed && n.Stat.Czxid <= x.last {
			x.set(role, &n)
		}
	}
	s = x.found[queue.Claim]
	if first := x.found[queue.FirstDelay]; first.Due > s.Due {
		s = first
	}
	s.Attempts = x.found[queue.Count].Attempts
	return s, err
}

// findStandings reads what the journal has about the deleted items from the entry e on.
func (w *walk) findStandings(e *versions.Entry) error {
	w.scanCache.items = map[itemKey]*lostItem{}
	byPath, byPush := map[string][]*lostItem{}, map[push][]*lostItem{}
	for path, life := range w.Tree.Ahead(e) {
		role, dir, _ := queue.RoleOf(path)
		if role != queue.Waiting {
			continue
		}
		x := &lostItem{created: life.Created, last: life.Deleted - 1}
		if w.rollback {
			x.last = w.Tree.Zxid
		}
		w.scanCache.items[itemKey{path, life.Created}] = x
		byPath[path] = append(byPath[path], x)
		byPush[push{dir, life.Created}] = append(byPush[push{dir, life.Created}], x)
	}
	dir := w.in.node
	if op.Depth(w.Tree.Root()) < op.Depth(dir) {
		dir = queue.Dir
	}
	// Each record has the node before its change. They come newest first, so the first change after an item's last moment wins.
	return w.Tree.Scan(w.ctx, dir, func(r *history.Record, taken bool) {
		var items []*lostItem
		role, dir, id := queue.RoleOf(r.Path)
		switch {
		case r.Type == op.Created:
		case role == queue.FirstDelay:
			items = byPush[push{dir, r.Stat.Czxid}]
		case role == queue.Count || role == queue.Claim:
			items = byPath[dir+queuenode.Items+"/"+id]
		}
		for _, x := range items {
			if r.Stat.Czxid <= x.last && r.Zxid > x.created && (r.Zxid > x.last || taken) {
				x.set(role, &r.Node)
			}
		}
	})
}

// pushedWith returns the ids of the items that were pushed with a deleted delay, and still exist.
func (w *walk) pushedWith(e *versions.Entry) ([]string, error) {
	key, items := push{w.in.node, e.Created}, w.in.node+queuenode.Items
	if ids, ok := w.scanCache.pushes[key]; ok || !w.exists(items) {
		return ids, nil
	}
	w.scanCache.pushes = map[push][]string{}
	for path, life := range w.Tree.Ahead(e) {
		if !op.Within(path, op.Parent(e.Path)) {
			break
		}
		w.scanCache.pushes[push{w.in.node, life.Created}] = nil
	}
	for n, err := range recipe.Pages(w.ctx, w.reader(), &op.Children{Path: items, WithStat: true}) {
		if err != nil {
			return nil, err
		}
		at := push{w.in.node, n.Stat.Czxid}
		if ids, wanted := w.scanCache.pushes[at]; wanted {
			w.scanCache.pushes[at] = append(ids, op.Base(n.Path))
		}
	}
	return w.scanCache.pushes[key], nil
}
