package view

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
)

// concern is one reason why a service, queue, job, lock or account needs attention.
type concern struct {
	Name   string  `json:"name"`
	Kind   string  `json:"kind"` // see ../ui/attention.js
	Count  int64   `json:"count,omitempty"`
	Since  op.Time `json:"since,omitzero"`
	Detail string  `json:"detail,omitempty"` // the id of an item, or the token or status of a run
	Token  op.Zxid `json:"token,omitempty"`  // of that item's delivery, or that breaks the lock

	Held  op.Time     `json:"held,omitzero"`   // since when a lock is held, if that is long
	Cycle []spec.Wait `json:"cycle,omitempty"` // of a deadlock
}

const (
	maxChecked = 10_000          // nodes of each kind, because every screen asks for this view
	maxJobs    = maxChecked / 4  // a job has up to four nodes
	longWait   = 5 * time.Minute // an HTTP waiter asks again after 10; as in ../ui/screens/locks.js
	longHold   = time.Hour       // as there
	oldBacklog = time.Hour       // as in ../ui/screens/queues.js, and in the alert CoordQueueBacklog
)

// attention lists by screen what is wrong with applications, as far as the caller may read it.
// The limit is for each kind of concern, so that none hides another.
func (h history) attention(ctx context.Context, x handler.Request, q *Query) (any, error) {
	report := func(all []concern, complete bool) any {
		rows := []concern{}
		names, kinds := map[string]bool{}, map[string]int{}
		for _, c := range all {
			names[c.Name] = true
			for _, w := range c.Cycle {
				names[w.Lock] = true
			}
			kinds[c.Kind]++
			if kinds[c.Kind] <= q.Limit {
				rows = append(rows, c)
			}
		}
		return map[string]any{"rows": rows, "more": len(all) - len(rows), "total": len(names), "partial": !complete}
	}

	down, complete := h.downServices(x, maxChecked)
	return map[string]any{
		"services": report(withoutDismissed(down, q.Dismissed), complete), "queues": report(stuckQueues(ctx, x)),
		"jobs": report(stuckJobs(ctx, x)), "locks": report(stuckLocks(ctx, x)), "accounts": report(h.nearLimits(x)),
	}, nil
}

// withoutDismissed leaves out the losses that the user has seen. The list has the words TIME/NAME
// for one service, and TIME for all, in Unix milliseconds. A later loss shows again.
func withoutDismissed(down []concern, list string) []concern {
	seen := map[string]int64{}
	for word := range strings.FieldsSeq(list) {
		at, name, _ := strings.Cut(word, "/")
		ms, _ := strconv.ParseInt(at, 10, 64) // 0 hides nothing
		seen[name] = max(seen[name], ms)
	}
	return slices.DeleteFunc(down, func(c concern) bool { return c.Since != 0 && int64(c.Since) <= max(seen[c.Name], seen[""]) })
}

func older(x handler.Request, t op.Time, age time.Duration) bool {
	return t != 0 && x.Now().Sub(t.Std()) > age
}

// downServices lists the services without a usable instance, the latest loss first. It checks
// up to most services, and as many instances.
func (h history) downServices(x handler.Request, most int) (all []concern, complete bool) {
	list, complete := ownNames(x, discovery.Dir, most)
	// The ACL of a service is gone with its node. A caller who passes both checks could list its name, or has a rule for it.
	h.Past.Observe(x.State(), x.Now())
	gone := h.Past.GoneServices(x.Now())
	for _, path := range slices.Sorted(maps.Keys(gone)) {
		if _, exists := x.State().Usage(path); !exists && x.State().Access().Allows(path, x.Auth(), op.Read) {
			all = append(all, concern{Name: op.Base(path), Kind: "empty", Since: gone[path]})
		}
	}
	slices.SortStableFunc(all, func(a, b concern) int { return cmp.Compare(b.Since, a.Since) })
	left := most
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
	return all, complete && left >= 0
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

// stuckQueues lists long-taken items, failed items, old backlogs, and queues that are nearly full.
func stuckQueues(ctx context.Context, x handler.Request) (all []concern, complete bool) {
	list, complete := ownNames(x, queue.Dir, maxChecked)
	left, claims := int64(maxChecked), maxChecked
	for _, name := range list {
		dir := op.Join(queue.Dir, name)
		cost := 1 + childCount(x, dir)
		if cost > left { // a ZooKeeper client's queue has its items there, and must not hide the next ones
			_, isOurs := x.State().Usage(dir + queuenode.Items)
			complete = complete && !isOurs
			continue
		}
		left -= cost
		q, err := readQueue(ctx, x, name, &claims)
		if err != nil {
			complete = complete && recipe.Unless(err, op.BadPath) == nil
			continue
		}

		if q.hung > 0 {
			all = append(all, concern{Name: name, Kind: "taken", Count: q.hung, Since: q.ReceivedSince, Detail: q.taken[0].ID, Token: q.taken[0].Claim})
		}
		if q.Failed > 0 {
			all = append(all, concern{Name: name, Kind: "failed", Count: q.Failed})
		}
		if older(x, q.Oldest, oldBacklog) {
			all = append(all, concern{Name: name, Kind: "backlog", Count: q.Length - q.Received - q.Delayed, Since: q.Oldest})
		}
		if (q.Length > 0 && q.Length >= q.MaxItems-q.MaxItems/5) || nearQuota(x, dir) || nearQuota(x, dir+queuenode.Items) {
			all = append(all, concern{Name: name, Kind: "full", Count: q.Length})
		}
	}
	return append(all, crowdedPrefixes(x, list)...), complete && claims >= 0
}

// stuckJobs lists overdue, unfinished and failed runs.
func stuckJobs(ctx context.Context, x handler.Request) (all []concern, complete bool) {
	list, complete := ownNames(x, once.Dir, maxJobs)
	checked, err := describe(page[string]{Rows: list}, func(name string) (job, error) { return readJob(ctx, x, name) })
	for _, j := range checked.Rows {
		all = append(all, j.Concerns...)
	}
	return all, complete && err == nil
}

func nearQuota(x handler.Request, path string) bool {
	u, _ := x.State().Usage(path)
	return limits.StateOf(u.Quota, u.Nodes, u.Bytes) >= limits.NearlyFull
}

// childCount is for limits of work, and ignores the caller's rights.
func childCount(x handler.Request, path string) int64 {
	return int64(cmp.Or(x.State().Read(&op.Exists{Path: path}, []op.Identity{op.Super}).Stat, &op.Stat{}).NumChildren)
}
