package main

import (
	"cmp"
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

	b.compareHosts(hosts)
	for _, h := range hosts {
		fmt.Fprintf(os.Stderr, "the idle %s member takes %.1f %% of a core\n", h.column, 100*h.idle)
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

// measureIdle adds a window without requests to all. One measurement at the start would include
// the work that the filling has left.
func (h *host) measureIdle(all series, took time.Duration) {
	before, start := h.exactCPU(), time.Now()
	time.Sleep(took)
	h.idle = all.add(h.column, float64(h.exactCPU()-before)/float64(time.Since(start)))
}

// repeat sends a request for some time. It returns the CPU time for each without that of the idle
// member, and the size of the responses.
func (h *host) repeat(r smallRequest, took time.Duration) (micros float64, size int, err error) {
	h.tenant.received = 0
	before, start := h.exactCPU(), time.Now()
	n := 0
	for ; n == 0 || time.Since(start) < took; n++ {
		if err := r.send(&h.tenant); err != nil {
			return 0, 0, err
		}
	}

	seconds := (h.exactCPU() - before).Seconds() - h.idle*time.Since(start).Seconds()
	return 1e6 * seconds / float64(n), h.tenant.received / n, nil
}

// comparison has the results of one request.
type comparison struct {
	smallRequest
	windows series
	medians [2]float64 // by host
	err     error
}

// compareHosts gives each request a short window on each member, again and again. So other load
// on the machine affects both members alike, and no request gets a whole collection or snapshot.
func (b *bench) compareHosts(hosts []*host) {
	var all []*comparison
	for _, r := range smallRequests {
		all = append(all, &comparison{smallRequest: r, windows: series{}})
	}

	idle := series{}
	for range 3 * b.repeats {
		for _, h := range hosts {
			h.measureIdle(idle, b.took/6)
		}
		for _, c := range all {
			if c.err == nil {
				c.err = c.addWindows(hosts, b.took/10)
			}
		}
	}

	for _, c := range all {
		if c.err != nil {
			b.report.fail(fmt.Errorf("%s: %w", c.name, c.err))
			continue
		}
		for i, h := range hosts {
			b.report.add(c.name, "µs", h.column, c.medians[i])
		}
		if h := hosts[1]; c.medians[1] > 1.5*c.medians[0] {
			b.profile(h.server, c.name, func(d time.Duration) { h.repeat(c.smallRequest, d) })
		}
	}
}

func (c *comparison) addWindows(hosts []*host, took time.Duration) error {
	var sizes []int
	for i, h := range hosts {
		warmUp := c.send(&h.tenant) // other requests have changed what the member may have cached
		micros, size, err := h.repeat(c.smallRequest, took)
		if err = cmp.Or(warmUp, err); err != nil {
			return fmt.Errorf("the %s member: %w", h.column, err)
		}
		c.medians[i], sizes = c.windows.add(h.column, micros), append(sizes, size)
	}

	// Zxids, versions and counts have more digits on the crowded member.
	if least := slices.Min(sizes); slices.Max(sizes) > least+least/5+8 {
		return fmt.Errorf("the responses differ: they have %d and %d bytes", sizes[0], sizes[1])
	}
	return nil
}

func (r *report) writeNeighbours(out io.Writer) { r.printNeighbours(out, true) }

func (r *report) printNeighbours(out io.Writer, markdown bool) {
	t := newTable(markdown, "request", "µs empty", "µs crowded", "ratio")
	t.out = out

	var from origins
	for _, x := range r.rows {
		if x.part == neighboursID || x.part == resumeID {
			few, many := x.values[emptyMember], x.values[crowdedMember]
			t.row(x.what+from.mark(x), number(few), number(many), fmt.Sprintf("%.2f ×", many/few))
		}
	}
	t.flush()
	from.write(out)
}
