package undo

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/history/versions"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/internal/treefile"
	"github.com/coord-kv/coord/op"
)

// The directories of a queue come back as plain nodes, and its items are pushed again; internal/recipe/queue/restore.go says why.

// queueState is the part of a position that is about the current queue.
type queueState struct {
	*queue.Queue
	existed bool   // when the walk reached it
	limits  []byte // the data of its node, after the undo
	lowest  uint64 // the next number of its items before their directory was deleted

	pushed, skipped, newer int        // items
	span                   queue.Span // of the pushed items
	ledgerListed           bool

	// About the current step.
	ledger     *queue.Ledger // nil if it wasn't read yet
	unrecorded bool          // the ledger lacks the end of the span
	numbered   bool          // the step has a push
	next       uint64        // the number of the next push
}

func (q *queueState) beginStep() {
	q.ledger, q.numbered = nil, false
}

// ledgerOps is the number of nodes that the first record of a ledger creates.
const ledgerOps = 4

func (w *walk) visitQueue(e *versions.Entry) error {
	if !w.in.entered {
		if ok, err := w.enterQueue(e); !ok {
			return err
		}
	}
	role, _, id := queue.RoleOf(e.Path)
	switch {
	case w.in.plain:
		return w.plain(e)
	case w.in.newer:
		return w.forced(e)
	case role == queue.Stray:
		return w.plain(e)
	case e.Old == nil:
		if role == queue.Waiting && w.exists(e.Path) {
			w.in.queue.newer++
		}
	case role == queue.Directory:
		return w.restoreDirectory(e)
	case !e.Taken: // somebody has only changed it, or has deleted a node below it
	case role == queue.Waiting || role == queue.SetAside:
		return w.restoreItems(e, role, id)
	case role == queue.BelowItem:
		w.lose(e)
	case w.rollback: // counts and delays come and go with the work
	case role == queue.AboutItem:
		if w.createdAt(op.Parent(e.Path), e.Created) {
			return w.plain(e)
		}
	default:
		return w.reinstate(e, role, id)
	}
	return nil
}

func (w *walk) enterQueue(e *versions.Entry) (ok bool, err error) {
	now, ok, err := w.enter(e)
	if !ok {
		return false, err
	}
	q, err := queue.New(w.reader(), op.Base(w.in.node))
	w.in.plain = err != nil // a queue can't have every name
	w.in.queue = queueState{Queue: q, existed: now != nil}
	if now != nil {
		w.in.queue.limits = now.Data
	}
	return true, nil
}

// restoreDirectory restores the node of the queue, or one of its directories.
func (w *walk) restoreDirectory(e *versions.Entry) error {
	q := &w.in.queue
	if e.Path == w.in.node {
		return w.restoreLimits(e)
	}
	if e.Path == w.in.node+queuenode.Items {
		q.lowest = e.Old.NextSequence
	}
	// The limits may have changed since, and a push creates a missing directory with the default ones.
	for _, quota := range q.Quotas(q.limits) {
		switch {
		case quota.Path != e.Path || e.Deleted == 0 || e.Old.Quota == op.Quota{} || e.Old.Quota == quota.Quota:
		case w.exists(e.Path):
			w.setQuota(quota)
		default:
			e.Old.Quota = quota.Quota
		}
	}
	return w.plain(e)
}

// restoreLimits gives the old limits also to a queue that a push has created again, because the old items may need them.
func (w *walk) restoreLimits(e *versions.Entry) error {
	q := &w.in.queue
	now, err := w.Tree.Current(e.Path)
	switch {
	case err != nil:
		return err
	case now == nil || string(now.Data) == string(e.Old.Data) || !w.exists(e.Path+queuenode.Items):
		if now == nil || w.rollback {
			q.limits = e.Old.Data
		}
		return w.plain(e)
	case !w.rollback && !q.Unconfigured(&now.Node):
		w.note("%s keeps its new limits; the old ones were %s", &w.in, e.Old.Data)
		w.keepContent(now, e.Old)
		return nil
	}
	q.limits = e.Old.Data
	for _, quota := range q.Quotas(q.limits) {
		if w.exists(quota.Path) {
			w.setQuota(quota)
		}
	}
	if w.rollback {
		return w.forced(e)
	}
	n := *e.Old
	n.ACL, n.ZooKeeperACL = now.ACL, now.ZooKeeperACL
	w.change(&treefile.Change{Path: e.Path, Old: now, New: &n})
	return nil
}

