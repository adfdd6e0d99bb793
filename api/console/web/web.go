// Package web has what coord's web pages share: design tokens, preact with htm, and a file server with a strict content
// security policy.
package web

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"time"
)

// Shared has the folder shared.
//
//go:embed shared
var Shared embed.FS

// policy allows a page its own files and connections to its own origin. It forbids inline scripts and styles, being shown in a
// frame, and turning strings into markup.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// types replaces package mime, which reads the system's tables. Browsers refuse a module if such a table is wrong.
var types = map[string]string{
	".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8",
	".txt": "text/plain; charset=utf-8", ".svg": "image/svg+xml",
}

// Handler serves the files of a page, index.html as /, and the shared files below /shared/.
func Handler(page fs.FS) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		files, name := page, strings.TrimPrefix(r.URL.Path, "/")
		if name == "" {
			name = "index.html"
		} else if strings.HasPrefix(name, "shared/") {
			files = Shared
		}
		data, err := fs.ReadFile(files, name)
		if err != nil || types[path.Ext(name)] == "" {
			http.NotFound(w, r)
			return
		}
		h := w.Header()
		h.Set("Content-Type", types[path.Ext(name)])
		h.Set("Content-Security-Policy", policy)
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Cache-Control", "no-cache")
		h.Set("ETag", fmt.Sprintf(`"%.12x"`, sha256.Sum256(data)))
		http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(data))
	})
}
