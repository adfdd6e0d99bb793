package metrics

import (
	"iter"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
)

// failureCounts is the time for which a failed run is counted. Its record stays for ever, so the
// alert for a job that never runs again would never end.
const failureCounts = 24 * time.Hour

// hungMetrics are the gauges of jobs and items that hang or have failed. The alerts use ages, so
// that a user with long jobs can change their thresholds. An age is that at the time of the
// reading: the work may have ended before the survey's next round.
type hungMetrics struct {
	problems, overdue, taken *prometheus.Desc

	jobs   survey[jobProblems]
	claims survey[time.Duration]
}

type jobProblems struct {
	overdue, failed, unfinished, damaged int
	oldestOverdue                        time.Duration
}

func newHungMetrics() *hungMetrics {
	return &hungMetrics{
		problems: desc("once_problems", "Jobs whose run is overdue or unfinished, whose last run has failed within 24 hours, or whose record is damaged.", "problem"),
		overdue:  desc("once_oldest_overdue_seconds", "Time since the oldest overdue run began."),
		taken:    desc("queue_oldest_taken_seconds", "Longest time for which a consumer has had its item."),
		jobs:     survey[jobProblems]{walk: walkJobs},
		claims:   survey[time.Duration]{walk: walkClaims},
	}
}

func (m *hungMetrics) describe(ch chan<- *prometheus.Desc) {
	ch <- m.problems
	ch <- m.overdue
	ch <- m.taken
}

// collect needs a current state. In that of a cut-off member, all work seems to hang.
func (m *hungMetrics) collect(ch chan<- prometheus.Metric, v *fsm.View, now time.Time) {
	if p := m.jobs.step(v, now); p != nil {
		for problem, n := range map[string]int{"overdue": p.overdue, "failed": p.failed, "unfinished": p.unfinished, "damaged": p.damaged} {
			ch <- prometheus.MustNewConstMetric(m.problems, prometheus.GaugeValue, float64(n), problem)
		}
		ch <- prometheus.MustNewConstMetric(m.overdue, prometheus.GaugeValue, p.oldestOverdue.Seconds())
	}

	if oldest := m.claims.step(v, now); oldest != nil {
		ch <- prometheus.MustNewConstMetric(m.taken, prometheus.GaugeValue, oldest.Seconds())
	}
}

// walkJobs has the names of jobs as its positions.
func walkJobs(v *fsm.View, after string, now time.Time, sum *jobProblems) iter.Seq[string] {
	return func(yield func(string) bool) {
		for name := range childrenAfter(v, once.Dir, after) {
			sum.add(v, name, now)
			if !yield(name) {
				return
			}
		}
	}
}

func (p *jobProblems) add(v *fsm.View, name string, now time.Time) {
	const most = 16 // a job has four nodes, but a user may have created any number beside them
	nodes := v.Read(&op.Children{Path: op.Join(once.Dir, name), WithData: true, WithStat: true, Limit: most}, everything).Nodes
	s, err := once.StateOf(nodes)
	if err != nil {
		p.damaged++
		return
	}

	switch t := s.Taken(true); {
	case t == nil:
	case t.Overdue:
		p.overdue++
		p.oldestOverdue = max(p.oldestOverdue, now.Sub(t.Since.Std()))
	case t.Unfinished():
		p.unfinished++
	}

	if r := s.Last; r != nil && now.Sub(r.Ended.Std()) < failureCounts && once.IsFailure(r.Status, r.Failed) {
		p.failed++
	}
}

// walkClaims finds the age of the oldest claim. Its positions are QUEUE/CLAIM, and QUEUE/ before a
// queue's first claim.
func walkClaims(v *fsm.View, after string, now time.Time, oldest *time.Duration) iter.Seq[string] {
	return func(yield func(string) bool) {
		walkQueue := func(name, after string) bool {
			for id, stat := range childrenAfter(v, op.Join(queue.Dir, name)+queuenode.Claims, after) {
				if strings.HasPrefix(id, queuenode.PushDelay) { // these sort last, and can be many
					break
				}
				if queue.IsClaim(stat) {
					*oldest = max(*oldest, now.Sub(stat.Ctime.Std()))
				}
				if !yield(name + "/" + id) {
					return false
				}
			}
			return true
		}

		begun, claim, resumes := strings.Cut(after, "/")
		if resumes && !walkQueue(begun, claim) {
			return
		}
		for name := range childrenAfter(v, queue.Dir, begun) {
			if !yield(name+"/") || !walkQueue(name, "") {
				return
			}
		}
	}
}
