package fsm

import (
	"cmp"
	"iter"
	"strings"

	"github.com/coord-kv/coord/fsm/tree"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// queueIndex finds the first available item of a queue without passing over those that are claimed or delayed. An item is
// available unless the queue's claims have a node with its name, or a push delay with its czxid.
//
// The index follows the nodes, whichever client writes them. Keeping delayed items in another directory would need no index,
// but released clients would never find them.
//
// Receive decides by the index, so it must depend only on the nodes, and not on the order in which they were added or loaded.
type queueIndex struct {
	available tree.Set[string] // paths of items
	claims    tree.Set[string] // paths of the claims and delays that have the name of an item
	pushes    tree.Set[push]   // all items and push delays
}

// push is a node that a push has created.
type push struct {
	czxid op.Zxid
	path  string
}

func newQueueIndex() queueIndex {
	byCzxid := func(a, b push) int { return cmp.Or(cmp.Compare(a.czxid, b.czxid), strings.Compare(a.path, b.path)) }
	return queueIndex{tree.NewSet(strings.Compare), tree.NewSet(strings.Compare), tree.NewSet(byCzxid)}
}

// pushed yields the paths with this prefix that were created at czxid.
func (x *queueIndex) pushed(czxid op.Zxid, prefix string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for p := range x.pushes.Ascend(push{czxid, prefix}) {
			if p.czxid != czxid || !strings.HasPrefix(p.path, prefix) || !yield(p.path) {
				return
			}
		}
	}
}

// delayed reports whether the items that were pushed to the queue at czxid have a push delay.
func (x *queueIndex) delayed(queue string, czxid op.Zxid) bool {
	for range x.pushed(czxid, queue+queuenode.Claims+"/"+queuenode.PushDelay) {
		return true
	}
	return false
}

// indexQueue records that the node at path now exists, or no longer does. Only a deletion looks at other nodes of the tree,
// which isn't complete while a checkpoint is loaded.
func (m *machine) indexQueue(path string, czxid op.Zxid, exists bool) {
	queue, dir, name := queuenode.Split(path)
	x := &m.queues
	switch {
	case dir == queuenode.Items && queuenode.IsItem(name):
		path = strings.Clone(path)
		include(&m.epoch, &x.pushes, push{czxid, path}, exists)
		include(&m.epoch, &x.available, path, exists && x.free(queue, name, czxid))
	case dir == queuenode.Claims && queuenode.IsItem(name):
		include(&m.epoch, &x.claims, strings.Clone(path), exists)
		item, available := queue+queuenode.Items+"/"+name, false
		if !exists {
			n, ok := m.nodes.Get(item)
			available = ok && x.free(queue, name, n.czxid)
		}
		include(&m.epoch, &x.available, item, available)
	case dir == queuenode.Claims && strings.HasPrefix(name, queuenode.PushDelay):
		before := x.delayed(queue, czxid)
		include(&m.epoch, &x.pushes, push{czxid, strings.Clone(path)}, exists)
		if x.delayed(queue, czxid) == before { // or a transaction with many items and delays would take quadratic time
			return
		}
		for item := range x.pushed(czxid, queue+queuenode.Items+"/") {
			include(&m.epoch, &x.available, item, x.free(queue, op.Base(item), czxid))
		}
	}
}

// free reports whether an item is neither claimed nor delayed.
func (x *queueIndex) free(queue, name string, czxid op.Zxid) bool {
	return !x.claims.Has(queue+queuenode.Claims+"/"+name) && !x.delayed(queue, czxid)
}

// include inserts k into a set, or deletes it.
func include[K any](e *tree.Epoch, set *tree.Set[K], k K, in bool) {
	if in {
		*set, _ = set.Insert(e, k)
	} else {
		*set, _ = set.Delete(e, k)
	}
}

// span returns the positions in available of the first item of a queue, and after its last one.
func (x *queueIndex) span(queue string) (from, to int) {
	return x.available.Rank(queue + queuenode.Items + "/"), x.available.Rank(queue + queuenode.Items + "0") // "0" follows "/"
}

// rankItems serves queuenode.PeekAt.
func (s *state) rankItems(queue string, auth []op.Identity) op.Result {
	if _, err := s.node(queue+queuenode.Items, auth, op.Read); err != nil {
		return op.Result{Err: err}
	}
	from, to := s.queues.span(queue)
	peek := queuenode.Peek{Available: int32(to - from), HandsOut: s.stateVersion >= stateversion.Receive}
	if from < to {
		peek.First = op.Base(s.queues.available.At(from))
	}
	return peek.Result()
}

