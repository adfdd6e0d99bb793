package command

import (
	"testing"
	"time"
)

// TestBurst: changes in quick succession are applied together, after one random delay.
func TestBurst(t *testing.T) {
	const settle, spread = time.Second, time.Minute
	begin := time.Unix(0, 0)
	b := Burst{}
	if got := b.Changed(begin, settle, 0); got != settle {
		t.Errorf("after one change: %s", got)
	}
	for n := range 20 {
		now := begin.Add(time.Duration(n) * settle)
		if want := max(0, min(settle, maxSettles*settle-now.Sub(begin))); max(0, b.Changed(now, settle, 0)) != want {
			t.Errorf("after a change %s after the first: want %s", now.Sub(begin), want)
		}
	}
	b = Burst{}
	first := b.Changed(begin, settle, spread)
	if again := b.Changed(begin, settle, spread); first < settle || first >= settle+spread || again != first {
		t.Errorf("with a random delay: %s, then %s", first, again)
	}
}
