package cli

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/coord-kv/coord/docs"
	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/base/manual"
)

// manualPage is an entry of the contents.
type manualPage struct {
	path  string // in docs/, without the extension
	name  string // the argument that selects it; it has the folder if an earlier page has the name
	part  string
	title string // may list topics after a colon, as in "Locks: mutex"
}

// contentsEntry matches the title of a part, or the link to one of its pages.
var contentsEntry = lazy.Regexp(`(?m)^# (.+)$|^- \[(.+)\]\((.+)\.md\)$`)

// manualPages has the pages that are in the program. The guide is first, so it gets a name that the
// reference has too. Callers share the result, and must not change it.
var manualPages = sync.OnceValue(func() (pages []manualPage) {
	summary, _ := docs.Pages.ReadFile("SUMMARY.md") // embedded
	part := ""
	for _, m := range contentsEntry().FindAllStringSubmatch(string(summary), -1) {
		switch {
		case m[1] != "":
			part = m[1]
		case part != "Contribute":
			file := strings.ToLower(strings.TrimPrefix(m[3], "../"))
			p := manualPage{path: file, name: manual.Name(file), part: part, title: m[2]}
			if slices.ContainsFunc(pages, func(other manualPage) bool { return other.name == p.name }) {
				p.name = p.path
			}
			pages = append(pages, p)
		}
	}
	return pages
})

// pagesNamed returns the paths of the pages with a name, the likeliest first. The name may be the
// path or URL of a file. Then its folder must fit, or a link to another page would print this one.
func pagesNamed(name string) (paths []string) {
	folder, base := path.Split(pagePath(name))
	hasFolder := !slices.Contains([]string{".", "..", "docs"}, path.Base(folder))
	for _, p := range manualPages() {
		switch {
		case strings.HasSuffix("/"+folder+base, "/"+p.path):
			return []string{p.path}
		case hasFolder:
		case p.name == base:
			paths = slices.Insert(paths, 0, p.path)
		case path.Base(p.path) == base:
			paths = append(paths, p.path)
		}
	}
	return paths
}

// pagePath returns the path or URL of a page in lower case, with slashes and without an extension.
func pagePath(file string) string {
	file = strings.ReplaceAll(strings.ToLower(file), `\`, "/")
	return strings.TrimSuffix(strings.TrimSuffix(file, ".md"), ".html")
}

// pagesInFolder returns no page if the name isn't that of a folder.
func pagesInFolder(name string) []manualPage {
	folder := strings.TrimPrefix(path.Clean(strings.ToLower(name)), "docs/") + "/"
	return slices.DeleteFunc(slices.Clone(manualPages()), func(p manualPage) bool { return !strings.HasPrefix(p.path, folder) })
}

// listPages lists pages by their parts.
func listPages(pages []manualPage) string {
	var b strings.Builder
	for i, p := range pages {
		if i == 0 || p.part != pages[i-1].part {
			fmt.Fprintf(&b, "\n%s:\n", p.part)
		}
		fmt.Fprintf(&b, "  %-24s %s\n", p.name, p.title)
	}
	return strings.TrimSpace(b.String()) + "\n\nUse \"coord manual PAGE\" to read a page.\n"
}
