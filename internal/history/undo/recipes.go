package undo

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/history/versions"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/internal/recipe/barrier"
	"github.com/coord-kv/coord/internal/recipe/counter"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/recipe/shard"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/internal/treefile"
	"github.com/coord-kv/coord/op"
)

// kind says how the recipes in one directory are restored.
type kind struct {
	what    string
	instead string // the commands that change such a recipe
	visit   func(*walk, *versions.Entry) error
}

// historyDir has what recipes keep outside of their own nodes: /history/locks/a belongs to /locks/a.
const historyDir = recipe.HistoryDir

// kindOf returns the kind of the recipes in a directory. Barriers, groups and the lines of waiting clients have none: a barrier is one
// plain node, and the others have only ephemeral nodes.
func kindOf(dir string) (k kind, ok bool) {
	switch dir {
	case queue.Dir:
		return kind{"queue", "coord queues push, limits or rm", (*walk).visitQueue}, true
	case queue.LedgersDir:
		return kind{"queue", "", (*walk).visitLedger}, true
	case appconfig.Dir:
		return kind{"configuration", "coord config set or rollback", (*walk).visitConfig}, true
	case counter.Dir:
		return kind{"counter", "coord counters set or rm", (*walk).visitCounter}, true
	case barrier.LatchesDir:
		return kind{"latch", "coord latches set, count or rm", (*walk).visitLatch}, true
	case once.Dir:
		return kind{"job", "coord once", (*walk).visitJob}, true
	case recipe.FencesDir:
		return kind{"fence register", "", (*walk).visitFence}, true
	case historyDir + discovery.Dir:
		return kind{"service", "", (*walk).visitOverride}, true
	case recipe.LocksDir, historyDir + recipe.LocksDir:
		return kind{"lock", "", (*walk).visitLock}, true
	case recipe.ElectionsDir, historyDir + recipe.ElectionsDir:
		return kind{"election", "", (*walk).visitLock}, true
	case barrier.DoublesDir:
		return kind{"double barrier", "", (*walk).leaveToSessions}, true
	case shard.Dir: // an older count would give the keys of running owners to other shards
		return kind{"set of shards", "", (*walk).leaveToSessions}, true
	}
	return kind{}, false
}

// instance is a recipe, and what its first entry has decided for the others.
type instance struct {
	kind
	node    string  // such as /queues/jobs; "" outside of recipes
	entered bool    // the walk has visited an entry of it
	plain   bool    // its remaining entries are plain nodes
	partial bool    // only some of its nodes come back, so their parents may be missing
	newer   bool    // it didn't exist at the zxid of a state
	ended   op.Zxid // of its first deletion, if the undo has several; see succeeds

	queue        queueState
	values       []*versions.Entry // of a configuration, for a commit after its last entry
	versionsBack bool              // the undo has restored the directory of its versions
	recordBack   bool              // it has restored the record of a job ahead of the period
}

func instanceOf(e *versions.Entry) instance {
	path, depth := e.Path, 2
	if op.Within(path, historyDir) {
		depth++
	}
	for op.Depth(path) > depth {
		path = op.Parent(path)
	}
	k, ok := kindOf(op.Parent(path))
	if !ok {
		return instance{}
	}
	r := instance{kind: k, node: path}
	if e.Path == path && e.Repeated && op.Parent(path) != queue.Dir {
		r.ended = e.Deleted
	}
	return r
}

// recognise makes the recipe of an entry the current one, if it has one.
func (w *walk) recognise(e *versions.Entry) error {
	r := instanceOf(e)
	if r.node == "" || r.node == w.ownData {
		return nil
	}

	if !op.Within(r.node, historyDir) { // only recipes write there
		if is, err := treefile.IsRecipe(r.node, w.versions); !is {
			w.ownData = r.node
			return err
		}
	}
	w.in = r
	return nil
}

// versions is a treefile.Lookup. A lock's history counts only while it exists, or each plain node
// in /locks would take a scan of the journal. servesLock protects a lock without a history.
func (w *walk) versions(path string) (all []op.Node, err error) {
	if now, err := w.Tree.Current(path); err != nil {
		all = append(all, op.Node{Path: path})
	} else if now != nil {
		all = append(all, now.Node)
	}
	if op.Within(path, historyDir) {
		return all, nil
	}

	old, err := w.Tree.Former(w.ctx, path)
	if old != nil {
		all = append(all, *old)
	}
	return all, err
}

