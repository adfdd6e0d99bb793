// Package manual decides how messages and help texts point to the manual.
package manual

import (
	"path"
	"strings"
)

// Ref returns the command, in backquotes, that prints a page of docs/. An anchor after the page's
// path selects a section. Pass a literal, so that tests check that the command prints that text.
//
// A path or a URL wouldn't do. The image and go install bring no files, a server may have no route
// to the internet, and a site may describe another release.
func Ref(link string) string {
	file, section, _ := strings.Cut(link, "#")
	return "`" + strings.TrimSpace("coord manual "+Name(file)+" "+section) + "`"
}

// Name returns the name for coord manual of a page in docs/. Only ZooKeeper's pages keep their
// folder, because "clients" or "compatibility" alone would suggest another subject.
func Name(file string) string {
	name := strings.TrimSuffix(strings.TrimPrefix(file, "docs/"), ".md")
	if path.Dir(name) == "zookeeper" {
		return name
	}
	return path.Base(name)
}