// restoreItems restores the deleted items that have had one path.
func (w *walk) restoreItems(e *versions.Entry, role queue.Role, id string) (err error) {
	q := &w.in.queue
	if dir := op.Parent(e.Path); !w.exists(dir) && !op.Within(dir, w.Tree.Root()) {
		w.bar(e, "%s is missing too; undo %s", dir, w.in.node)
		return nil
	}
	if q.ledger == nil {
		if q.ledger, err = q.Ledger(w.ctx); err != nil {
			return err
		}
	}
	name := strings.TrimPrefix(e.Path, w.in.node+"/")
	for item := e; item != nil && err == nil; item = item.Again {
		switch {
		case q.ledger.Has(name, item.Created, item.Deleted, item.Author):
			q.skipped++
			continue
		case w.moved(item, role, id):
			continue
		case role == queue.Waiting:
			err = w.push(item, id)
		default:
			err = w.setAside(item, id)
		}
		if w.rollback && q.existed {
			w.needForce(e.Path)
		}
		q.pushed++
		q.span.From, q.span.To = cmp.Or(q.span.From, name), name
		q.unrecorded = true
	}
	return err
}

// moved reports whether an item has only gone from the waiting items to the failed ones, or back.
func (w *walk) moved(e *versions.Entry, from queue.Role, id string) bool {
	to := queue.FailedDir
	if from == queue.SetAside {
		to = queuenode.Items
	}
	return w.createdAt(w.in.node+to+"/"+id, e.Deleted)
}

func (w *walk) push(e *versions.Entry, id string) error {
	q := &w.in.queue
	retries, err := w.retryStateOf(e, id)
	if err != nil {
		return err
	}
	if !q.numbered {
		q.next = max(w.view.NextSequence(op.Parent(e.Path)), q.lowest) + w.lead
		q.numbered = true
		w.do(q.SkippingTo(q.next))
	}
	retries.Attempts = min(retries.Attempts, w.room().Ops/2)
	w.do(q.PushingAgain(queue.Old{ID: id, Data: e.Old.Data, ACL: e.Old.OwnACL(), RetryState: retries}, q.next, w.Now())...)
	q.next++
	w.showItem(e.Path, e.Old.Data, w.describe(retries)...)
	return w.dropLeftovers(e, id)
}

func (w *walk) describe(s queue.RetryState) (words []string) {
	if s.Attempts > 0 {
		words = append(words, "after "+phrase.Plural(int(s.Attempts), "attempt"))
	}
	if left := time.Duration(s.Due-w.Now()) * time.Millisecond; s.Due > w.Now() {
		words = append(words, "due in "+max(left.Round(time.Second), time.Second).String())
	}
	return words
}

// dropLeftovers deletes the count and the delays that have outlived an item, as cancelling the item would have.
func (w *walk) dropLeftovers(e *versions.Entry, id string) error {
	left, err := w.in.queue.Companions(w.ctx, id, e.Created)
	for _, n := range left {
		role, _, _ := queue.RoleOf(n.Path)
		inUse := role != queue.FirstDelay && (w.exists(e.Path) || n.Stat.Mzxid > e.Deleted)
		if !inUse && w.markUsed(n.Path) {
			w.part.first = append(w.part.first, &op.Delete{Path: n.Path, If: op.Cond{Version: op.AnyVersion, Mzxid: n.Stat.Mzxid}})
			w.show("delete", n.Path, "of an item that gets a new id")
		}
	}
	return err
}

// markUsed reports whether the current step hasn't used a path yet, and marks it as used.
func (w *walk) markUsed(path string) bool {
	free := !w.used[path]
	w.used[path] = true
	return free
}