// succeeds reports whether an entry belongs to a later recipe with the same name. Only the items of two queues fit together.
func (r *instance) succeeds(e *versions.Entry) bool { return r.ended != 0 && e.Created > r.ended }

func (r *instance) String() string { return fmt.Sprintf("the %s %.200s", r.what, op.Base(r.node)) }

func (w *walk) leaveRecipe() error {
	w.leaveQueue()
	err := w.commitValues()
	w.in = instance{}
	return err
}

// enter returns the node that the recipe of its first entry has now, or nil. It reports false, and bars the recipe, if that node is
// missing and outside of the undo: a part of a recipe would be taken for the whole.
func (w *walk) enter(e *versions.Entry) (now *treefile.Node, ok bool, err error) {
	now, err = w.Tree.Current(w.in.node)
	w.in.newer = e.Path == w.in.node && e.Old == nil
	if now == nil && err == nil && e.Path != w.in.node {
		w.bar(e, "%s is missing, and comes back only as a whole; undo %s", &w.in, w.in.node)
		return nil, false, nil
	}
	return now, err == nil, err
}

// bar leaves the current recipe as it is, from the entry e on.
func (w *walk) bar(e *versions.Entry, why string, args ...any) {
	w.barred = w.in.node
	w.lose(e)
	w.stay(why, args...)
}

func (w *walk) barCreatedAgain(e *versions.Entry) {
	w.bar(e, "%s was created again, and stays as it is; use %s", &w.in, w.in.instead)
}

// needForce refuses an undo without Force, because it takes back what the clients of a recipe have done.
func (w *walk) needForce(path string) {
	if !w.Force && w.part.refusal == nil {
		w.part.refusal = &Refusal{
			Err:  &op.Error{Code: op.BadRequest, Path: path, Detail: fmt.Sprintf("%.200s belongs to %s, whose later changes would be lost", path, &w.in)},
			Next: "name a smaller subtree, bring back only deleted nodes with coord undo --deleted, add --force, or use " + w.in.instead,
		}
	}
}

// forced is plain for a recipe that exists. It needs Force for more than an ACL.
func (w *walk) forced(e *versions.Entry) error {
	now, _ := w.Tree.Current(e.Path) // plain handles the error
	if (now == nil) != (e.Old == nil) || (now != nil && (&treefile.Change{Old: now, New: e.Old}).ChangesData()) {
		w.needForce(e.Path)
	}
	return w.plain(e)
}

// protect restores only the ACL and the quota of a recipe's own node.
func (w *walk) protect(e *versions.Entry) error {
	if e.Path != w.in.node || e.Old == nil {
		return nil
	}
	now, err := w.Tree.Current(e.Path)
	n := *e.Old
	switch {
	case err != nil:
		return err
	case now == nil && (n.OwnACL() != nil || n.Quota != op.Quota{}):
		w.create(&n)
	case now != nil && w.rollback:
		n.Data = now.Data
		w.change(&treefile.Change{Path: e.Path, Old: now, New: &n})
	}
	return nil
}

// leaveToSessions is for a recipe whose nodes say which sessions take part in it now.
func (w *walk) leaveToSessions(e *versions.Entry) error {
	if !w.in.entered {
		w.remark(inUse, w.in.String())
	}
	w.explain()
	if op.Within(e.Path, historyDir) {
		return nil
	}
	return w.protect(e)
}

// visitLock restores only the persistent nodes that an application keeps in a lock or election.
// A rollback leaves them alone if the lock exists, because its holder may be working with them.
func (w *walk) visitLock(e *versions.Entry) error {
	if !w.in.entered {
		w.in.partial = !w.rollback || !w.exists(w.in.node)
	}
	if !w.in.partial || e.Old == nil || e.Old.Stat.Kind != op.Persistent || op.Within(e.Path, historyDir) {
		return w.leaveToSessions(e)
	}

	lockWithData := e.Path == w.in.node && op.Parent(e.Path) == recipe.LocksDir && len(e.Old.Data) > 0
	if w.exists(historyDir+e.Path) && !lockWithData {
		return w.leaveToSessions(e)
	}
	return w.plain(e)
}

