package config

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/base/datafile"
)

type backend struct {
	Host    string        `config:"host_name,required" json:"-"`
	Timeout time.Duration `config:"timeout"`
	Weight  int
}

type fromFile struct {
	Limits   map[string]int            `config:"limits"`
	Most     int                       `config:"limits.most"`
	Regions  map[string]map[int]string `config:"regions"`
	ByHost   map[string]backend        `config:"hosts"`
	Backends []backend                 `config:"backends"`
	Spare    *backend                  `config:"spare"`
	Ports    []string                  `config:"ports"`
	Pauses   []time.Duration           `config:"pauses"`
	Sizes    map[string][]int          `config:"sizes"`
	Free     any                       `config:"free"`
	Raw      json.RawMessage           `config:"raw"`
	On       bool                      `config:"enabled"`
	Day      time.Time                 `config:"day"`
}

func decodeFile(t *testing.T, to *fromFile, strict bool, file string) error {
	t.Helper()
	values, err := datafile.Values("app.yaml", []byte(file))
	if err != nil {
		t.Fatal(err)
	}
	return decodeInto(to, strict, values)
}

// TestFiles: what coord config set -f stores is decoded, and the defaults don't change.
func TestFiles(t *testing.T) {
	defaults := fromFile{Limits: map[string]int{"old": 1}, Spare: &backend{Weight: 3}}
	for _, strict := range []bool{true, false} {
		got := defaults
		err := decodeFile(t, &got, strict, `
limits: {ann: 5, example.com: 7, most: 1_000}
regions: {eu: {1: a, 2: b}}
hosts: {a.example.com: {host_name: a, weight: 2}}
backends: [{host_name: b, timeout: 1s}]
spare: {host_name: c}
ports: [80, 1.10, yes]
pauses: [1s, 1m]
sizes: {small: [010, 0x10]}
free: {n: 1, deep: {list: [true], text: 010}}
raw: {a: b}
enabled: yes
day: 2026-01-02
`)
		want := fromFile{
			Limits: map[string]int{"ann": 5, "example.com": 7}, Most: 1000, Regions: map[string]map[int]string{"eu": {1: "a", 2: "b"}},
			ByHost: map[string]backend{"a.example.com": {Host: "a", Weight: 2}}, Backends: []backend{{Host: "b", Timeout: time.Second}},
			Spare: &backend{Host: "c", Weight: 3}, Ports: []string{"80", "1.10", "yes"}, Pauses: []time.Duration{time.Second, time.Minute},
			Sizes: map[string][]int{"small": {10, 16}}, Raw: json.RawMessage(`{"a":"b"}`), On: true,
			Free: map[string]any{"n": 1.0, "deep": map[string]any{"list": []any{true}, "text": "010"}},
			Day:  time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC),
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%v\n got %+v\nwant %+v", err, got, want)
		}
	}
	if len(defaults.Limits) != 1 || defaults.Spare.Host != "" {
		t.Errorf("the defaults have changed: %+v", defaults)
	}
	for file, want := range map[string]string{
		"limits: {ann: hunter2}":             `the value of "limits.ann" isn't an integer`,
		"regions: {eu: {x: hunter2}}":        `the last part of the key "regions.eu.x" isn't an integer`,
		"hosts: {a: {typo: hunter2}}":        `there is no field for the key "hosts.a.typo"`,
		"spare: {timeout: 1s}":               `the key "spare.host_name" is missing`,
		"backends: [{timeout: hunter2}]":     `"timeout" isn't a duration`,
		"enabled: {x: hunter2}":              `there is no field for the key "enabled.x"`,
		`{limits: '{"a":1}', limits.ann: 2}`: `there is no field for the key "limits.ann"`,
		`raw: '{"hunter2'`:                   `the value of "raw" isn't valid JSON`,
	} {
		err := decodeFile(t, new(fromFile), true, file)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", file, err)
		}
	}
}

// names is a set whose UnmarshalText adds to what is there.
type names map[string]bool

func (n *names) UnmarshalText(text []byte) error {
	if *n == nil {
		*n = names{}
	}
	(*n)[string(text)] = true
	return nil
}

// TestDefaultIsNotShared: neither a version nor the caller can change the default of a Value.
func TestDefaultIsNotShared(t *testing.T) {
	type app struct {
		Admins names             `config:"admins"`
		Lists  map[string]*[]int `config:"lists"`
		Zone   *time.Location    `config:"zone"`
		Mine   *int              `config:"-"`
	}
	given := app{names{"root": true}, map[string]*[]int{"a": {1}}, time.UTC, new(int)}
	initial := given
	unshare(reflect.ValueOf(&initial).Elem(), map[any]reflect.Value{})
	given.Admins["late"], (*given.Lists["a"])[0] = true, 2
	version := initial
	if err := decodeInto(&version, true, map[string]string{"admins": "eve"}); err != nil || !reflect.DeepEqual(version.Admins, names{"eve": true}) {
		t.Errorf("the version has %v, %v", version.Admins, err)
	}
	if len(initial.Admins) != 1 || (*initial.Lists["a"])[0] != 1 || initial.Zone != time.UTC || initial.Mine != given.Mine {
		t.Errorf("the default is %+v", initial)
	}
}
