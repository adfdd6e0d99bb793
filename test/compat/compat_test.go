package compat

import (
	"slices"
	"strings"
	"testing"
)

// changelog has ' in place of backticks.
var changelog = strings.ReplaceAll(`# Changelog

## 1.2.1 (unreleased)

### What you may have to do

- 'spec.Patched' is gone.

## 1.2 (2030-01-31)

### What you may have to do

- 'spec.Gone' is gone, and so is spec.Prose. Give 'coord dev --data-dir' a new directory.
- Expect no '200' from 'POST /v1/once/{id}'.

#### Removed

| removed | instead |
|---|---|
| 'coord serve' with '--old' | '--new' |

### Fixes

- 'spec.Fixed' is gone.

## 1.1 (2029-01-31)

### What you may have to do

- 'spec.Earlier' is gone.
`, "'", "`")

func TestCheck(t *testing.T) {
	for name, c := range map[string]struct {
		names  []string
		passes bool
	}{
		"in a step":               {[]string{"spec.Gone"}, true},
		"in a later section":      {[]string{"spec.Patched"}, true},
		"in a subsection":         {[]string{"serve", "--old"}, true},
		"a route's status":        {[]string{"POST /v1/once/{id}", "200"}, true},
		"nowhere":                 {[]string{"spec.Other"}, false},
		"without backticks":       {[]string{"spec.Prose"}, false},
		"among the fixes":         {[]string{"spec.Fixed"}, false},
		"in the last release":     {[]string{"spec.Earlier"}, false},
		"as the replacement":      {[]string{"serve", "--new"}, false},
		"for another command":     {[]string{"dev", "--old"}, false},
		"the start of a flag":     {[]string{"dev", "--data"}, false},
		"the start of a route":    {[]string{"POST /v1/once"}, false},
		"the end of a name":       {[]string{"Gone"}, false},
		"another part of a route": {[]string{"POST /v1/once/{id}", "every"}, false},
	} {
		err := Check(changelog, "1.1", []Break{{"a change", c.names}})
		if (err == nil) != c.passes {
			t.Errorf("%s: Check of %q = %v; want it to pass: %t", name, c.names, err, c.passes)
		}
		if err != nil && !strings.Contains(err.Error(), "a step must name `"+c.names[0]+"`") {
			t.Errorf("%s: the error doesn't say what to name: %v", name, err)
		}
	}
	if err := Check(changelog, "1.0", nil); err == nil {
		t.Error("Check passes for a changelog without the last release; want an error")
	}
}

func TestParseReport(t *testing.T) {
	const route = "error at openapi.json, in API GET /v1/locks/{id} "
	for line, want := range map[string][]string{
		"- ./api/spec.NotBegun: removed":                                            {"spec.NotBegun"},
		"- ./api/spec.Settings.Rate: changed from int to *int64":                    {"spec.Settings.Rate"},
		"- ./coord/config.(*Value[T]).Get: removed":                                 {"config.Value.Get"},
		"- ./coord.(*tree).Get, method set of *Client: removed":                     {"coord.tree.Get"},
		"- Register: removed":                                                       {"Register"},
		"- package github.com/coord-kv/coord/coord/fence: removed":                  {"coord/fence"},
		"- metric: counter coord_writes_total{code}":                                {"coord_writes_total"},
		route + "api path removed without deprecation":                              {"GET /v1/locks/{id}"},
		route + "deleted the `query` request parameter `wait`":                      {"GET /v1/locks/{id}", "wait"},
		route + "removed the property `holder/name` with the `200` status":          {"GET /v1/locks/{id}", "name"},
		route + "added the new `x` enum value to the `state` response property for": {"GET /v1/locks/{id}", "x"},
		route + "added the new `x` enum value to the `code` response property for":  nil,
		"error of an unknown form":                                                  {"error of an unknown form"},
		"3 changes: 1 error, 2 warning, 0 info":                                     nil,
	} {
		var got []string
		for _, b := range ParseReport(line + "\n") {
			got = append(got, b.Names...)
		}
		if !slices.Equal(got, want) {
			t.Errorf("ParseReport(%q) has the names %q, want %q", line, got, want)
		}
	}
}
