package metrics

import (
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/op"
)

// Locks, elections, queues and services are nodes, and a client may run the recipe itself, as ZooKeeper's do. The metrics therefore
// come from what the state machine sees, which is the same for every client.
//
// The gauges are read from one view at each scrape and are equal on all members. A lock takes constant time, however many
// clients wait for it. The counters count the lock events of requests that came through this member, so that their sum over
// all members counts each event once.

// maxCounted limits how many locks, elections, queues and service instances a scrape looks at, of each kind.
const maxCounted = 10_000

// everything is the identity that may read all nodes. Clients see only the totals.
var everything = []op.Identity{{Scheme: "super", ID: ""}}

// recipeCounts are the values of the gauges.
type recipeCounts struct {
	held       map[fsm.Mode]int64
	waiters    int64
	oldestWait time.Duration
	elections  int64 // with at least one candidate
	instances  map[discovery.Status]int64

	waitingItems, failedItems int64
	oldestItem                time.Duration
}

func countRecipes(v *fsm.View, now time.Time) recipeCounts {
	c := recipeCounts{
		held:      map[fsm.Mode]int64{fsm.Mutex: 0, fsm.SharedLock: 0, fsm.Semaphore: 0},
		instances: map[discovery.Status]int64{discovery.Passing: 0, discovery.Warning: 0, discovery.Critical: 0},
	}
	for _, lock := range children(v, recipe.LocksDir, false, maxCounted) {
		l := v.Line(lock.Path)
		c.held[l.Mode] += int64(l.Held)
		c.waiters += int64(l.Waiting)
		wait := now.Sub(l.Since.Std())
		if l.Waiting > 0 && wait > c.oldestWait && !isLeaderLatch(v, lock.Path) {
			c.oldestWait = wait
		}
	}
	for _, election := range children(v, recipe.ElectionsDir, false, maxCounted) {
		if v.Line(election.Path).Held > 0 {
			c.elections++
		}
	}
	c.countInstances(v)
	c.countItems(v, now)
	return c
}

// isLeaderLatch reports whether dir is an election of Curator, whose standbys are meant to wait.
func isLeaderLatch(v *fsm.View, dir string) bool {
	first := children(v, dir, false, 1)
	return len(first) > 0 && locknode.Family(first[0].Path) == "curator-latch"
}

// countItems adds up all queues. A label for each queue would have no bound, and show names to those who may not read them.
func (c *recipeCounts) countItems(v *fsm.View, now time.Time) {
	for _, q := range children(v, queue.Dir, false, maxCounted) {
		items, oldest := v.Backlog(q.Path)
		if items > 0 {
			c.waitingItems += int64(items)
			c.oldestItem = max(c.oldestItem, now.Sub(oldest.Std()))
		}
		if failed := v.Read(&op.Exists{Path: q.Path + queue.FailedDir}, everything).Stat; failed != nil {
			c.failedItems += int64(failed.NumChildren)
		}
	}
}

func (c *recipeCounts) countInstances(v *fsm.View) {
	left := maxCounted
	for _, service := range children(v, discovery.Dir, false, maxCounted) {
		instances := children(v, service.Path, true, left)
		for _, n := range instances {
			if status, ok := discovery.StatusOf(n.Data); ok {
				c.instances[status]++
			}
		}
		left -= len(instances)
		if left <= 0 {
			return
		}
	}
}

func children(v *fsm.View, dir string, data bool, limit int) []op.Node {
	return v.Read(&op.Children{Path: dir, WithData: data, Limit: int32(limit)}, everything).Nodes
}

type recipeMetrics struct{ held, waiters, oldest, elections, instances, items, oldestItem *prometheus.Desc }

func newRecipeMetrics() recipeMetrics {
	return recipeMetrics{
		held:       desc("locks_held", "Holders of locks, by mode.", "mode"),
		waiters:    desc("lock_waiters", "Clients queued for locks."),
		oldest:     desc("lock_oldest_waiter_seconds", "Time for which the first waiter of any lock has waited."),
		elections:  desc("elections", "Elections with at least one candidate."),
		instances:  desc("service_instances", "Registered service instances, by health.", "state"),
		items:      desc("queue_items", "Items of all queues that wait for a consumer, without delayed ones, or have failed.", "state"),
		oldestItem: desc("queue_oldest_item_seconds", "Time since the oldest item that waits for a consumer was pushed."),
	}
}