// servesLock reports whether an entry belongs to a lock or election at any path. Its directory may also have plain nodes,
// so only two kinds count: the directory of a running term, and a node that keeps the lock closed, or would if it came back.
func (w *walk) servesLock(e *versions.Entry, now *treefile.Node) bool {
	if lingered(e) {
		return true
	}
	if locknode.Blocks(op.Base(e.Path)) {
		is, _ := treefile.IsRecipe(e.Path, func(path string) (timed []op.Node, _ error) { // never fails
			for _, n := range []*treefile.Node{e.Old, now} {
				if n != nil && n.Path == path && n.Stat.Kind == op.TTL {
					timed = append(timed, n.Node)
				}
			}
			return timed, nil
		})
		if is {
			return true
		}
	}
	return now != nil && w.view.Read(&op.Term{Dir: e.Path, Token: now.Stat.Mzxid}, []op.Identity{op.Super}).Err == nil
}

// lingered reports whether an entry had outlived its session in a lock or election with a name.
// Even if the history is gone, it must not come back, because it could get ahead of a holder.
func lingered(e *versions.Entry) bool {
	name := op.Base(e.Path)
	named := op.Within(e.Path, recipe.LocksDir) || op.Within(e.Path, recipe.ElectionsDir)
	participant := locknode.Family(name) != "" || locknode.Slots(name) > 0
	return named && participant && e.Old != nil && e.Old.Stat.Kind == op.TTL
}

// leaveLockNode is leaveToSessions for one such entry.
func (w *walk) leaveLockNode(e *versions.Entry) error {
	what, dir := "election", e.Path
	if w.view.Line(dir).Held == 0 {
		what, dir = "lock", op.Parent(dir)
	}
	defer func(outer instance) { w.in = outer }(w.in)
	w.in = instance{what: what, node: dir}
	return w.leaveToSessions(e)
}

// visitFence never lowers the token of a register.
func (w *walk) visitFence(e *versions.Entry) error {
	now, err := w.Tree.Current(e.Path)
	if err != nil || now == nil || lock.FenceToken(e.Path, now.Data) == 0 {
		return w.plain(e)
	}
	if e.Old != nil && lock.FenceToken(e.Path, e.Old.Data) > lock.FenceToken(e.Path, now.Data) {
		n := *now
		n.Data = e.Old.Data
		w.change(&treefile.Change{Path: e.Path, Old: now, New: &n})
		return nil
	}
	if e.Old == nil || (&treefile.Change{Old: now, New: e.Old}).ChangesData() {
		w.stay("%s has a higher token now, and keeps it", &w.in)
	}
	return w.protect(e)
}

// visitCounter doesn't combine the values of a counter that was created again: only its application knows whether to add them.
func (w *walk) visitCounter(e *versions.Entry) error {
	now, err := w.Tree.Current(e.Path)
	switch {
	case err != nil || now == nil || e.Path != w.in.node || !isNumber(now.Data):
	case w.rollback:
		return w.forced(e)
	case isNumber(e.Old.Data) && string(e.Old.Data) != string(now.Data):
		w.bar(e, "%s was created again, and stays at %s; it was %s", &w.in, now.Data, e.Old.Data)
		return nil
	}
	return w.plain(e)
}

func isNumber(data []byte) bool {
	_, err := strconv.ParseInt(string(data), 10, 64)
	return err == nil
}

// visitLatch brings counts back only to the latch that has had them. They would open a new one early.
func (w *walk) visitLatch(e *versions.Entry) error {
	if w.in.plain {
		return w.plain(e)
	}
	now, ok, err := w.enter(e)
	switch {
	case !ok:
		return err
	case now != nil && w.rollback:
		return w.forced(e)
	}
	w.in.plain = true
	count, err := w.peek(w.in.node)
	switch {
	case err != nil:
		return err
	case now == nil:
		// The first count comes back in the same transaction. No client does that, so it shows that the latch is the old one.
		if err := w.plain(e); err != nil || count == nil {
			return err
		}
		return w.visit(count)
	case now.Stat.Czxid <= e.Created:
		return w.plain(e)
	case e.Path == w.in.node && string(e.Old.Data) == string(now.Data) && (count == nil || w.createdAt(count.Path, now.Stat.Czxid)):
		return w.plain(e)
	}
	w.barCreatedAgain(e)
	return nil
}

