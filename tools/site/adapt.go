package main

import (
	"io/fs"
	"path"
	"regexp"
	"strings"
)

// repository is the path of the Go module.
const repository = "https://github.com/coord-kv/coord"

// site has the files of the repository, and says which of them are pages. All paths are relative to the repository's root.
type site struct {
	files fs.FS
	pages map[string]bool
	ref   string // branch, tag or commit in links to the repository
}

// source returns the file of a chapter of docs/SUMMARY.md.
func source(chapter string) string { return path.Join("docs", chapter) }

// place returns the path of a file on the site. Pages outside docs/ get a folder, so that none of
// them can replace a page of docs/.
func place(file string) string {
	if inside, ok := strings.CutPrefix(file, "docs/"); ok {
		return inside
	}
	return path.Join("project", file)
}

var (
	fence      = regexp.MustCompile("^(\\s*```)(\\w*).*")
	codeOrLink = regexp.MustCompile("`[^`]*`|\\]\\([^)\\s]+\\)")

	// mdBook takes braces at the end of a heading for attributes, and would cut "GET /v1/locks/{id}" short.
	endsInBraces = regexp.MustCompile(`^(#+ .*)\{(\w+)\}(\s*)$`)
)

// adapt returns the text of a page for the site.
func (s site) adapt(page, text string) string {
	var b strings.Builder
	inBlock := false
	for line := range strings.Lines(text) {
		switch {
		case fence.MatchString(line):
			inBlock = !inBlock
			line = fence.ReplaceAllString(line, "$1$2")
		case !inBlock && endsInBraces.MatchString(line):
			line = endsInBraces.ReplaceAllString(line, `$1\{$2\}$3`)
		case !inBlock:
			line = codeOrLink.ReplaceAllStringFunc(line, func(found string) string {
				if target, ok := strings.CutPrefix(found, "]("); ok {
					return "](" + s.link(page, strings.TrimSuffix(target, ")")) + ")"
				}
				return found
			})
		}
		b.WriteString(line)
	}
	return b.String()
}

// link returns the target of a page's link on the site. A link to a missing file stays, so that the check of the site reports it.
func (s site) link(page, target string) string {
	name, _, _ := strings.Cut(target, "#")
	if name == "" || strings.Contains(name, ":") {
		return target
	}
	fragment := target[len(name):]
	file := path.Join(path.Dir(page), name)
	if readme := path.Join(file, "README.md"); s.pages[readme] {
		file = readme
	}
	info, err := fs.Stat(s.files, file)
	switch {
	case err != nil:
		return target
	case info.IsDir():
		return repository + "/tree/" + s.ref + "/" + file
	case s.pages[file] || copied(file):
		return strings.Repeat("../", strings.Count(place(page), "/")) + place(file) + fragment
	}
	return repository + "/blob/" + s.ref + "/" + file + fragment
}

// copied reports whether mdBook copies a file to the site.
func copied(file string) bool {
	return strings.HasPrefix(file, "docs/") && path.Ext(file) != ".md"
}
