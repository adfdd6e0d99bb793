package once_test

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

const day = 24 * time.Hour

// timeline runs one job on the state machine, at times that count from its creation.
type timeline struct {
	*testing.T
	world *recipetest.World
	conn  *recipetest.Conn
	job   *once.Once
	zero  op.Time
}

func newTimeline(t *testing.T, seed uint64) *timeline {
	w := recipetest.New(seed)
	conn := w.Open()
	job, err := once.New(conn, "job")
	if err != nil {
		t.Fatal(err)
	}
	return &timeline{t, w, conn, job, w.Now()}
}

func (l *timeline) passUntil(at time.Duration) {
	l.world.Pass(max(0, at-time.Duration(l.world.Now()-l.zero)*time.Millisecond))
}

// begin returns a run, or why there is none.
func (l *timeline) begin(at, every time.Duration) (*once.Run, *once.Taken) {
	l.passUntil(at)
	run, err := l.job.Begin(l.Context(), "ann", every, false)
	taken, ok := errors.AsType[*once.Taken](err)
	if err != nil && !ok {
		l.Fatalf("Begin at %s = %v, want a run or a skip", at, err)
	}
	return run, taken
}

// end finds the run again, as a member does for an HTTP client, and ends it.
func (l *timeline) end(failed bool) {
	run, err := l.job.Mine(l.Context(), 0)
	if err == nil {
		err = run.End(l.Context(), "over", failed)
	}
	if err != nil {
		l.Fatalf("ending the run: %v", err)
	}
}

func (l *timeline) delete(node string) {
	if _, err := l.conn.Do(l.Context(), &op.Delete{Path: "/once/job/" + node, If: op.Always}); err != nil {
		l.Fatalf("deleting %s: %v", node, err)
	}
}

// runs reports whether a start runs the job.
func (l *timeline) runs(at, every time.Duration, fails bool) bool {
	run, _ := l.begin(at, every)
	if run != nil {
		l.end(fails)
	}
	return run != nil
}

// wallTimes returns the starts of a crontab line in a time zone with summer time.
func wallTimes(years int, hours []int, applies func(date time.Time) bool) (starts []time.Duration) {
	first := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for date := first; date.Before(first.AddDate(years, 0, 0)); date = date.Add(day) {
		if !applies(date) {
			continue
		}
		for _, hour := range hours {
			at := date.Sub(first) + time.Duration(hour)*time.Hour
			if date.YearDay() >= 87 && date.YearDay() < 304 {
				at -= time.Hour
			}
			starts = append(starts, at)
		}
	}
	return starts
}

// TestYears: two machines have the same schedule, and each scheduled time has exactly one run.
func TestYears(t *testing.T) {
	always := func(time.Time) bool { return true }
	weekdays := func(d time.Time) bool { return d.Weekday() != time.Saturday && d.Weekday() != time.Sunday }
	firsts := func(d time.Time) bool { return d.Day() == 1 }
	nightly := wallTimes(2, []int{3}, always)
	oneLate := slices.Clone(nightly)
	oneLate[10] += 5*time.Hour + 30*time.Minute

	for name, c := range map[string]struct {
		every, jitter time.Duration
		schedule      []time.Duration
	}{
		"summer time":          {day, 2 * time.Second, nightly},
		"an interval of 23h":   {23 * time.Hour, 2 * time.Second, nightly},
		"four hours of jitter": {day, 4 * time.Hour, nightly},
		"weekdays":             {day, 2 * time.Second, wallTimes(2, []int{3}, weekdays)},
		"at 9 and 17":          {8 * time.Hour, 2 * time.Second, wallTimes(1, []int{9, 17}, always)},
		"monthly":              {28 * day, 4 * time.Hour, wallTimes(10, []int{3}, firsts)},
		"one late run":         {day, 2 * time.Second, oneLate},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := *first; seed <= *first+*seeds/100; seed++ {
				l, random := newTimeline(t, seed), rand.New(rand.NewPCG(seed, 0))
				jitter := func() time.Duration { return time.Duration(random.Int64N(int64(c.jitter))) }
				for _, at := range c.schedule {
					a, b := jitter(), jitter()
					earlier := l.runs(at+min(a, b), c.every, false)
					if later := l.runs(at+max(a, b), c.every, false); !earlier || later {
						t.Fatalf("seed %d, day %d: the two starts ran the job: %t and %t; want only the first", seed, at/day, earlier, later)
					}
				}
			}
		})
	}
}

// TestCallerAsksEveryMinute: only the first period is short, also if each run outlasts its period.
func TestCallerAsksEveryMinute(t *testing.T) {
	days := 365
	if testenv.Sample(t) {
		days = 20
	}
	for _, takes := range []time.Duration{0, 19 * time.Hour} {
		l := newTimeline(t, 1)
		var runs []time.Duration
		for at := time.Duration(0); at < time.Duration(days)*day; at += time.Minute {
			if run, _ := l.begin(at, day); run != nil {
				runs = append(runs, at)
				at += takes
				l.passUntil(at)
				l.end(false)
			}
		}
		if most := days*24/23 + 2; len(runs) < days || len(runs) > most {
			t.Errorf("a job of %s ran %d times in %d days, want %[3]d to %d", takes, len(runs), days, most)
		}
		for i := 3; i < len(runs); i++ {
			if gap := runs[i] - runs[i-1]; (gap - 23*time.Hour).Abs() > time.Minute {
				t.Fatalf("run %d of a job of %s came after %s, want 23h", i, takes, gap)
			}
		}
	}
}

// TestRepeatedRunStaysInItsPeriod: however late a run is repeated, the next night has its own.
func TestRepeatedRunStaysInItsPeriod(t *testing.T) {
	for name, spoil := range map[string]func(l *timeline){
		"a failed run": func(l *timeline) { l.runs(3*time.Hour, day, true) },
		"an unfinished run": func(l *timeline) {
			l.begin(3*time.Hour, day)
			l.delete(once.RunNode)
		},
		"an unfinished run whose period is deleted": func(l *timeline) {
			l.begin(3*time.Hour, day)
			l.delete(once.RunNode)
			l.delete(once.PeriodNode)
		},
		"a deleted period": func(l *timeline) {
			l.runs(3*time.Hour, day, false)
			l.delete(once.PeriodNode)
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newTimeline(t, 1)
			spoil(l)
			var ran []int
			for _, hour := range []int{20, 27, 28} {
				for range 2 { // machines
					if l.runs(time.Duration(hour)*time.Hour, day, false) {
						ran = append(ran, hour)
					}
				}
			}
			if want := []int{20, 27}; !slices.Equal(ran, want) {
				t.Errorf("the job ran at the hours %v, want %v", ran, want)
			}
		})
	}
}

// TestOverdue: a run may outlast its period, and is overdue just before the next scheduled start.
func TestOverdue(t *testing.T) {
	l := newTimeline(t, 1)
	l.begin(0, day)
	for _, at := range []time.Duration{time.Hour, 19 * time.Hour, 23*time.Hour - time.Minute, 23*time.Hour + time.Minute} {
		want := at > 23*time.Hour
		if _, taken := l.begin(at, day); taken == nil || !taken.Running || taken.Overdue != want {
			t.Errorf("a start after %s gets %+v, want a running job with Overdue %t", at, taken, want)
		}
	}
}
