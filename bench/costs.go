package main

import (
	"fmt"
	"io"
	"regexp"
	"slices"

	"github.com/google/pprof/profile"
)

// parts are the columns of the table of profiles. A sample counts for the first part that has a function of its stack.
var parts = []struct {
	name      string
	functions *regexp.Regexp
}{
	{"GC", regexp.MustCompile(`^runtime\.(gcBgMark|gcAssist|bgsweep|bgscav|wbBuf)`)},
	{"allocation", regexp.MustCompile(`^runtime\.mallocgc`)},
	{"checkpoint", regexp.MustCompile(`\.(writeCheckpoint|loadState|hashNodes)`)},
	{"log", regexp.MustCompile(`internal/(cluster/storage|base/vfs)\.`)},
	{"sockets", regexp.MustCompile(`^syscall\.(Read|Write|Epoll\w+)$|^runtime\.netpoll$`)},
	{"scheduler", regexp.MustCompile(`^runtime\.(mcall|schedule|newstack|wakep|newproc|sysmon|futex|morestack)`)},
	{"state machine", regexp.MustCompile(`coord/fsm`)},
	{"replica, Raft", regexp.MustCompile(`internal/cluster/(replica|peer)|/raft/`)},
	{"front end, other", regexp.MustCompile(``)},
}

// cost says what the processors did during a workload.
type cost struct {
	workload           string
	leader, load, idle float64   // in cores
	shares             []float64 // of the leader's time, for each part
}

func costOf(workload string, p *profile.Profile) cost {
	c, total := cost{workload: workload, shares: make([]float64, len(parts))}, 0.0
	for _, s := range p.Sample {
		nanos := float64(s.Value[len(s.Value)-1])
		c.shares[partOf(s)] += nanos
		total += nanos
	}
	for i := range c.shares {
		c.shares[i] /= max(total, 1)
	}
	c.leader = total / float64(p.DurationNanos)
	return c
}

func partOf(s *profile.Sample) int {
	var stack []string
	for _, at := range s.Location {
		for _, line := range at.Line {
			stack = append(stack, line.Function.Name)
		}
	}
	for i, p := range parts {
		if slices.ContainsFunc(stack, p.functions.MatchString) {
			return i
		}
	}
	return len(parts) - 1
}

func (r *report) printCosts(out io.Writer, markdown bool) {
	if len(r.costs) == 0 {
		return
	}
	t := newTable(markdown, "workload", "cores: leader", "load", "idle")
	for _, p := range parts {
		t.columns = append(t.columns, p.name)
	}
	for _, c := range r.costs {
		cells := []string{c.workload}
		for _, cores := range []float64{c.leader, c.load, c.idle} {
			cells = append(cells, fmt.Sprintf("%.2f", cores))
		}
		for _, share := range c.shares {
			cells = append(cells, fmt.Sprintf("%.0f%%", 100*share))
		}
		t.row(cells...)
	}
	fmt.Fprintln(out)
	t.out = out
	t.flush()
}
