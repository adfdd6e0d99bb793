package main

import (
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
)

const (
	journalID      = "journal on and off"
	withJournal    = "coord-journal"
	journalWindows = 20 // of each member in a run; enough to fill the journal at 130,000 sets a second
)

// journalCost compares pipelined sets with and without the journal. Each run has new members, because one process can stay faster
// than another by more than the journal costs.
func (b *bench) journalCost() error {
	var rates, cpus, peaks []float64
	t := newTable(b.markdown, "run", "sets/s, on", "sets/s, off", "server µs each, on", "server µs each, off", "peak MiB, on", "peak MiB, off")
	for i := range b.repeats {
		names := []string{withJournal, "coord"}
		if i%2 == 1 {
			slices.Reverse(names)
		}
		all, err := b.journalRun(names)
		if err != nil {
			return err
		}
		on, off := all[withJournal], all["coord"]
		t.row(strconv.Itoa(i+1), number(on.rate), number(off.rate), number(on.micros), number(off.micros), number(on.peak), number(off.peak))
		rates = append(rates, on.rate/off.rate)
		cpus = append(cpus, on.micros/off.micros)
		peaks = append(peaks, on.peak-off.peak)
	}
	t.flush()
	fmt.Println("rate of set 64x16, on / off:  ", spread("%.3f", rates))
	fmt.Println("CPU time of a set, on / off:  ", spread("%.3f", cpus))
	fmt.Println("peak memory in MiB, on - off: ", spread("%.1f", peaks))
	return nil
}

// usage is what a member has achieved and needed in a run.
type usage struct{ rate, micros, peak float64 }

func (b *bench) journalRun(names []string) (map[string]usage, error) {
	var servers []*server
	for _, name := range names {
		s, err := b.start(name, 1)
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(s.system.(*service).dir) // or the kernel would write its files during the next run
		defer b.stop(s)
		servers = append(servers, s)
	}
	long, w := *b, workload{op: opSet, conns: 64, window: 16, nodes: keys}
	long.repeats = journalWindows
	long.inTurn(servers, []workload{w, w}) // a busy member's journal is always full, and deletes as much as it writes
	all := map[string]usage{}
	for i, m := range long.inTurn(servers, []workload{w, w}) {
		status, readErr := os.ReadFile(fmt.Sprintf("/proc/%d/status", servers[i].cmds[0].Process.Pid))
		kib, parseErr := strconv.ParseFloat(find(status, `VmHWM:\s*(\d+)`), 64)
		if err := errors.Join(m.err, readErr, parseErr); err != nil {
			return nil, fmt.Errorf("%s: %w", names[i], err)
		}
		all[names[i]] = usage{m.meanRate(), m.microsEach(), kib / 1024}
	}
	return all, nil
}

// spread describes the mean of some values, its standard error, and their range.
func spread(format string, values []float64) string {
	mean, stdErr := meanOf(values)
	return fmt.Sprintf("mean "+format+", standard error "+format+", runs from "+format+" to "+format,
		mean, stdErr, slices.Min(values), slices.Max(values))
}

func meanOf(values []float64) (mean, stdErr float64) {
	n := float64(len(values))
	squares := 0.0
	for _, v := range values {
		mean += v / n
	}
	for _, v := range values {
		squares += (v - mean) * (v - mean)
	}
	return mean, math.Sqrt(squares / (n - 1) / n)
}
