package fsm

import (
	"strconv"
	"strings"

	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// The nodes that recipes write for work that the cluster has already accepted: an item in a queue, a place in a line, a run, or an
// instance. They are recognized by where they are, so it doesn't matter which client or release writes them.
//
// Each kind has a highest number, most of them for each node of accepted work. That bounds how far they can exceed a quota.
// Decisions depend on this file, so a change needs a new state version.

const (
	// maxRecords is how many records a lock may have beyond a limit. Clients tidy them long before that.
	maxRecords = 1024
	// maxConsumers is the same for the waiting consumers of all queues.
	maxConsumers = 100_000
	// maxNeighbours is the number of directories in which the item of a claim is looked for.
	maxNeighbours = 64
	// maxInstance is the size of the largest instance of a service, with the longest reasons for its status.
	maxInstance = 12 << 10
)

// recordPurpose returns the purpose of writing the node n at path, or Adds if it is no such record. scope is the subtree that
// has no room.
func (e *effect) recordPurpose(path string, n *node, scope string) limits.Purpose {
	switch {
	case e.isFailedItem(path, n, scope), e.marksInstance(path, n):
		return limits.Finishes
	case n.dataLen > maxNote:
		return limits.Adds
	case e.isClaim(path, n), e.isConsumer(path, n):
		return limits.Receives
	case e.recordsAttempt(path), e.configuresQueue(path), e.recordsGrant(path, n), e.opensBarrier(path),
		e.endsRun(path), e.asksToResign(path, n):
		return limits.Finishes
	}
	return limits.Adds
}

// had reports whether a node existed before the effect.
func (e *effect) had(path string) bool {
	_, ok := e.before.nodes.Get(path)
	return ok
}

// hadLine reports whether a directory had holders or waiters.
func (e *effect) hadLine(dir string) bool {
	n, ok := e.before.nodes.Get(dir)
	return ok && n.sequence() != nil
}

// hasRoomForRecord reports whether the node at path replaces another, or has few siblings.
func (e *effect) hasRoomForRecord(path string) bool {
	dir, ok := e.m.nodes.Get(op.Parent(path))
	return e.had(path) || (ok && dir.children() <= maxRecords)
}

// isClaim reports whether an ephemeral node has the name of a numbered node in a neighbouring directory. The queues of coord, kazoo
// and Curator all claim their items that way.
func (e *effect) isClaim(path string, n *node) bool {
	name, dir := op.Base(path), op.Parent(path)
	if _, numbered := locknode.Number(name); !numbered || n.kind != op.Ephemeral || n.numbered || dir == op.Root {
		return false
	}
	looked := 0
	for neighbour := range e.before.ChildNames(op.Parent(dir)) {
		item, ok := e.before.nodes.Get(op.Join(op.Join(op.Parent(dir), neighbour), name))
		if ok && item.kind != op.Ephemeral && neighbour != op.Base(dir) {
			return true
		}
		looked++
		if looked == maxNeighbours {
			break
		}
	}
	return false
}

// isConsumer reports whether n is the place of a consumer that waits for an item. Its queue needn't exist yet.
func (e *effect) isConsumer(path string, n *node) bool {
	const lines = "/waiting" + queuenode.Dir
	if n.kind != op.Ephemeral || n.dataLen > 0 || op.Parent(op.Parent(path)) != lines {
		return false
	}
	all, _ := e.m.Usage(lines)
	return all.Nodes <= maxConsumers
}

// splitQueue returns the queue that has the node at path, and the rest of the path. The queue is "" for other nodes.
func splitQueue(path string) (queue, rest string) {
	below, ok := strings.CutPrefix(path, queuenode.Dir+"/")
	if !ok {
		return "", ""
	}
	name, _, _ := strings.Cut(below, "/")
	return op.Join(queuenode.Dir, name), below[len(name):]
}

// recordsAttempt reports whether the node at path has the delay or the number of attempts of an item.
func (e *effect) recordsAttempt(path string) bool {
	queue, rest := splitQueue(path)
	name := "/" + op.Base(path)
	return (rest == queuenode.Claims+name || rest == queuenode.Attempts+name) && e.had(queue+queuenode.Items+name)
}

// configuresQueue reports whether the node at path has the limits of an existing queue, or is its directory of failed items.
func (e *effect) configuresQueue(path string) bool {
	queue, rest := splitQueue(path)
	return queue != "" && (rest == "" || rest == queuenode.Failed) && e.had(queue+queuenode.Items)
}

// isFailedItem reports whether n is an item that was moved to the failed ones within scope, or the note below it. The quota of
// the failed items themselves therefore applies: the queue then keeps the item.
func (e *effect) isFailedItem(path string, n *node, scope string) bool {
	queue, rest := splitQueue(path)
	id, failed := strings.CutPrefix(rest, queuenode.Failed+"/")
	if !failed || !rulekey.Covers(scope, queue) {
		return false
	}
	id, note := strings.CutSuffix(id, "/about")
	item := queue + queuenode.Items + "/" + id
	old, existed := e.before.nodes.Get(item)
	_, stays := e.m.nodes.Get(item)
	switch {
	case !existed || stays:
		return false
	case note:
		return n.dataLen <= maxNote
	}
	return n.dataLen <= old.dataLen
}

// recordsGrant reports whether n is written when a participant of a lock or an election waits, gets its turn, or leaves.
func (e *effect) recordsGrant(path string, n *node) bool {
	dir := op.Parent(path)
	if lock, ok := strings.CutPrefix(dir, "/history/"); ok && n.kind == op.TTL {
		// Only a broken minimum hold has no line.
		return (e.hadLine("/"+lock) || e.had("/"+lock+"/"+locknode.MinHold)) && e.hasRoomForRecord(path)
	}
	if waiter, ok := strings.CutSuffix(path, ".waits"); ok && n.kind == op.Ephemeral {
		place, had := e.before.nodes.Get(waiter)
		return had && place.numbered && place.kind == op.Ephemeral
	}
	if op.Base(path) == locknode.MinHold {
		return n.kind == op.TTL && e.hadLine(dir)
	}
	t, elects := e.m.terms.Get(path)
	return elects && t.zxid == e.m.zxid && e.hadLine(path)
}

// opensBarrier reports whether the node at path counts a closed latch down, or lets the members of a double barrier begin.
func (e *effect) opensBarrier(path string) bool {
	dir := op.Parent(path)
	switch op.Parent(dir) {
	case "/latches":
		old, existed := e.before.nodes.Get(dir)
		now, exists := e.m.nodes.Get(dir)
		if !existed || !exists {
			return false
		}
		count, err := strconv.ParseInt(string(old.bytes()), 10, 64)
		return err == nil && int64(now.children()) <= min(count, recipenode.MaxLatchCount)
	case recipenode.DoublesDir:
		return op.Base(path) == recipenode.Ready && e.had(op.Join(dir, recipenode.Members))
	}
	return false
}

// endsRun reports whether the node at path has the result of a job's run, which the effect ends.
func (e *effect) endsRun(path string) bool {
	dir := op.Parent(path)
	if e.m.stateVersion < stateversion.HardQuotas || op.Parent(dir) != recipenode.OnceDir || op.Base(path) != recipenode.Last {
		return false
	}
	run, ran := e.before.nodes.Get(op.Join(dir, recipenode.Run))
	_, runs := e.m.nodes.Get(op.Join(dir, recipenode.Run))
	return ran && !runs && run.kind == op.Ephemeral
}

// marksInstance reports whether n is a registered instance of a service, or the status that an operator has set for one.
func (e *effect) marksInstance(path string, n *node) bool {
	instance := path
	if op.Within(path, "/history/services") {
		instance = strings.TrimPrefix(path, "/history")
	}
	if e.m.stateVersion < stateversion.HardQuotas || op.Parent(op.Parent(instance)) != "/services" || n.dataLen > maxInstance {
		return false
	}
	old, existed := e.before.nodes.Get(instance)
	return existed && old.kind == op.Ephemeral && old.dataLen > 0 // an empty node passes a quota of bytes
}

// asksToResign reports whether n is the node of a leader, which a transfer rewrites when it starts the grace period.
func (e *effect) asksToResign(path string, n *node) bool {
	old, existed := e.before.nodes.Get(path)
	if e.m.stateVersion < stateversion.HardQuotas || !existed || !old.numbered || old.kind != op.Ephemeral {
		return false
	}
	timer, runs := e.m.nodes.Get(op.Join(op.Parent(path), locknode.MinHold))
	return runs && timer.mzxid == e.m.zxid && n.dataLen <= old.dataLen
}
