// Package docs has the pages of the manual, for coord manual. It is public only because Go embeds no files from outside a
// package's folder. Other programs shouldn't import it.
package docs

import "embed"

// Pages has the pages for users, and their table of contents.
//
//go:embed *.md guide clients operate zookeeper reference
var Pages embed.FS
