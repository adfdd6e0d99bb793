package check

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/op"
)

var (
	queuePath = regexp.MustCompile(`^/queues/[^/]*$`)
	itemName  = regexp.MustCompile(`^\d\d-\d{1,17}$`)
)

// availableItems describes the items of a queue that are neither claimed nor delayed.
func (n *Namespace) availableItems(queue string) op.Result {
	if n.missing(queue + "/items") {
		return no(op.NoNode)
	}
	r := &op.RankInfo{}
	if ids := n.availableIDs(queue); len(ids) > 0 {
		r.First, r.Len = ids[0], int32(len(ids))
	}
	return op.Result{Rank: r}
}

// availableIDs returns the names of those items, sorted.
func (n *Namespace) availableIDs(queue string) (ids []string) {
	for _, id := range n.nodes[queue+"/items"].children {
		if itemName.MatchString(id) && n.missing(queue+"/claims/"+id) && !n.notDue(queue+"/items/"+id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// refusesPush reports whether dir has the items of a queue whose quota of nodes is used up. A quota refuses nothing else here,
// so the checkers demand that the workers go on.
func (n *Namespace) refusesPush(dir string) bool {
	queue, ok := strings.CutSuffix(dir, "/items")
	limit := n.nodes[queue].quota.HardCount
	return ok && limit > 0 && queuePath.MatchString(queue) && n.countNodes(queue) >= limit
}

func (n *Namespace) countNodes(path string) int64 {
	count := int64(1)
	for _, name := range n.nodes[path].children {
		count += n.countNodes(op.Join(path, name))
	}
	return count
}

func (n *Namespace) nextAttempt(queue, id string) int64 {
	if count := queue + "/attempts/" + id; !n.missing(count) {
		return int64(n.nodes[count].version) + 2
	}
	return 1
}

// notDue reports whether the delay that was pushed together with an item is still there.
func (n *Namespace) notDue(item string) bool {
	claims := op.Parent(op.Parent(item)) + "/claims"
	return slices.ContainsFunc(n.nodes[claims].children, func(name string) bool {
		return strings.HasPrefix(name, "due-") && n.nodes[op.Join(claims, name)].czxid == n.nodes[item].czxid
	})
}

// receive claims the first available item, and counts the attempt.
func (n *Namespace) receive(r *op.Request, x *op.Receive) op.Result {
	switch {
	case n.stateVersion < 5:
		return no(op.Unsupported)
	case !queuePath.MatchString(x.Queue):
		return no(op.BadPath)
	}
	available := n.availableItems(x.Queue).Rank
	if available == nil || available.Len == 0 {
		return no(op.NoNode)
	}
	candidates := n.availableIDs(x.Queue)
	if n.stateVersion < 6 {
		candidates = candidates[:1]
	}
	accepted := slices.IndexFunc(candidates, func(id string) bool {
		attempt := n.nextAttempt(x.Queue, id)
		return !x.NotLast || attempt == 1 || attempt != x.Attempts
	})
	if accepted < 0 || accepted > 1000 {
		return no(op.PreconditionFailed)
	}
	id := candidates[accepted]
	count, attempt := x.Queue+"/attempts/"+id, n.nextAttempt(x.Queue, id)
	delay := max(x.RetryDelay, min(x.RetryDelay<<min(attempt-1, 20), 10*time.Minute))
	if attempt >= x.Attempts {
		delay = 0
	}
	for _, o := range []op.Op{
		&op.Create{Path: x.Queue + "/claims/" + id, Kind: op.Ephemeral, TTL: delay, Parents: true},
		&op.Create{Path: count, Kind: op.TTL, TTL: 720 * time.Hour, Parents: true, Replace: true},
	} {
		if res := n.write(r, o); res.Err != nil {
			return res
		}
	}
	item := x.Queue + "/items/" + id
	res := op.Result{Path: item, Stat: n.stat(item), Count: attempt, Rank: &op.RankInfo{Len: available.Len - 1}}
	if res.Stat.DataLength <= 1024 {
		res.Data = n.nodes[item].data
	}
	return res
}

// uncount takes back an attempt, if a withdrawn node was the claim of an item.
func (n *Namespace) uncount(claim string) {
	queue, id := op.Parent(op.Parent(claim)), op.Base(claim)
	count := queue + "/attempts/" + id
	isClaim := queuePath.MatchString(queue) && itemName.MatchString(id) && claim == queue+"/claims/"+id
	old := n.nodes[count]
	if n.stateVersion < 6 || !isClaim || old.kind != op.TTL || len(old.children) > 0 {
		return
	}
	n.remove(count)
	if old.version > 0 {
		lower := n.born(nil, op.TTL)
		lower.ttl = 720 * time.Hour
		lower.version = old.version - 1
		n.add(count, lower)
	}
}
