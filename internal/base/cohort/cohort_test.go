package cohort

import "testing"

// yields enters the stage 1,000 times, and counts the waits. During each, that many others arrive.
func yields(s *Stage, others uint64) (n int) {
	for range 1000 {
		s.enter(func() { n++; s.arrivals.Add(others) })
	}
	return n
}

func TestWaitsOnlyUnderLoad(t *testing.T) {
	var s Stage
	for _, phase := range []struct {
		others      uint64
		least, most int
	}{{0, 1, 50}, {20, 950, 1000}, {0, 1, 100}, {1, 1, 50}, {2, 950, 1000}} {
		if n := yields(&s, phase.others); n < phase.least || n > phase.most {
			t.Errorf("with %d others, %d of 1000 wait; want %d to %d", phase.others, n, phase.least, phase.most)
		}
	}
}
