package doctest

import (
	"go/version"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/support"
)

// TestOnlyOnePageNamesReleases: the other pages describe one release and one state version.
func TestOnlyOnePageNamesReleases(t *testing.T) {
	t.Parallel()
	remark := regexp.MustCompile(`(?i)releases?\s+(up to |before )?0\.\d|state\s+version\s+\d`)
	for _, page := range append(pages(t, userPages...), pages(t, "clients/*/README.md")...) {
		if inDocs(page) == "reference/compatibility.md" {
			continue
		}
		if found := remark.FindString(prose(t, page)); found != "" {
			t.Errorf("%s has %q: move the remark to docs/reference/compatibility.md", page, found)
		}
	}
}

// TestNoOldReleases: no page, message or comment names a release before the support window, except
// beside a stored format.
func TestNoOldReleases(t *testing.T) {
	t.Parallel()
	checked := []string{"", ".go", ".md", ".js", ".mjs", ".ts", ".py", ".sh", ".tpl", ".yaml", ".yml"}
	for _, file := range sourceFiles(t) {
		name := strings.TrimPrefix(filepath.ToSlash(file), root+"/")
		if !slices.Contains(checked, filepath.Ext(name)) || name == "CHANGELOG.md" || strings.Contains(name, "testdata/") {
			continue
		}
		for _, line := range linesWithOldReleases(name, readPage(t, file), support.OldestRelease) {
			t.Errorf(`%s:%d names a release before %s. Delete what only that release needs. If stored data needs it, `+
				`say so in the comment, or move the remark to "Old data" in docs/reference/compatibility.md`, name, line, support.OldestRelease)
		}
	}
}

var (
	// The second group matches if the number is a quantity or has more parts.
	releaseMention = regexp.MustCompile(`(?i)\b(?:releases?|of|up to|before|since|with|in|than|from|until) (0\.[1-9]\d*)(\.\d| (?:s|ms|to|times|%)(?:\W|$))?`)
	oldProgram     = regexp.MustCompile(`(?i)\b(member|client|command)s? of releases? `)
	storedFormat   = regexp.MustCompile(`(?i)\b(stor(es?|ed)|data|format|records?|recorded|journal|backups?|checkpoints?|(state )?version \d+)\b`)
)

// linesWithOldReleases returns the numbers of the lines that name a release before oldest. In code,
// a word for a stored format in the same or a neighbouring line excuses that, unless the line is
// about a program of that release.
func linesWithOldReleases(name, text, oldest string) []int {
	if name == "docs/reference/compatibility.md" {
		text, _, _ = strings.Cut(text, "\n## Old data\n")
	}
	var found []int
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if !strings.Contains(line, " 0.") {
			continue
		}
		isOld := slices.ContainsFunc(releaseMention.FindAllStringSubmatch(line, -1), func(m []string) bool {
			return m[2] == "" && version.Compare("go"+m[1], "go"+oldest) < 0
		})
		neighbours := lines[max(i-1, 0):min(i+2, len(lines))]
		isFormat := slices.ContainsFunc(neighbours, storedFormat.MatchString) && !oldProgram.MatchString(line)
		if isOld && (filepath.Ext(name) == ".md" || !isFormat) {
			found = append(found, i+1)
		}
	}
	return found
}

func TestLinesWithOldReleases(t *testing.T) {
	for _, c := range []struct {
		name, text string // N stands for an old release
		want       []int
	}{
		{"a.go", "package a\n// Clients of release N read no records.", []int{2}},
		{"a.go", "// As in N, it waits.", []int{1}},
		{"a.go", "// The records\n// of release N lack it.", nil},
		{"a.go", "// It serves members of release 0.40.", nil},
		{"a.go", "// It waits in windows of N s.", nil},
		{"README.md", "Data of N is smaller.", []int{1}},
		{"docs/reference/compatibility.md", "Since N.\n## Old data\nData of N is smaller.", []int{1}},
	} {
		text := strings.ReplaceAll(c.text, " N", " 0.9")
		if got := linesWithOldReleases(c.name, text, "0.40"); !slices.Equal(got, c.want) {
			t.Errorf("in %s with the text %q, found the lines %v, want %v", c.name, text, got, c.want)
		}
	}
}