func (w *walk) setAside(e *versions.Entry, id string) error {
	below, err := w.peek(e.Path + "/about")
	if err != nil {
		return err
	}
	var about []byte
	for ; below != nil; below = below.Again {
		if below.Old != nil && below.Created == e.Created {
			about = below.Old.Data
		}
	}
	free := func(path string) bool { return !w.exists(path) && !w.used[path] }
	ops := w.in.queue.SettingAsideAgain(queue.Old{ID: id, Data: e.Old.Data, ACL: e.Old.OwnACL()}, about, free)
	path := ops[0].(*op.Create).Path
	w.markUsed(path)
	w.do(ops...)
	w.showItem(path, e.Old.Data)
	w.showOps("why the item has failed", ops...)
	return nil
}

// reinstate gives a deleted count or delay back to the items that still exist, unless they have been received since.
func (w *walk) reinstate(e *versions.Entry, role queue.Role, id string) (err error) {
	ids := []string{id}
	if role == queue.FirstDelay {
		if ids, err = w.pushedWith(e); err != nil {
			return err
		}
	}
	x := queue.Old{ACL: e.Old.OwnACL()}
	x.Add(&e.Old.Node)
	x.Attempts = min(x.Attempts, w.room().Ops/2)
	for _, x.ID = range ids {
		item, err := w.Tree.Current(w.in.node + queuenode.Items + "/" + x.ID)
		if err != nil {
			return err
		}
		path, ops := op.Join(op.Parent(e.Path), x.ID), w.in.queue.Reinstating(x, w.Now())
		if item == nil || item.Stat.Czxid > e.Created || len(ops) == 0 || w.exists(path) || !w.markUsed(path) {
			continue
		}
		w.do(&op.Check{Path: item.Path, If: op.Cond{Version: op.AnyVersion, Mzxid: item.Stat.Mzxid}})
		w.do(ops...)
		w.show("change", item.Path, w.describe(x.RetryState)...)
	}
	return nil
}

// recordPushes adds the pushes of the current step to the ledger of their queue.
func (w *walk) recordPushes() {
	q := &w.in.queue
	if !q.unrecorded {
		return
	}
	s := q.span
	s.First = w.Tree.Zxid + 1
	if last, author, ok := w.Tree.Deletion(); ok {
		s.CreatedBy, s.Last = last, last
		s.Author = author
	} else {
		s.CreatedBy, s.Last = w.Tree.Zxid, w.Tree.UpTo()
	}

	record := q.ledger.Adding(s)
	w.do(record)
	if !q.ledgerListed {
		w.showOps("records which items are back", record)
	}
	q.unrecorded, q.ledgerListed = false, true
}

func (w *walk) leaveQueue() {
	w.recordPushes()
	q := &w.in.queue
	if q.pushed > 0 {
		w.note("%s gets %s back; waiting items are pushed again, and get new ids", &w.in, phrase.Plural(q.pushed, "item"))
	}
	if q.skipped > 0 {
		w.note("an earlier undo has already brought back %s of %s; if they were deleted again, undo that deletion", phrase.Plural(q.skipped, "item"), &w.in)
	}
	if q.newer > 0 {
		w.note("%s keeps %s", &w.in, phrase.Plural(q.newer, "newer item"))
	}
}

// visitLedger never takes a ledger back, because its items would then look lost again.
func (w *walk) visitLedger(e *versions.Entry) error {
	w.explain()
	if e.Old == nil || w.exists(e.Path) {
		return nil
	}
	w.part.final = true // the queue follows
	return w.plain(e)
}

// outrun makes the next pushes skip numbers, if a conflict shows that a producer has taken the predicted ones.
func (w *walk) outrun(conflict error) {
	const first, most = 64, 1 << 30
	e, _ := errors.AsType[*op.Error](conflict)
	if role, _, _ := queue.RoleOf(e.Path); role == queue.Waiting || role == queue.Count || role == queue.Claim {
		w.lead = min(max(4*w.lead, first), most)
	}
}
