// Package vitals keeps the recent past of a member in memory: measurements for coord doctor and the console, and the end of the
// log for coord debug. They therefore work without a monitoring system.
package vitals

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/op"
)

const (
	interval   = 10 * time.Second
	retention  = time.Hour
	syncWindow = 5 * time.Minute
	stillSlow  = 30 * time.Second
	minTrend   = 10 * time.Minute // a shorter history predicts nothing
)

// Member is the member that a Recorder measures.
type Member interface {
	Status() op.Status
	ViewNow(o op.ReadOptions) (v *fsm.View, info op.ReadInfo, err error, ok bool)
}

// Recorder measures a member regularly. It is safe for concurrent use.
type Recorder struct {
	Member  Member
	Metrics *metrics.Metrics
	Now     func() time.Time                          // the wall clock
	Use     func(*fsm.View, string) limits.AccountUse // see access.Guard.Use
	Past    Past                                      // observes the state once a second
	fullest fullest

	mu      sync.Mutex
	samples []sample // the oldest first
	faults  faults
}

type sample struct {
	at               time.Time // compared by the monotonic clock
	wall             op.Time
	syncs, slowSyncs int64
	free             int64
	Load
}

// Load is how busy the member was at one time.
type Load struct {
	Uptime   int64  `json:"uptime"` // in milliseconds
	Applied  uint64 `json:"applied"`
	Pending  int    `json:"pending"`
	Sessions int    `json:"sessions"`
	Leases   int64  `json:"leases"`
	Memory   int64  `json:"memory_used"`
}

// Run records until ctx ends. Several calls may run at once.
func (r *Recorder) Run(ctx context.Context) {
	for tick, second := time.Tick(interval), time.Tick(time.Second); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			r.record()
		case <-second:
			if view, _, err, ok := r.Member.ViewNow(op.ReadOptions{Level: op.Eventual}); ok && err == nil {
				r.Past.Observe(view, r.Now())
			}
		}
	}
}

func (r *Recorder) record() {
	st, leases := r.Member.Status(), r.Leases()
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.samples); n > 0 && time.Since(r.samples[n-1].at) < interval/2 {
		return // another call of Run has measured
	}
	r.samples = slices.DeleteFunc(r.samples, func(s sample) bool { return time.Since(s.at) > retention })
	r.samples = append(r.samples, r.measure(&st, leases))
	r.faults.observe(st.Conditions, r.Now())
}

// measure runs under the mutex, so it mustn't call the member, which may be paused in a test.
func (r *Recorder) measure(st *op.Status, leases int64) sample {
	s := sample{at: time.Now(), wall: op.Time(r.Now().UnixMilli()), free: freeBytes(st),
		Load: Load{st.Uptime.Milliseconds(), st.Applied, st.Pending, st.Sessions, leases, st.MemoryUsed}}
	s.syncs, s.slowSyncs = r.Metrics.Syncs()
	return s
}

// Leases returns the number of open leases, which op.Status lacks. Like the number of sessions
// there, it is 0 until the member has loaded its data.
func (r *Recorder) Leases() int64 {
	if view, _, err, ok := r.Member.ViewNow(op.ReadOptions{Level: op.Eventual}); ok && err == nil {
		return view.Counts().Leases
	}
	return 0
}

// freeBytes counts the journal as free, because it gives way before the disk is full. Its growth is therefore no trend.
func freeBytes(st *op.Status) int64 {
	return st.FreeBytes + min(st.Journal.Bytes, math.MaxInt64-max(0, st.FreeBytes))
}

// countedFree returns the free space that the member compares with space-mark, or an estimate while it isn't in a cluster.
func countedFree(st *op.Status) int64 {
	for _, m := range st.Plan.Members {
		if m.ID == st.Member {
			return m.Free
		}
	}
	return freeBytes(st) - st.CheckpointBytes
}

// Load returns the load of the last hour, the oldest first.
func (r *Recorder) Load() []Load {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make([]Load, 0, len(r.samples))
	for _, s := range r.samples {
		if s.Applied > 0 { // the member had loaded its data
			all = append(all, s.Load)
		}
	}
	return all
}

// Report returns the vitals, without the names that a caller with these identities may not see.
func (r *Recorder) Report(auth []op.Identity) *health.Vitals {
	st, leases := r.Member.Status(), r.Leases()
	r.mu.Lock()
	now := r.measure(&st, leases)
	all := append(slices.Clone(r.samples), now)
	recurring := r.faults.recurring(r.Now())
	r.mu.Unlock()

	var before, lately sample // the counters start at 0
	for _, s := range all {
		if now.at.Sub(s.at) >= syncWindow {
			before = s
		}
		if now.at.Sub(s.at) >= stillSlow {
			lately = s
		}
	}
	v := &health.Vitals{
		Time: now.wall, Started: now.wall - op.Time(st.Uptime.Milliseconds()), ClockJump: largestJump(all).Milliseconds(),
		Syncs: now.syncs - before.syncs, SlowSyncs: now.slowSyncs - before.slowSyncs, StillSlow: now.slowSyncs > lately.slowSyncs,
		DiskFree:     max(0, countedFree(&st)),
		DiskGrowth:   growth(all, func(s sample) int64 { return -s.free }),
		MemoryGrowth: growth(all, func(s sample) int64 { return s.Memory }),
		Conditions:   st.Conditions,
		Journal:      st.Journal,
		Recurring:    recurring,
		Restarts:     restarts(st.Members),
	}
	v.LastBackup, v.BacksUp = r.Metrics.LastBackup()
	if view, _, err, ok := r.Member.ViewNow(op.ReadOptions{Level: op.Eventual}); ok && err == nil {
		c := caller{view, auth}
		v.HotPaths, v.BusyLocks = c.hotPaths(r.Metrics.HotPaths()), c.busyLocks()
		v.MixedLocks, v.ImportedSessions = c.mixedLocks(), c.importedSessions()
		v.Largest, v.Restricted = c.largest(), !c.administers()
		v.Tokens, v.TokensHidden = c.tokens()
		v.BusyWriters = c.busyWriters(r.Metrics.BusyWriters())
		v.ExposedKeys = c.exposedKeys()
		v.Retries = c.retryUse()
		if c.administers() {
			v.Accounts = r.FullestAccounts()
		}
	}
	return v
}

// largestJump compares the wall clock with the monotonic clock.
func largestJump(all []sample) (largest time.Duration) {
	for i, s := range all[1:] {
		jump := time.Duration(s.wall-all[i].wall)*time.Millisecond - s.at.Sub(all[i].at)
		if jump.Abs() > largest.Abs() {
			largest = jump
		}
	}
	return largest
}

// growth returns the increase of a value per hour. It is the lower rate of the two halves of the history, so that a single
// step, such as an import or a new log file, is no trend.
func growth(all []sample, value func(sample) int64) int64 {
	first := all[0]
	middle := all[len(all)/2]
	last := all[len(all)-1]
	if min(middle.at.Sub(first.at), last.at.Sub(middle.at)) < minTrend/2 {
		return 0
	}
	rate := func(a, b sample) int64 { return int64(float64(value(b)-value(a)) / b.at.Sub(a.at).Hours()) }
	return max(0, min(rate(first, middle), rate(middle, last)))
}
