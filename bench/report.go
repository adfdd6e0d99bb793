package main

import (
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

// report has one figure for each measurement and system.
type report struct {
	syncs    float64
	versions []string
	rows     []*row
	costs    []cost
	failures []string
}

type row struct {
	what, unit string
	values     map[string]float64 // by system
}

// perSecond is the only unit of which more is better.
const perSecond = "1/s"

func (r *report) add(what, unit string, system string, value float64) {
	i := slices.IndexFunc(r.rows, func(x *row) bool { return x.what == what })
	if i < 0 {
		i, r.rows = len(r.rows), append(r.rows, &row{what, unit, map[string]float64{}})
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

// lead returns the best peer, and how many times better coord is. The peer is empty if there is nothing to compare.
func (x *row) lead() (peer string, factor float64) {
	for name := range strings.SplitSeq(peers, ",") {
		own, other := x.values["coord"], x.values[name]
		if own <= 0 || other <= 0 {
			continue
		}
		if x.unit != perSecond {
			own, other = other, own
		}
		if peer == "" || own/other < factor {
			peer, factor = name, own/other
		}
	}
	return peer, factor
}

// title returns the name of a system as its makers write it.
func title(system string) string { return strings.Replace(system, "zookeeper", "ZooKeeper", 1) }

func (r *report) print(out io.Writer, markdown bool) {
	fmt.Fprintf(out, "\n%s\n\n", r.setting())
	systems := slices.DeleteFunc(strings.Split(allSystems+",coord-old,coord-tmpfs,coord-tls,coord-rules", ","), func(name string) bool {
		return !slices.ContainsFunc(r.rows, func(x *row) bool { return x.values[name] != 0 })
	})
	t := newTable(markdown, slices.Concat([]string{"measurement", "unit"}, systems, []string{"best peer", "coord's lead"})...)
	t.out = out
	for _, x := range r.rows {
		cells := make([]string, len(systems))
		for i, name := range systems {
			if v, ok := x.values[name]; ok {
				cells[i] = number(v)
			}
		}
		peer, factor := x.lead()
		lead := ""
		if peer != "" {
			lead = fmt.Sprintf("%.2f ×", factor)
		}
		t.row(slices.Concat([]string{x.what, x.unit}, cells, []string{title(peer), lead})...)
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