func (m recipeMetrics) describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{m.held, m.waiters, m.oldest, m.elections, m.instances, m.items, m.oldestItem} {
		ch <- d
	}
}

func (m recipeMetrics) collect(ch chan<- prometheus.Metric, c recipeCounts) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	for mode, n := range c.held {
		gauge(m.held, float64(n), mode.String())
	}
	for status, n := range c.instances {
		gauge(m.instances, float64(n), string(status))
	}
	gauge(m.waiters, float64(c.waiters))
	gauge(m.oldest, c.oldestWait.Seconds())
	gauge(m.elections, float64(c.elections))
	gauge(m.items, float64(c.waitingItems), "waiting")
	gauge(m.items, float64(c.failedItems), "failed")
	gauge(m.oldestItem, c.oldestItem.Seconds())
}

// lockCounters count lock events.
type lockCounters struct {
	acquisitions *prometheus.CounterVec
	waits, holds prometheus.Observer
	lost         *prometheus.CounterVec
	terms        prometheus.Counter

	mu    sync.Mutex
	since map[string]op.Time // when the holders at these paths got their locks, as far as this member has seen it
}

const maxSince = 100_000

// The label values for why a client stopped waiting, and why a holder lost its lock without releasing it.
var (
	waitEndReasons  = [...]string{fsm.ClosedByOwner: "gave_up", fsm.Killed: "removed", fsm.Expired: "session_expired", fsm.TakenOver: "taken_over"}
	lockLossReasons = [...]string{fsm.ClosedByOwner: "", fsm.Killed: "broken_by_admin", fsm.Expired: "session_expired", fsm.TakenOver: "taken_over"}
)

func (m *Metrics) makeLocks() {
	c := &m.locks
	c.acquisitions = preset(m.counters("lock_acquisitions_total", "Lock attempts by result.", "result"), append(waitEndReasons[:], "acquired")...)
	c.waits = m.histogram("lock_wait_duration_seconds", "Time a successful acquirer waited.", holdBuckets)
	c.holds = m.histogram("lock_hold_duration_seconds", "Time locks were held.", holdBuckets)
	c.lost = preset(m.counters("lock_lost_total", "Locks lost without release, by reason.", "reason"), lockLossReasons[1:]...)
	c.terms = m.counter("election_leader_changes_total", "Terms of elections that have begun.")
	c.since = map[string]op.Time{}
}

// Turn records a lock event that was applied at that time. It needs all events, in order, and counts those whose request came
// through this member (mine).
func (m *Metrics) Turn(t fsm.LockEvent, at op.Time, mine bool) {
	c := &m.locks
	switch {
	case t.Kind == fsm.TermBegan && mine && strings.HasPrefix(t.Path, recipe.ElectionsDir+"/"):
		c.terms.Inc()
	case !strings.HasPrefix(t.Path, recipe.LocksDir+"/"):
	case t.Kind == fsm.LockGranted:
		c.came(t, at, mine)
	case t.Kind == fsm.GrantEnded:
		c.ended(t, at, mine)
	case t.Kind == fsm.WaitEnded && mine:
		c.acquisitions.WithLabelValues(waitEndReasons[t.Why]).Inc()
	}
}

func (c *lockCounters) came(t fsm.LockEvent, at op.Time, mine bool) {
	c.mu.Lock()
	if len(c.since) >= maxSince { // after a snapshot, holders may be gone without an event
		clear(c.since)
	}
	c.since[t.Path] = at
	c.mu.Unlock()
	if mine {
		c.acquisitions.WithLabelValues("acquired").Inc()
		c.waits.Observe(between(t.Came, at).Seconds())
	}
}

func (c *lockCounters) ended(t fsm.LockEvent, at op.Time, mine bool) {
	c.mu.Lock()
	since, known := c.since[t.Path]
	delete(c.since, t.Path)
	c.mu.Unlock()
	if !mine {
		return
	}
	if known {
		c.holds.Observe(between(since, at).Seconds())
	}
	if t.Why != fsm.ClosedByOwner {
		c.lost.WithLabelValues(lockLossReasons[t.Why]).Inc()
	}
}

// between returns the time from one to the other, at least 0: the clocks of two leaders may differ.
func between(from, to op.Time) time.Duration {
	return max(time.Duration(to-from)*time.Millisecond, 0)
}
