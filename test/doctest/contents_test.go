package doctest

import (
	"strings"
	"testing"
)

// TestContents: each page is in docs/SUMMARY.md once. Otherwise the site and coord manual wouldn't
// list it. The decisions have a list of their own.
func TestContents(t *testing.T) {
	for list, pattern := range map[string][]string{
		"SUMMARY.md":                    {"docs/*.md", "docs/*/*.md"},
		"internals/decisions/README.md": {"docs/internals/decisions/*.md"},
	} {
		contents := readPage(t, root+"/docs/"+list)
		for _, page := range pages(t, pattern...) {
			name := strings.TrimPrefix(inDocs(page), "internals/decisions/")
			if n := strings.Count(contents, "]("+name+")"); n != 1 && inDocs(page) != list {
				t.Errorf("docs/%s lists %s %d times", list, name, n)
			}
		}
		if strings.Contains(contents, "]()") {
			t.Errorf("docs/%s has an entry without a page", list)
		}
	}
}

// TestGuideIsShort: a reader can get through the guide in two hours.
func TestGuideIsShort(t *testing.T) {
	const limit = 25_000

	words := 0
	for _, page := range pages(t, "docs/guide/*.md") {
		words += len(strings.Fields(readPage(t, page)))
	}
	if words >= limit {
		t.Errorf("docs/guide has %d words, and must stay under %d; move what few readers need to docs/reference", words, limit)
	}
}
