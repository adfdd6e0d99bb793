package config

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the generated parts of docs/reference/options.md again")

const page = "../../../docs/reference/options.md"

// docs/reference/options.md has the current list of options.
func TestPage(t *testing.T) {
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	const begin, end = "<!-- made from the table: go test ./internal/server/config -run TestPage -update -->\n", "<!-- end -->\n"
	before, rest, ok := strings.Cut(string(text), begin)
	_, after, ok2 := strings.Cut(rest, end)
	if !ok || !ok2 {
		t.Fatalf("%s has lost its marks", page)
	}
	want := before + begin + index() + end + after
	if want == string(text) {
		return
	}
	if !*update {
		t.Fatalf("%s is out of date: go test ./internal/server/config -run TestPage -update", page)
	}
	if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
}

// index lists the options of each group, with a link to the group's table in docs/reference/cli.md.
func index() string {
	var groups []string
	names := map[string][]string{}
	for _, o := range New().Options() {
		if !slices.Contains(groups, o.Group) {
			groups = append(groups, o.Group)
		}
		if !o.FlagOnly {
			names[o.Group] = append(names[o.Group], code(o.Name))
		}
	}
	var b strings.Builder
	b.WriteString("\n| group | options |\n|---|---|\n")
	for _, group := range groups {
		anchor := strings.ReplaceAll(strings.ToLower(group), " ", "-")
		fmt.Fprintf(&b, "| [%s](cli.md#%s) | %s |\n", group, anchor, strings.Join(names[group], ", "))
	}
	return b.String() + "\n"
}

func code(s string) string {
	if s == "" {
		return ""
	}
	return "`" + s + "`"
}