// receive writes the nodes of a receipt, with the checks of rights and quotas of ordinary writes.
// It may fail after a change, so only a transaction can contain it.
func (m *machine) receive(c *caller, x *op.Receive) op.Result {
	queue, dir, _ := queuenode.Split(x.Queue + queuenode.Items)
	switch {
	case m.stateVersion < stateversion.Receive:
		return fail(op.Unsupported, "")
	case dir == "" || queue != x.Queue:
		return fail(op.BadPath, x.Queue)
	}
	available := m.rankItems(queue, c.auth)
	if available.Err != nil {
		return available
	}
	peek := queuenode.PeekOf(&available)
	if peek.Available == 0 {
		return fail(op.NoNode, queue+queuenode.Items)
	}
	name := "/" + m.chooseItem(x)
	path := queue + queuenode.Items + name
	res := m.get(path, c.auth)
	if res.Err != nil {
		return res
	}
	count := &op.Create{Path: queue + queuenode.Attempts + name, Kind: op.TTL, TTL: queuenode.AttemptsKept, Parents: true, Replace: true}
	attempt := m.nextAttempt(count.Path)
	if x.NotLast && queuenode.IsLast(attempt, x.Attempts) {
		return fail(queuenode.LastAttempt, path)
	}
	ttl := queuenode.ClaimTTL(attempt, x.Attempts, x.RetryDelay)
	claim := &op.Create{Path: queue + queuenode.Claims + name, Kind: op.Ephemeral, TTL: ttl, Parents: true}
	for _, o := range [...]*op.Create{claim, count} {
		if created := m.create(c, o); created.Err != nil {
			return created
		}
	}
	if len(res.Data) > queuenode.MaxReceivedData {
		res.Data = nil
	}
	res.Path = path
	queuenode.Receipt{Attempt: attempt, Left: peek.Available - 1}.AddTo(&res)
	return res
}

// maxPassedOver limits the work of one Receive: the items that it skips in a row, for example
// those in their last attempt, which it leaves to other workers.
const maxPassedOver = 1000

// chooseItem returns the name of the item for a Receive of a queue that has available items. That is the first one, unless x refuses it and
// accepts one of the next.
func (m *machine) chooseItem(x *op.Receive) string {
	from, to := m.queues.span(x.Queue)
	if x.NotLast && m.stateVersion >= stateversion.PassOverLastAttempts {
		for i := from; i < min(to, from+maxPassedOver+1); i++ {
			name := op.Base(m.queues.available.At(i))
			if !queuenode.IsLast(m.nextAttempt(x.Queue+queuenode.Attempts+"/"+name), x.Attempts) {
				return name
			}
		}
	}
	return op.Base(m.queues.available.At(from))
}

// nextAttempt returns the number of an item's next attempt. count is the path of the node that counts them.
func (m *machine) nextAttempt(count string) int64 {
	if n, ok := m.nodes.Get(count); ok {
		return int64(n.version) + 2 // the first receipt has created version 0
	}
	return 1
}

// uncountReceipt takes back an attempt, if the withdrawn node at path was the claim of an item. The count is the version of a node.
// Versions never fall, so the node is deleted and created again, as clients do it.
func (m *machine) uncountReceipt(path string) {
	queue, dir, name := queuenode.Split(path)
	if dir != queuenode.Claims || !queuenode.IsItem(name) || m.stateVersion < stateversion.WithdrawnReceipts {
		return
	}
	count := queue + queuenode.Attempts + "/" + name
	old, ok := m.nodes.Get(count)
	if !ok || old.kind != op.TTL || old.children() > 0 { // a user has changed it
		return
	}
	m.deleteSubtree([]treeNode{{count, old}})
	if old.version > 0 {
		n := m.newChild(&caller{}, &op.Create{Kind: op.TTL, TTL: queuenode.AttemptsKept}, count)
		n.version = old.version - 1
		m.add(count, n.with(count, nil), 0)
	}
}

// Backlog returns the number of available items of the queue at path, and when the oldest one was pushed. It looks only at
// the first item of each priority.
func (v *View) Backlog(path string) (items int, oldest op.Time) {
	s := v.State.(*state)
	from, to := s.queues.span(path)
	for i := from; i < to; {
		first := s.queues.available.At(i)
		n, _ := s.nodes.Get(first)
		if i == from || n.ctime < oldest {
			oldest = n.ctime
		}
		i = s.queues.available.Rank(first[:strings.LastIndexByte(first, '-')] + ".") // "." follows "-"
	}
	return to - from, oldest
}
