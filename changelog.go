// Package changelog has the text of CHANGELOG.md, for coord manual. It is public only because Go
// embeds no files from outside a package's folder. Other programs shouldn't import it.
//
// The Go client is the package [github.com/coord-kv/coord/coord].
package changelog

import _ "embed"

// Text is the changelog, as Markdown.
//
//go:embed CHANGELOG.md
var Text string
