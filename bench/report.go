package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
)

// report has one figure for each measurement and system.
type report struct {
	machine  string
	versions []string
	rows     []*row
	costs    []cost
	failures []string
	part     string // id of the experiment that is running; "" during workloads, which have one row each
}

type row struct {
	what, unit string
	values     map[string]float64 // by system
	micros     map[string]float64 // the server's CPU time for an operation, or for the event of one watch
	part       string             // id of its workload or experiment
	origin     string             // how and where it was measured; only in a merged report

	allValues, allMicros series // values and micros are their medians
}

// perSecond is the only unit of which more is better.
const perSecond = "1/s"

// add adds the result of one run.
func (r *report) add(what, unit, system string, value float64) *row {
	x := r.row(what)
	if x.what == "" {
		x = &row{
			what: what, unit: unit, part: cmp.Or(r.part, what),
			values: map[string]float64{}, micros: map[string]float64{}, allValues: series{}, allMicros: series{},
		}
		r.rows = append(r.rows, x)
	}
	x.values[system] = x.allValues.add(system, value)
	return x
}

// row returns an empty row if the measurement is missing.
func (r *report) row(what string) *row {
	if i := slices.IndexFunc(r.rows, func(x *row) bool { return x.what == what }); i >= 0 {
		return r.rows[i]
	}
	return &row{}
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

// print writes the figures of the listed systems, and the failures.
func (r *report) print(out io.Writer, markdown bool, systems string) {
	var from origins
	measured := slices.DeleteFunc(strings.Split(systems, ","), func(name string) bool {
		return !slices.ContainsFunc(r.rows, func(x *row) bool { return cell(x.values, name) != "" })
	})
	t := newTable(markdown, "measurement", "unit")
	for _, name := range measured {
		t.columns = append(t.columns, title(name))
	}
	t.columns, t.out = append(t.columns, "best peer", "coord's lead"), out
	for _, x := range r.rows {
		if !slices.ContainsFunc(measured, func(name string) bool { return cell(x.values, name) != "" }) {
			continue
		}
		if cell(x.values, "coord") == "" && cell(x.values, portSystem) != "" && !slices.Contains(measured, portSystem) {
			continue // only for the table of the port
		}
		cells := []string{x.what + from.mark(x), x.unit}
		for _, name := range measured {
			cells = append(cells, cell(x.values, name))
		}
		peer, factor := x.lead()
		lead := ""
		if peer != "" {
			lead = fmt.Sprintf("%.2f ×", factor)
		}
		t.row(append(cells, title(peer), lead)...)
	}
	t.flush()
	from.write(out)
	for _, f := range r.failures {
		fmt.Fprintf(out, "\nFailed: %s\n", f)
	}
}

func (r *report) software() string { return strings.Join(r.versions, ", ") + "." }

// cell returns the figure of a system, or "" if it has none.
func cell(values map[string]float64, system string) string {
	if v, ok := values[system]; ok {
		return number(v)
	}
	return ""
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
