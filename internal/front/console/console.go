// Package console is the web console: its page, and the WebSocket that carries the page's requests.
//
// The console has no rights of its own. Each message on its WebSocket becomes a request to the HTTP front end, so credentials,
// rules, limits and the audit log apply as they do to curl. Package view has the summaries that the API lacks.
package console

import (
	"embed"
	"io/fs"
	"net/http"

	"github.com/coord-kv/coord/internal/front/console/web"
)

// The paths of the console. They aren't part of the API, and may change with any release.
const (
	PagePath    = "/ui/"
	SocketPath  = "/ui/ws"
	LabPath     = "/ui/lab/"
	ViewsPath   = "/ui/views/"
	PulsePath   = ViewsPath + "pulse"
	ClusterPath = ViewsPath + "cluster"
	LoadPath    = ViewsPath + "load"
	ImportPath  = ViewsPath + "import"
)

//go:embed ui
var files embed.FS

// Page serves the files below PagePath.
func Page() http.Handler {
	page, _ := fs.Sub(files, "ui")
	return http.StripPrefix(PagePath, web.Handler(page))
}

// Redirect leads from / and /ui to the page. The location is relative, so it keeps the path prefix of a proxy.
func Redirect(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Location", PagePath[1:])
	w.WriteHeader(http.StatusFound)
}

// Pulse tells the page whether its data is current. Every caller may read it.
type Pulse struct {
	Member  string `json:"member"`
	Now     int64  `json:"now"`     // in Unix milliseconds; ages don't depend on the browser's clock
	Current bool   `json:"current"` // a linearizable read has succeeded
	Lab     bool   `json:"lab"`
}
