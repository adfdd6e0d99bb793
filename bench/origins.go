package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// series has the results of all runs, by system.
type series map[string][]float64

// add returns the median with the new result.
func (s series) add(system string, value float64) float64 {
	s[system] = append(s[system], value)
	all := slices.Sorted(slices.Values(s[system]))
	return (all[len(all)/2] + all[(len(all)-1)/2]) / 2
}

// originOf says how a new row was measured. It leaves out the rate of syncs, which differs in each run.
func (r *report) originOf(x *row) string {
	hardware, _, _ := strings.Cut(r.machine, " with ")
	hardware = strings.Replace(hardware, "One ", "one ", 1)
	var runs []int
	for _, all := range x.allValues {
		runs = append(runs, len(all))
	}
	if n := slices.Min(runs); n > 1 {
		return fmt.Sprintf("Medians of %d runs on %s.", n, hardware)
	}
	return "One run on " + hardware + "."
}

// mainMachine returns the machine of the first published row.
func (r *report) mainMachine() string {
	if len(r.rows) == 0 {
		return ""
	}
	_, machine, _ := strings.Cut(r.rows[0].origin, " on ")
	return strings.TrimSuffix(machine, ".")
}

// origins has the origins of a table's rows. Rows of all but the first one get a mark, so that nobody compares two machines unawares.
type origins []string

func (o *origins) mark(x *row) string {
	if x.origin == "" {
		return ""
	}
	if !slices.Contains(*o, x.origin) {
		*o = append(*o, x.origin)
	}
	return daggers(slices.Index(*o, x.origin))
}

func daggers(n int) string { return strings.TrimRight(" "+strings.Repeat("†", n), " ") }

// notes explains the marks.
func (o origins) notes() (all []string) {
	for i, origin := range o {
		all = append(all, strings.TrimSpace(daggers(i)+" "+origin))
	}
	return all
}

func (o origins) write(out io.Writer) {
	if len(o) > 0 {
		fmt.Fprintf(out, "\n%s\n", strings.Join(o.notes(), "\n"))
	}
}
