package main

import (
	"fmt"
	"os"
	"time"
)

const (
	rise       = 1.05 // a smaller gain is noise
	minSteady  = 6    // windows without a rise
	maxWindows = 80
	goWindows  = 3 // for a program that is compiled before it runs
)

// warmUp calls load with short windows until its rate has stopped rising, or it fails. Only Java
// needs more than a few. It returns the last window.
func (b *bench) warmUp(name string, load func(time.Duration) result) (last result) {
	var rates []float64
	for last.errors == 0 && !steady(rates) && (name == "zookeeper" || len(rates) < goWindows) {
		if len(rates) == maxWindows {
			fmt.Fprintf(os.Stderr, "bench: the warm-up of %s ends at its limit, with the rates %.0f\n", name, rates)
			break
		}
		last = load(b.took / 2)
		rates = append(rates, last.rate())
	}
	return last
}

// steady reports whether the rates have gone without a rise for as long as they took to reach their level. A fixed wait would
// be too long for most systems, or too short for Java, which pauses between the stages of its compiler.
func steady(rates []float64) bool {
	level, rising := 0.0, 0
	for i, rate := range rates {
		if rate > rise*level { // not the previous rate, so that small gains add up
			level, rising = rate, i+1
		}
	}
	return len(rates)-rising >= max(minSteady, rising)
}

// warm warms a server up with a workload.
func (b *bench) warm(s *server, w workload) error {
	last := s.connect(w, func(load func(time.Duration) result) result { return b.warmUp(s.name(), load) })
	return last.err()
}

// heavy returns a workload with many clients, for a new server. Java compiles a method after a number of calls, and a few clients
// would take so long to get there that the rate looks steady.
func (w workload) heavy() workload {
	if w.op != opFan {
		w.conns, w.window = 64, 16
	}
	if w.op == opLock {
		w.window = 1 // a client has one lock
	}
	return w
}
