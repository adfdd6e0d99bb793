// Package manual decides how messages and help texts point to the manual.
package manual

import "strings"

// Ref returns the command, in backquotes, that prints a page of docs/. An anchor after the page's path selects a section. Pass a
// literal, so that test/doctest checks that the page and the section exist.
//
// A path or a URL wouldn't do. The image and go install bring no files, a server may have no route to the internet, and a site
// may describe another release.
func Ref(link string) string {
	file, section, _ := strings.Cut(link, "#")
	return "`" + strings.TrimSpace("coord manual "+Name(file)+" "+section) + "`"
}

// Name returns the name of a page for coord manual. It takes the name itself, or the path or URL of the page's file.
func Name(file string) string {
	file = file[strings.LastIndexAny(file, `/\`)+1:]
	return strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(file), ".md"), ".html")
}
