package check

import (
	"cmp"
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
	for _, id := range n.nodes[queue+"/items"].children {
		if itemName.MatchString(id) && n.missing(queue+"/claims/"+id) && !n.notDue(queue+"/items/"+id) {
			r.First = min(id, cmp.Or(r.First, id))
			r.Len++
		}
	}
	return op.Result{Rank: r}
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
	id := available.First
	count, attempt := x.Queue+"/attempts/"+id, int64(1)
	if !n.missing(count) {
		attempt += int64(n.nodes[count].version) + 1
	}
	if x.NotLast && attempt > 1 && attempt == x.Attempts {
		return no(op.PreconditionFailed)
	}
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
