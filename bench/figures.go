package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// figuresFile has the published figures, so that a run of some measurements can keep the others.
const figuresFile = "bench/figures.json"

type figures struct {
	Hardware string
	Rows     []figure
}

type figure struct {
	Part, What, Unit string
	Values           map[string]float64
	Micros           map[string]float64 `json:",omitempty"`
}

// ids returns the names of all measurements, in the order of the tables.
func ids() (all []string) {
	for _, w := range workloads {
		all = append(all, w.id)
	}
	for _, e := range experiments {
		all = append(all, e.id)
	}
	return all
}

// hardware returns the description of the machine without the rate of syncs, which differs in each run.
func (r *report) hardware() string {
	hardware, _, _ := strings.Cut(r.machine, " with ")
	return hardware
}

// published returns the figures under root, or none if they come from other hardware.
func (r *report) published(root string) ([]figure, error) {
	text, err := os.ReadFile(filepath.Join(root, figuresFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var old figures
	if err = cmp.Or(err, json.Unmarshal(text, &old)); err != nil || old.Hardware != r.hardware() {
		return nil, err
	}
	return old.Rows, nil
}

// merge returns the report with the published rows of the measurements that it lacks, and stores them all. A measurement is
// replaced as a whole, so the figures of a row always come from one run.
func (r *report) merge(root string) (*report, error) {
	all, err := r.published(root)
	if err != nil {
		return nil, err
	}
	order := ids()
	all = slices.DeleteFunc(all, func(f figure) bool {
		return !slices.Contains(order, f.Part) || slices.ContainsFunc(r.rows, func(x *row) bool { return x.part == f.Part })
	})
	for _, x := range r.rows {
		all = append(all, figure{x.part, x.what, x.unit, x.values, x.micros})
	}
	slices.SortStableFunc(all, func(a, b figure) int { return slices.Index(order, a.Part) - slices.Index(order, b.Part) })
	merged := *r
	merged.rows = nil
	for _, f := range all {
		merged.rows = append(merged.rows, &row{f.What, f.Unit, f.Values, f.Micros, f.Part})
	}
	text, err := json.Marshal(figures{r.hardware(), all})
	if err != nil {
		return nil, err
	}
	lines := strings.ReplaceAll(string(text), `{"Part"`, "\n"+`{"Part"`) + "\n"
	return &merged, os.WriteFile(filepath.Join(root, figuresFile), []byte(lines), 0o644)
}
