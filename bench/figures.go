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
	Rows []figure
}

type figure struct {
	Part, What, Unit string
	Values           map[string]float64
	Micros           map[string]float64 `json:",omitempty"`
	Origin           string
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

// published returns the figures under root.
func published(root string) ([]figure, error) {
	text, err := os.ReadFile(filepath.Join(root, figuresFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var old figures
	err = cmp.Or(err, json.Unmarshal(text, &old))
	return old.Rows, err
}

// merge returns the report with the published rows of the measurements that it lacks, and stores them all. A measurement is
// replaced as a whole, so the figures of a row always come from the same runs.
func (r *report) merge(root string) (*report, error) {
	all, err := published(root)
	if err != nil {
		return nil, err
	}
	order := ids()
	all = slices.DeleteFunc(all, func(f figure) bool {
		return !slices.Contains(order, f.Part) || slices.ContainsFunc(r.rows, func(x *row) bool { return x.part == f.Part })
	})
	for _, x := range r.rows {
		all = append(all, figure{x.part, x.what, x.unit, x.values, x.micros, r.originOf(x)})
	}
	slices.SortStableFunc(all, func(a, b figure) int { return slices.Index(order, a.Part) - slices.Index(order, b.Part) })
	merged := *r
	merged.rows = nil
	for _, f := range all {
		merged.rows = append(merged.rows, &row{what: f.What, unit: f.Unit, values: f.Values, micros: f.Micros, part: f.Part, origin: f.Origin})
	}
	text, err := json.Marshal(figures{all})
	if err != nil {
		return nil, err
	}
	lines := strings.ReplaceAll(string(text), `{"Part"`, "\n"+`{"Part"`) + "\n"
	return &merged, os.WriteFile(filepath.Join(root, figuresFile), []byte(lines), 0o644)
}
