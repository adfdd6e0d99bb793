package doctest

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../.."

var (
	// userPages matches the manual for users.
	userPages = []string{
		"docs/*.md", "docs/guide/*.md", "docs/clients/*.md", "docs/operate/*.md", "docs/zookeeper/*.md", "docs/reference/*.md",
	}

	// docs matches all pages of docs/.
	docs = []string{"docs/*.md", "docs/*/*.md", "docs/internals/decisions/*.md"}
)

// inDocs returns the path of a page in docs/, or in the root if it is outside docs/.
func inDocs(page string) string {
	return strings.TrimPrefix(strings.TrimPrefix(filepath.ToSlash(page), root+"/"), "docs/")
}

// TestReferences: the files, headings and tests that a page refers to exist.
func TestReferences(t *testing.T) {
	tests := testNames(t)
	for _, page := range append(pages(t, docs...), pages(t, "*.md", "bench/*.md", "test/*/*.md")...) {
		text := readPage(t, page)
		for _, m := range regexp.MustCompile(`\]\(([^)\s]+)\)`).FindAllStringSubmatch(text, -1) {
			if !strings.Contains(m[1], "://") && !resolves(t, page, m[1]) {
				t.Errorf("%s links to %s, which doesn't exist", page, m[1])
			}
		}
		for _, name := range regexp.MustCompile(`\b(Test|Fuzz)[A-Z]\w+`).FindAllString(text, -1) {
			if !tests[name] {
				t.Errorf("%s names the test %s, which doesn't exist", page, name)
			}
		}
	}
}

// TestPagesNamedElsewhere: the pages and headings that messages, help texts, comments, alerts and shipped files name
// exist. A heading is an anchor after the page, or stands in quotes before it, followed by "in".
func TestPagesNamedElsewhere(t *testing.T) {
	named := regexp.MustCompile(`(?:"([A-Z][\w ]*)\\?" in )?\b(docs/[\w/-]+\.md(?:#[\w-]+)?)`)
	found := 0
	for _, file := range sourceFiles(t) {
		isShipped := strings.HasPrefix(filepath.ToSlash(file), root+"/clients/") // so it links by URL
		if filepath.Ext(file) == ".md" && !isShipped {
			continue
		}
		text := readPage(t, file)
		if !strings.Contains(text, ".md") {
			continue
		}
		for _, m := range named.FindAllStringSubmatch(text, -1) {
			found++
			link := m[2]
			if m[1] != "" {
				link += "#" + slug(m[1])
			}
			if !resolves(t, root+"/README.md", link) {
				t.Errorf("%s names %s, which doesn't exist", file, link)
			}
		}
	}
	if found == 0 {
		t.Error("no file names a page")
	}
}

// TestNoCommitHashes: a page describes the product as it is, and not as it was at some commit.
func TestNoCommitHashes(t *testing.T) {
	t.Parallel()
	hash := regexp.MustCompile(`^([0-9a-f]{7,12}|[0-9a-f]{40})$`)
	word := regexp.MustCompile(`\w+(\.\w+)*`) // a host name is one word
	for _, page := range pages(t, docs...) {
		for _, w := range word.FindAllString(prose(t, page), -1) {
			if hash.MatchString(w) && strings.ContainsAny(w, "0123456789") && strings.ContainsAny(w, "abcdef") {
				t.Errorf("%s has the commit hash %s", page, w)
			}
		}
	}
}

// pages returns the files that match the patterns, which are relative to the root.
func pages(t *testing.T, patterns ...string) (all []string) {
	for _, pattern := range patterns {
		found, err := filepath.Glob(root + "/" + pattern)
		if err != nil || len(found) == 0 {
			t.Fatal(pattern, err)
		}
		all = append(all, found...)
	}
	return all
}

// prose returns a page without its fenced blocks, in which a comment looks like a heading.
func prose(t *testing.T, page string) string {
	return regexp.MustCompile("(?ms)^```.*?^```$").ReplaceAllString(readPage(t, page), "")
}

func readPage(t *testing.T, name string) string {
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func resolves(t *testing.T, page, link string) bool {
	file, anchor, _ := strings.Cut(link, "#")
	target := filepath.Join(filepath.Dir(page), file)
	if file == "" {
		target = page
	}
	if _, err := os.Stat(target); err != nil || anchor == "" {
		return err == nil
	}
	if anchors[target] == nil {
		for _, m := range regexp.MustCompile(`(?m)^#+ (.+)$`).FindAllStringSubmatch(prose(t, target), -1) {
			anchors[target] = append(anchors[target], slug(m[1]))
		}
	}
	return slices.Contains(anchors[target], anchor)
}

// anchors has those of each page that [resolves] has read. No parallel test may call that function.
var anchors = map[string][]string{}

// slug returns the anchor of a heading, as GitHub generates it.
func slug(heading string) string {
	heading = regexp.MustCompile(`[^\w\- ]`).ReplaceAllString(strings.ToLower(heading), "")
	return strings.ReplaceAll(heading, " ", "-")
}

// testNames returns the names of all tests and fuzz targets of the module.
func testNames(t *testing.T) map[string]bool {
	names := map[string]bool{}
	declared := regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w+)\(`)
	for _, file := range sourceFiles(t) {
		if strings.HasSuffix(file, "_test.go") {
			for _, m := range declared.FindAllStringSubmatch(readPage(t, file), -1) {
				names[m[1]] = true
			}
		}
	}
	return names
}

// sourceFiles returns the files of the checkout, without build output and the baseline.
func sourceFiles(t *testing.T) (all []string) {
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "bin", "dist", "node_modules", "baseline"}, d.Name()):
			return fs.SkipDir
		case d.Type().IsRegular():
			all = append(all, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}
