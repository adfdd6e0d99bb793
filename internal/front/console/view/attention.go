package view

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/internal/protocol/queuenode"
	"github.com/coord-kv/coord/internal/protocol/room"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/op"
)

// concern is a service, queue or lock that needs attention.
type concern struct {
	Name  string  `json:"name"`
	Kind  string  `json:"kind"` // empty, critical; failed, full; deadlock, wait
	Count int64   `json:"count,omitempty"`
	Since op.Time `json:"since,omitzero"`
}

const (
	maxChecked = 10_000           // nodes of each recipe, because every screen asks for this view
	longWait   = 10 * time.Minute // as in ../ui/screens/locks.js
)

// attention lists by screen what is wrong with applications, as far as the caller may read it.
func (h history) attention(ctx context.Context, x handler.Request, q *Query) (any, error) {
	down := slices.DeleteFunc(h.downServices(x), func(c concern) bool { return c.Since != 0 && int64(c.Since) <= q.Dismissed })
	return map[string]page[concern]{
		"services": cut(down, 0, q), "queues": cut(stuckQueues(ctx, x), 0, q), "locks": cut(stuckLocks(ctx, x), 0, q),
	}, nil
}

// downServices lists the services without a usable instance, the latest loss first.
func (h history) downServices(x handler.Request) (all []concern) {
	list, _, err := someNames(x, discovery.Dir, &Query{}, maxChecked)
	if err != nil {
		return nil
	}
	// The ACL of a service is gone with its node. A caller who passes both checks could list its name, or has a rule for it.
	h.Observe(x.State(), x.Now())
	gone := h.GoneServices(x.Now())
	for _, path := range slices.Sorted(maps.Keys(gone)) {
		if _, exists := x.State().Usage(path); !exists && x.State().Access().Allows(path, x.Auth(), op.Read) {
			all = append(all, concern{Name: op.Base(path), Kind: "empty", Since: gone[path]})
		}
	}
	slices.SortStableFunc(all, func(a, b concern) int { return cmp.Compare(b.Since, a.Since) })
	left := maxChecked
	for _, name := range list {
		switch n, down := criticalOnly(x, op.Join(discovery.Dir, name), &left); {
		case !down || discovery.CheckName(name) != nil:
		case n == 0 && isLeftOver(x, op.Join(discovery.Dir, name)):
		case n == 0:
			all = append(all, concern{Name: name, Kind: "empty"})
		default:
			all = append(all, concern{Name: name, Kind: "critical", Count: n})
		}
	}
	return all
}

// isLeftOver reports whether an empty directory is a container that nobody wants to keep. Those of coord's services are deleted at
// once, but Curator's stay for a minute, or until they have had a child.
func isLeftOver(x handler.Request, dir string) bool {
	stat := x.State().Read(&op.Exists{Path: dir}, x.Auth()).Stat
	usage, _ := x.State().Usage(dir)
	return stat != nil && stat.Kind == op.Container && usage.Quota == op.Quota{}
}

// criticalOnly reports whether all children of dir are critical instances, and counts them. For a healthy service, it reads
// one. Each takes one from left.
func criticalOnly(x handler.Request, dir string, left *int) (n int64, only bool) {
	ids, err := x.Names(dir, "")
	if err != nil {
		return 0, false
	}
	for id := range ids {
		*left--
		if *left < 0 {
			return 0, false
		}
		data := x.State().Read(&op.Get{Path: op.Join(dir, id)}, x.Auth()).Data
		if status, ok := discovery.StatusOf(data); !ok || status != discovery.Critical {
			return 0, false
		}
		n++
	}
	return n, true
}

// stuckQueues lists the queues with failed items, and those that are nearly full.
func stuckQueues(ctx context.Context, x handler.Request) (all []concern) {
	list, _, _ := someNames(x, queue.Dir, &Query{}, maxChecked)
	left := int64(maxChecked)
	for _, name := range list {
		q, err := queue.New(x, name)
		dir := op.Join(queue.Dir, name)
		cost := 1 + childCount(x, dir)
		if err != nil || cost > left { // a ZooKeeper client's queue has its items there, and must not hide the next ones
			continue
		}
		left -= cost
		switch n, err := q.Lengths(ctx, op.ReadOptions{}); {
		case err != nil:
		case n.Failed > 0:
			all = append(all, concern{Name: name, Kind: "failed", Count: n.Failed})
		case n.Len > 0 && n.Len >= n.Items-n.Items/5, nearQuota(x, dir), nearQuota(x, dir+queuenode.Items):
			all = append(all, concern{Name: name, Kind: "full", Count: n.Len})
		}
	}
	return all
}

func nearQuota(x handler.Request, path string) bool {
	u, _ := x.State().Usage(path)
	return room.StateOf(u.Quota, u.Nodes, u.Bytes) >= room.NearlyFull
}

// stuckLocks looks for a deadlock and long waits among the five locks with the longest waits.
func stuckLocks(ctx context.Context, x handler.Request) (all []concern) {
	if childCount(x, recipe.LocksDir) > maxChecked {
		return nil
	}
	p, _ := longestWaits(ctx, x, &Query{Limit: 5})
	for _, w := range p.Deadlock {
		all = append(all, concern{Name: w.Lock, Kind: "deadlock"})
	}
	for _, l := range p.Rows {
		listed := slices.ContainsFunc(all, func(c concern) bool { return c.Name == l.Name })
		if w := l.Waiters.Rows; !listed && len(w) > 0 && x.Now().Sub(w[0].Since.Std()) > longWait {
			all = append(all, concern{Name: l.Name, Kind: "wait"})
		}
	}
	return all
}

// childCount is for limits of work, and ignores the caller's rights.
func childCount(x handler.Request, path string) int64 {
	return int64(cmp.Or(x.State().Read(&op.Exists{Path: path}, []op.Identity{op.Super}).Stat, &op.Stat{}).NumChildren)
}
