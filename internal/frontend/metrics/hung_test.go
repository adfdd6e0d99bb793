package metrics

import (
	"fmt"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// work is a state whose nodes are all created at the Unix time 0.
type work struct {
	testing.TB
	*fsm.Machine
}

func newWork(t testing.TB) work { return work{t, fsm.New()} }

func (w work) do(r *op.Request) op.Result {
	res := w.Apply(&op.Batch{Requests: []*op.Request{r}}).Results[0]
	if res.Err != nil {
		w.Fatalf("%+v: %v", r.Op, res.Err)
	}
	return res
}

func (w work) create(path string, kind op.NodeKind, data string) {
	o := &op.Create{Path: path, Kind: kind, Data: []byte(data), Parents: true}
	r := &op.Request{Op: o}
	switch kind {
	case op.TTL:
		o.TTL = time.Hour
	case op.Ephemeral:
		r.Session = w.do(&op.Request{Op: &op.OpenSession{Timeout: time.Minute}}).Session.ID
	}
	w.do(r)
}

func after(d time.Duration) time.Time { return time.Unix(0, 0).Add(d) }

func TestJobProblems(t *testing.T) {
	w := newWork(t)
	w.create("/once/long/period", op.TTL, "")
	w.create("/once/long/run", op.Ephemeral, "")
	w.create("/once/hung/run", op.Ephemeral, "")
	w.create("/once/died/period", op.TTL, "")
	w.create("/once/fine/last", op.Persistent, `{"status":"exit code 0"}`)
	w.create("/once/text/last", op.Persistent, `{"status":"3 errors"}`)
	w.create("/once/exited/last", op.Persistent, `{"status":"exit code 1"}`)
	w.create("/once/raised/last", op.Persistent, `{"status":"no disk","failed":true}`)
	w.create("/once/junk/last", op.Persistent, "junk")

	for age, failed := range map[time.Duration]int{23 * time.Hour: 2, 25 * time.Hour: 0} {
		want := jobProblems{overdue: 1, failed: failed, unfinished: 1, damaged: 1, oldestOverdue: age}
		if got := newHungMetrics().jobs.step(w.View(), after(age)); got == nil || *got != want {
			t.Errorf("after %v: got %+v, want %+v", age, got, want)
		}
	}
}

// TestManyJobs: a scrape reads only a part, but each job counts once, and no part is reported.
func TestManyJobs(t *testing.T) {
	const jobs = maxCounted + 5
	w, m := newWork(t), newHungMetrics()
	for i := range jobs {
		w.create(fmt.Sprintf("/once/%05d/run", i), op.Ephemeral, "")
	}
	scrape := func(at time.Duration, want int) {
		t.Helper()
		got := -1
		if p := m.jobs.step(w.View(), after(at)); p != nil {
			got = p.overdue
		}
		if got != want {
			t.Errorf("at %v: got %d overdue runs, want %d (-1 is unknown)", at, got, want)
		}
	}

	scrape(1*time.Minute, -1)
	scrape(2*time.Minute, jobs)

	w.do(&op.Request{Op: &op.Delete{Path: "/once/00000/run", If: op.Cond{Version: op.AnyVersion}}})
	scrape(3*time.Minute, jobs)
	scrape(4*time.Minute, jobs-1)

	scrape(time.Hour, -1)
}

// TestOldestClaim: delays aren't claims, and hide none in their own queue or in a later one.
func TestOldestClaim(t *testing.T) {
	w := newWork(t)
	for i := range maxCounted {
		w.create(fmt.Sprintf("/queues/a/claims/99-%010d", i), op.TTL, "")
	}
	w.create("/queues/a/claims/due-0000000000", op.TTL, "")
	check := func(want time.Duration) {
		t.Helper()
		m := newHungMetrics()
		if got := m.claims.step(w.View(), after(time.Hour)); got != nil {
			t.Errorf("the first scrape: got %v, want no result", *got)
		}
		if got := m.claims.step(w.View(), after(time.Hour)); got == nil || *got != want {
			t.Errorf("the second scrape: got %v, want %v", got, want)
		}
	}
	check(0)

	for _, claim := range []string{"a/claims/00-0000000000", "a/claims/99-0000020000", "b/claims/00-0000000000"} {
		w.create("/queues/"+claim, op.Ephemeral, "")
		check(time.Hour)
		w.do(&op.Request{Op: &op.Delete{Path: "/queues/" + claim, If: op.Cond{Version: op.AnyVersion}}})
	}
}

// BenchmarkHungWork measures what the gauges of hung work add to a scrape.
func BenchmarkHungWork(b *testing.B) {
	const record = `{"token":"7","owner":"web-1:411","status":"exit code 0","failed":false,"began":"2026-01-01T03:00:00Z"}`
	for name, add := range map[string]func(w work, i int){
		"jobs": func(w work, i int) {
			w.create(fmt.Sprintf("/once/job-%d/period", i), op.TTL, "web-1:411")
			w.create(fmt.Sprintf("/once/job-%d/last", i), op.Persistent, record)
		},
		"queues": func(w work, i int) { w.create(fmt.Sprintf("/queues/q-%d/claims/99-0000000000", i), op.Ephemeral, "") },
		"claims": func(w work, i int) { w.create(fmt.Sprintf("/queues/q/claims/99-%010d", i), op.Ephemeral, "") },
	} {
		b.Run(name+"=100000", func(b *testing.B) {
			w, m := newWork(b), newHungMetrics()
			for i := range 100_000 {
				add(w, i)
			}

			v := w.View()
			for b.Loop() {
				m.jobs.step(v, after(time.Hour))
				m.claims.step(v, after(time.Hour))
			}
			if p := m.jobs.whole; p != nil && p.damaged > 0 {
				b.Fatal("the records are damaged")
			}
		})
	}
}
