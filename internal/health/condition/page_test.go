package condition

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the lists of docs/reference/conditions.md again")

// TestPage: docs/reference/conditions.md has a section for each name. Its first paragraph is
// written by hand, and says when a member reports the condition. The list after it has the kinds of
// that name. -update writes the lists, and sorts the sections.
func TestPage(t *testing.T) {
	const page = "../../../docs/reference/conditions.md"
	const begin, end = "-run TestPage -update -->\n", "\n<!-- end -->\n"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(text), begin)
	sections, after, ok := strings.Cut(rest, end)
	if !ok {
		t.Fatal("docs/reference/conditions.md has no markers around the conditions")
	}
	paragraphs := map[string]string{}
	for _, m := range regexp.MustCompile("(?m)^### `(.+)`\n\n((?:.+\n)+)").FindAllStringSubmatch(sections, -1) {
		paragraphs[m[1]] = m[2]
		if !slices.Contains(Names(), m[1]) {
			t.Fatalf("docs/reference/conditions.md has a section for %s, which is no condition", m[1])
		}
	}
	var b strings.Builder
	for _, name := range Names() {
		if paragraphs[name] == "" {
			t.Fatalf("add the heading \"### `%s`\" to docs/reference/conditions.md, with a paragraph that says when a member reports it", name)
		}
		fmt.Fprintf(&b, "\n### `%s`\n\n%s\n", name, paragraphs[name])
		var ids []string
		for _, k := range kinds {
			if k.Name == name {
				ids = append(ids, fmt.Sprintf("`%s` (%s)", k.ID, k.Severity))
			}
		}
		fmt.Fprintf(&b, "Kinds: %s\n", strings.Join(ids, ", "))
	}
	if b.String() == sections {
		return
	}
	if !*update {
		t.Fatal("docs/reference/conditions.md is out of date: go test ./internal/health/condition -run TestPage -update")
	}
	if err := os.WriteFile(page, []byte(before+begin+b.String()+end+after), 0o644); err != nil {
		t.Fatal(err)
	}
}