func (w *walk) createdAt(path string, zxid op.Zxid) bool {
	n, _ := w.Tree.Current(path) // an unreadable node proves nothing
	return n != nil && n.Stat.Czxid == zxid
}

// visitJob brings back the record of the last run, and what is left of its period, unless the job has run since.
func (w *walk) visitJob(e *versions.Entry) error {
	if !w.in.entered {
		now, ok, err := w.enter(e)
		if !ok {
			return err
		}
		if now != nil && w.rollback && !w.in.newer {
			w.stay("%s stays as it is, because its runs can't be taken back", &w.in)
			w.barred = w.in.node
			return w.protect(e)
		}
	}
	switch {
	case e.Old != nil && e.Path == op.Join(w.in.node, once.DeadlineNode): // its run doesn't come back
		return nil
	case w.in.newer:
		return w.forced(e)
	case e.Old == nil:
		return nil
	case e.Path == op.Join(w.in.node, once.PeriodNode):
		return w.resumePeriod(e, nil)
	case e.Path != op.Join(w.in.node, once.LastNode):
		return w.plain(e)
	case w.exists(e.Path):
		return nil // the record is that of a later run, or is back
	}
	period, err := w.peek(op.Join(w.in.node, once.PeriodNode))
	if err != nil || period == nil || period.Old == nil {
		w.create(e.Old)
		w.in.recordBack = true
		return err
	}
	w.after = period.Path
	return w.resumePeriod(period, e.Old)
}

// resumePeriod restores a period, and with it the record last, which may be nil.
func (w *walk) resumePeriod(e *versions.Entry, last *treefile.Node) error {
	period := *e.Old
	period.Stat.TTL -= time.Duration(max(0, w.Now()-period.Stat.Mtime)) * time.Millisecond
	record, err := w.Tree.Current(op.Join(w.in.node, once.LastNode))
	if err != nil {
		return err
	}
	job, err := once.New(w.Conn, op.Base(w.in.node))

	// A record that an undo has restored is new too, but has an old token.
	var run once.Record
	oldRun := record != nil && json.Unmarshal(record.Data, &run) == nil && run.Token <= e.Created
	endedSince := record != nil && record.Stat.Mzxid > e.Deleted && !oldRun
	ranSince := w.exists(e.Path) || w.exists(op.Join(w.in.node, once.RunNode)) || endedSince
	if period.Stat.TTL <= 0 || ranSince || err != nil {
		if last != nil {
			w.create(last)
		}
		return nil
	}
	creation := func(n *treefile.Node) *op.Create {
		if n == nil {
			return nil
		}
		c := &treefile.Change{Path: n.Path, New: n}
		w.showChange(Describe(c))
		return n.Creation(false)
	}
	newLast, newPeriod := creation(last), creation(&period)
	if oldRun && run.Token == e.Created && !w.in.recordBack {
		w.show("change", record.Path, "gets the token of the period")
	}
	w.part.act = func(ctx context.Context) error { return job.Resume(ctx, newPeriod, e.Created, newLast) }
	return nil
}

// visitOverride restores the status that an operator has set for an id of a service, unless an instance has that id. Only the
// service changes an override together with its instance.
func (w *walk) visitOverride(e *versions.Entry) error {
	instance := strings.TrimPrefix(e.Path, historyDir)
	if e.Path == w.in.node || !w.exists(instance) {
		return w.plain(e)
	}
	now, err := w.Tree.Current(e.Path)
	if (now == nil) != (e.Old == nil) || (now != nil && string(now.Data) != string(e.Old.Data)) {
		w.lose(e)
		w.stay("the instance %s of %s is registered, and keeps its status; see coord services --help", op.Base(instance), &w.in)
	}
	return err
}
