package doctest

import (
	"path/filepath"
	"strings"
	"testing"
)

// TestContents: each page is in docs/SUMMARY.md once. Otherwise the site and coord manual wouldn't list it.
func TestContents(t *testing.T) {
	contents := readPage(t, root+"/docs/SUMMARY.md")
	for _, page := range pages(t, docs...) {
		name := strings.TrimPrefix(filepath.ToSlash(page), root+"/docs/")
		if n := strings.Count(contents, "]("+name+")"); n != 1 && name != "SUMMARY.md" && name != "README.md" {
			t.Errorf("docs/SUMMARY.md lists %s %d times", name, n)
		}
	}
	if strings.Contains(contents, "]()") {
		t.Error("docs/SUMMARY.md has an entry without a page")
	}
}
