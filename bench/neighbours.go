package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// This experiment shows whether a small request pays for what else its member holds.

const (
	neighboursID = "small requests beside large neighbours"

	emptyMember, crowdedMember = "empty", "crowded"
)

// host is one of the two members, with the program that sends the small requests.
type host struct {
	*server
	column string
	tenant tenant
	idle   float64 // CPU seconds in each second without requests
}

func (b *bench) neighbours() error {
	hosts := []*host{{column: emptyMember}, {column: crowdedMember}}
	for i, p := range []population{almostEmpty, crowded} {
		h := hosts[i]
		h.server = &server{}
		defer h.stop()
		defer h.tenant.close()
		if err := h.setUp(b, p); err != nil {
			return errors.Join(fmt.Errorf("the %s member: %w", h.column, err), h.lastWords())
		}
	}

	for _, h := range hosts {
		h.measureIdle(b.took, b.repeats)
		fmt.Fprintf(os.Stderr, "the idle %s member takes %.1f %% of a core\n", h.column, 100*h.idle)
	}

	for _, r := range smallRequests {
		if err := b.compareHosts(hosts, r); err != nil {
			b.report.fail(fmt.Errorf("%s: %w", r.name, err))
		}
	}
	b.report.printNeighbours(os.Stdout, b.markdown)
	return nil
}

// setUp starts a member with all ports, fills it, and connects the tenant.
func (h *host) setUp(b *bench, p population) error {
	free, err := freePorts(2)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(b.dir, h.column)
	if err != nil {
		return err
	}
	sys, cmd, err := member("coord", b.binaries["coord"], dir, free[:1], 0)
	if err != nil {
		return err
	}

	h.system = sys
	at := addresses{sys.(*service), loopback(free[0].second), loopback(free[1].second)}
	cmd.Args = append(cmd.Args, "--zk-listen", at.zk, "--zk-session-max", "1h", "--dns-listen", at.dns,
		"--idle-timeout", "1h")
	if err := h.run(cmd, filepath.Join(dir, "log")); err != nil {
		return err
	}
	if err := h.awaitAnswer(0, func() error { return h.prepare(1) }); err != nil {
		return err
	}
	return p.settle(&h.tenant, at)
}

// exactCPU returns the member's CPU time. The ticks of server.cpu are too long for short windows.
func (h *host) exactCPU() time.Duration {
	const scheduled = 2 // CPUCLOCK_SCHED; the ID is that of clock_getcpuclockid
	var t unix.Timespec
	unix.ClockGettime(int32(^h.cmds[0].Process.Pid<<3|scheduled), &t)
	return time.Duration(t.Nano())
}

func (h *host) measureIdle(took time.Duration, repeats int) {
	all := series{}
	for range repeats {
		before, start := h.exactCPU(), time.Now()
		time.Sleep(took)
		h.idle = all.add(h.column, float64(h.exactCPU()-before)/float64(time.Since(start)))
	}
}

// repeat sends a request for some time. It returns the CPU time for each without that of the idle
// member, and the size of the responses.
func (h *host) repeat(r smallRequest, took time.Duration) (micros float64, size int, err error) {
	h.tenant.received = 0
	before, start := h.exactCPU(), time.Now()
	n := 0
	for ; n == 0 || time.Since(start) < took; n++ {
		if err := r.send(&h.tenant); err != nil {
			return 0, 0, fmt.Errorf("the %s member: %w", h.column, err)
		}
	}

	seconds := (h.exactCPU() - before).Seconds() - h.idle*time.Since(start).Seconds()
	return 1e6 * seconds / float64(n), h.tenant.received / n, nil
}

// compareHosts lets the members take turns in many short windows, so that other load on the machine
// affects both alike.
func (b *bench) compareHosts(hosts []*host, r smallRequest) error {
	all := series{}
	medians, sizes := make([]float64, len(hosts)), make([]int, len(hosts))
	for round := range 1 + 3*b.repeats {
		for i, h := range hosts {
			micros, size, err := h.repeat(r, b.took/10)
			if err != nil {
				return err
			}
			if round > 0 { // the first one warms up
				medians[i], sizes[i] = all.add(h.column, micros), size
			}
		}
	}

	// Zxids, versions and counts have more digits on the crowded member.
	if least := slices.Min(sizes); slices.Max(sizes) > least+least/5+8 {
		return fmt.Errorf("the responses differ: they have %d and %d bytes", sizes[0], sizes[1])
	}
	for i, h := range hosts {
		b.report.add(r.name, "µs", h.column, medians[i])
	}

	if medians[1] > 1.5*medians[0] {
		b.profile(hosts[1].server, r.name, func(d time.Duration) { hosts[1].repeat(r, d) })
	}
	return nil
}

func (r *report) writeNeighbours(out io.Writer) { r.printNeighbours(out, true) }

func (r *report) printNeighbours(out io.Writer, markdown bool) {
	t := newTable(markdown, "request", "µs empty", "µs crowded", "ratio")
	t.out = out

	var from origins
	for _, x := range r.rows {
		if x.part == neighboursID {
			few, many := x.values[emptyMember], x.values[crowdedMember]
			t.row(x.what+from.mark(x), number(few), number(many), fmt.Sprintf("%.2f ×", many/few))
		}
	}
	t.flush()
	from.write(out)
}
