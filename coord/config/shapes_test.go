package config

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
)

type shapes struct {
	Hosts  []string                  `config:"hosts" json:",omitempty"`
	Pair   *[2]time.Duration         `config:"pair" json:",omitempty"`
	Nodes  []backend                 `config:"nodes" json:",omitempty"`
	Flags  map[string]bool           `config:"flags" json:",omitempty"`
	Texts  map[string]string         `config:"texts" json:",omitempty"`
	Points map[string]point          `config:"points" json:",omitempty"`
	Refs   map[string]*point         `config:"refs" json:",omitempty"`
	Deep   map[string]map[string]int `config:"deep" json:",omitempty"`
	Free   any                       `config:"free" json:",omitempty"`
	Day    *time.Time                `config:"day" json:",omitempty"`
	Note   *string                   `config:"note" json:",omitempty"`
	DB     struct {
		Pool int64 `config:"pool"`
	} `config:"db" json:",omitzero"`
}

// stored returns the values of a text such as a=1;b=2.
func stored(text string) map[string]string {
	values := map[string]string{}
	for pair := range strings.SplitSeq(text, ";") {
		key, value, _ := strings.Cut(pair, "=")
		values[key] = value
	}
	return values
}

// TestStoredShapes has empty values and lists in their stored format.
func TestStoredShapes(t *testing.T) {
	for text, want := range map[string]string{
		"hosts=;pair=;nodes=;flags=;day=;db=": `{}`,
		"db={};db.pool=1":                     `{"DB":{"Pool":1}}`,
		"note=;free=":                         `{"Free":"","Note":""}`,
		"free.log=;free.log.level=x":          `{"Free":{"log":"","log.level":"x"}}`,
		"flags={};flags.a=true":               `{"Flags":{"a":true}}`,
		"deep.a={};deep.a.b=1;deep.c=":        `{"Deep":{"a":{"b":1},"c":null}}`,
		"free=;free.a={};free.a.b=1":          `{"Free":{"a":{"b":1}}}`,
		"points.a=;points.b={};points.b.x=1":  `{"Points":{"a":{"X":0,"Y":0},"b":{"X":1,"Y":0}}}`,
		"refs.a=;refs.b=;refs.b.x=1":          `{"Refs":{"b":{"X":1,"Y":0}}}`,
		"hosts=a, b:80 ,c d;pair=1ns,2ns":     `{"Hosts":["a","b:80","c d"],"Pair":[1,2]}`,
		"hosts=[];hosts[0]=a,b":               `{"Hosts":["a,b"]}`,
		"nodes[0].weight=2":                   `{"Nodes":[{"Timeout":0,"Weight":2}]}`,
		"texts.a[0]=x;free.a[0]=y":            `{"Texts":{"a[0]":"x"},"Free":{"a[0]":"y"}}`,

		"db.pool=":                `the value of "db.pool" isn't an integer of 64 bits: it is empty`,
		"d=":                      `there is no field for the key "d"`,
		"points.a.z=":             `there is no field for the key "points.a.z"`,
		"hosts[0].x=a":            `there is no field for the key "hosts[0].x"`,
		`hosts=["a"];hosts[0]=b`:  `there is no field for the key "hosts[0]"`,
		"hosts=[a, b]":            `the value of "hosts" isn't valid JSON for []string, at byte 2`,
		"hosts[0]=a;hosts[999]=b": `the list "hosts" has no item [1]; number its items from 0, without gaps`,
		"hosts=a,b,":              `the list "hosts" has an empty item; remove the comma, or write the list as JSON`,
		"pair=1s,2s,3s":           `the list "pair" has 3 items, which don't fit [2]time.Duration`,
	} {
		var x shapes
		err := decodeInto(&x, true, stored(text))
		got, _ := json.Marshal(x)
		if err != nil {
			got = []byte(err.Error())
		}
		if string(got) != want {
			t.Errorf("%s:\n got %s\nwant %s", text, got, want)
		}
	}
}

// TestNullAndDefaults: null empties a list or map, but never gives nil to a program that excludes it.
func TestNullAndDefaults(t *testing.T) {
	x := shapes{Hosts: []string{"dev"}, Flags: map[string]bool{"a": true}, Day: new(time.Time)}
	err := decodeInto(&x, true, stored("hosts=;flags=;day="))
	if err != nil || x.Hosts != nil || x.Flags != nil || x.Day == nil {
		t.Errorf("got %+v, %v; want only the default of day", x, err)
	}

	var y struct {
		Most *int `config:"most,required"`
	}
	const want = `the key "most" is required, but empty`
	if err := decodeInto(&y, true, stored("most=")); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
