package suspend

import (
	"testing"
	"time"
)

func TestClock(t *testing.T) {
	var total time.Duration
	calls := 0
	c := &Clock{before: time.Minute, total: func() time.Duration { calls++; return time.Minute + total }}
	const s, h = time.Second, time.Hour
	for _, step := range []struct {
		what                     string
		awake, wall, slept, want time.Duration
		calls                    int
	}{
		{"time passes", s, s, 0, s, 0},
		{"the machine sleeps", 2 * s, 2*s + h, h, 2*s + h, 1},
		{"time passes again", 3 * s, 3*s + h, h, 3*s + h, 1},
		{"the wall clock is set forward", 4 * s, 9 * h, h, 4*s + h, 2},
		{"it is set back, and the sleep is measured shorter", 4 * s, 0, h - 1, 4*s + h, 3},
	} {
		total = step.slept
		if got := c.at(step.awake, step.wall); got != step.want || calls != step.calls {
			t.Errorf("%s: %v after %d calls, want %v after %d", step.what, got, calls, step.want, step.calls)
		}
	}
}
