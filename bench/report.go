package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// report has one figure for each measurement and system, and compares coord's with its goal.
type report struct {
	syncs    float64
	versions []string
	rows     []*row
	costs    []cost
	failures []string
}

type row struct {
	what, unit string
	goal       goal
	values     map[string]float64 // by system
}

// perSecond is the only unit of which more is better.
const perSecond = "1/s"

// goal is a multiple of a peer's figure or, without a peer, a figure. The zero value is no goal.
type goal struct {
	value float64
	peer  string
}

const bestPeer = "best"

func (r *report) add(what, unit string, g goal, system string, value float64) {
	i := slices.IndexFunc(r.rows, func(x *row) bool { return x.what == what })
	if i < 0 {
		i, r.rows = len(r.rows), append(r.rows, &row{what, unit, g, map[string]float64{}})
	}
	r.rows[i].values[system] = value
}

// fail records an error, unless it is nil.
func (r *report) fail(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		r.failures = append(r.failures, err.Error())
	}
}

// ratio returns coord's figure as a multiple of a peer's, or 0 if one of them is missing.
func (x *row) ratio(peer string) float64 {
	best := 0.0
	for name := range strings.SplitSeq(peers, ",") {
		if v := x.values[name]; v > 0 && (peer == bestPeer || peer == name) && (best == 0 || x.reaches(v, best)) {
			best = v
		}
	}
	if best == 0 {
		return 0
	}
	return x.values["coord"] / best
}

// reaches reports whether a is at least as good as b.
func (x *row) reaches(a, b float64) bool { return a == b || (a > b) == (x.unit == perSecond) }

// verdict returns the last three cells of the row.
func (x *row) verdict() (ratio, target, met string) {
	peer := cmp.Or(x.goal.peer, bestPeer)
	got, known := x.values["coord"]
	if x.ratio(peer) > 0 {
		ratio = fmt.Sprintf("%.2f × %s", x.ratio(peer), peer)
	}
	target = number(x.goal.value) + " " + x.unit
	if x.goal.peer != "" {
		got, known, target = x.ratio(peer), ratio != "", number(x.goal.value)+" ×"
	}
	switch {
	case x.goal.value == 0 || !known:
		return ratio, "", ""
	case x.reaches(got, x.goal.value):
		return ratio, target, "yes"
	}
	return ratio, target, "**no**"
}

func (r *report) print(out io.Writer, markdown bool) {
	fmt.Fprintf(out, "\n%s\n\n", r.setting())
	systems := slices.DeleteFunc(strings.Split(allSystems+",coord-old,coord-tmpfs,coord-tls,coord-rules", ","), func(name string) bool {
		return !slices.ContainsFunc(r.rows, func(x *row) bool { return x.values[name] != 0 })
	})
	t := newTable(markdown, slices.Concat([]string{"measurement", "unit"}, systems, []string{"ratio", "goal", "met"})...)
	t.out = out
	for _, x := range r.rows {
		cells := make([]string, len(systems))
		for i, name := range systems {
			if v, ok := x.values[name]; ok {
				cells[i] = number(v)
			}
		}
		ratio, target, met := x.verdict()
		t.row(slices.Concat([]string{x.what, x.unit}, cells, []string{ratio, target, met})...)
	}
	t.flush()
	for _, f := range r.failures {
		fmt.Fprintf(out, "\nFailed: %s\n", f)
	}
}

func (r *report) setting() string {
	machine := fmt.Sprintf("%d cores for servers and load, a disk with %s syncs a second.", runtime.NumCPU(), number(r.syncs))
	return strings.Join(append(slices.Clone(r.versions), machine), ", ")
}

// number formats v with three significant digits.
func number(v float64) string {
	v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'g', 3, 64), 64)
	s := strconv.FormatFloat(v, 'f', -1, 64)
	for i := len(s) - 3; v >= 1000 && i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

const beginMark, endMark = "<!-- written by: go run -C bench . -write -->\n", "\n<!-- end -->"

// publish writes the tables and the plot into the documentation.
func (r *report) publish(docs string) error {
	file := filepath.Join(docs, "performance.md")
	page, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var out strings.Builder
	rest := string(page)
	for _, table := range []func(io.Writer, bool){r.print, r.printCosts} {
		before, old, _ := strings.Cut(rest, beginMark)
		_, after, ok := strings.Cut(old, endMark)
		if !ok {
			return fmt.Errorf("%s lacks the marks around a table", file)
		}
		out.WriteString(before + beginMark)
		table(&out, true)
		rest = endMark + after
	}
	return errors.Join(os.WriteFile(file, []byte(out.String()+rest), 0o644),
		os.WriteFile(filepath.Join(docs, "images", "performance.svg"), r.plot(), 0o644))
}
