package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

const (
	rise       = 1.05 // a smaller gain is noise
	minSteady  = 6    // windows without a rise
	maxWindows = 150
	goWindows  = 3 // for a program that is compiled before it runs

	// Java optimises a method after 5,000 calls or more. Until then, a slow workload has a steady rate and idle compilers.
	minOperations = 10_000
	idlePart      = 10 // compilers that take less than this fraction of a core are done
)

// warmUp calls load with short windows until its rate has stopped rising and nothing is compiled any more, or it fails. Only Java
// needs more than a few. It returns the last window.
func (b *bench) warmUp(name string, load func(time.Duration) result) (last result) {
	var rates []float64
	var windows []result
	isWarm := func() bool { return steady(rates) && compiled(windows) }
	for last.errors == 0 && !isWarm() && (name == "zookeeper" || len(rates) < goWindows) {
		if len(rates) == maxWindows {
			fmt.Fprintf(os.Stderr, "bench: the warm-up of %s ends at its limit, with the rates %.0f\n", name, rates)
			break
		}
		last = load(b.took / 2)
		rates = append(rates, last.rate())
		windows = append(windows, last)
	}
	return last
}

// compiled reports whether Java's compilers have been idle in the latest windows, after enough operations. The rate alone
// doesn't show that: three servers that compile take so much of two cores that it rises very slowly.
func compiled(windows []result) bool {
	var compiling, took time.Duration
	for _, r := range windows[len(windows)-minSteady:] {
		compiling += r.compiling
		took += r.took
	}
	return compiling < took/idlePart && !windows[len(windows)-1].rare
}

// compilerTime returns the CPU time of the members' compiler threads.
func (s *server) compilerTime() (total time.Duration) {
	for _, cmd := range s.cmds {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", cmd.Process.Pid))
		for _, file := range threads {
			if stat, _ := os.ReadFile(file); bytes.Contains(stat, []byte(" CompilerThre)")) {
				total += cpuTime(stat)
			}
		}
	}
	return total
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
	each := 1
	if w.op == opFan {
		each = w.conns * w.window
	}
	last := s.connect(w, func(load func(time.Duration) result) result {
		operations, before := 0, s.compilerTime()
		return b.warmUp(s.name(), func(d time.Duration) result {
			r := load(d)
			operations += r.ops * each
			now := s.compilerTime()
			r.compiling, r.rare = now-before, operations < minOperations
			before = now
			return r
		})
	})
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
