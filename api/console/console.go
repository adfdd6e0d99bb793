// Package console is the web console: its page, and the WebSocket that carries the page's requests.
//
// The console has no rights of its own. Each message on its WebSocket becomes a request to the HTTP front end, so credentials,
// rules, limits and the audit log apply as they do to curl. Package view has the summaries that the API lacks.
//
// # Changing the console
//
// The page consists of ES modules with preact and htm, which go build embeds as they are.
//
//	ui         the page; screens has the screens, and cli.js each command line that they offer
//	           home.js ties the page to one cluster; a new dialog needs a row in TestStaleActions
//	web        design tokens, libraries and the content security policy
//	socket.go  the page's only WebSocket: it carries HTTP requests, and leaves out responses that haven't changed
//	view       summaries that the API lacks, uploads and deletions, below /ui/views/; they may
//	           change with any release
//
// What the state lacks comes from internal/frontend/vitals: the load of the last hour, the times of events, and lost services. An event has
// the leader's time if its node still has that, and otherwise the member's. Links to other members assume the same port.
//
// .ci/types checks the types with tsc. .ci/browser performs the actions in Chromium, and checks each screen with axe-core at 1440 and 400
// pixels. With -screenshots DIR, it writes pictures into an existing folder. To update preact, htm
// or diff, install the new version with npm in test/browser, and run copy-libraries there.
//
// # What the views read
//
//	attention           10,000 nodes of each kind (2,500 jobs) and 10,000 claims, among a team's own
//	                    names; 10,000 holders and waiters of the locks that have a waiter. It
//	                    reports a check that was cut short.
//	queues, jobs        all names; 10,000 claims of each queue (200,000 for its details), but no
//	                    delays of pushes; 2,500 jobs
//	search              about 20,000 nodes in each request, until it has 9 matches, or 101 for more;
//	                    the first 20,000 of each recipe
//	events              100,000 in each request
//	an account's paths  the first 200
//
// # Speed
//
// ".ci/browser -run TestBigCluster -big -v" builds a cluster with 1,000,000 nodes, 10,000 sessions, and 1,000 locks with 100 waiters
// each. It visits each screen seven times, and measures the time until its list and details show. With the member and Chromium on two
// shared cores:
//
//	screen                            median       slowest  received
//	Locks                             125 ms       137 ms   21 KiB
//	Tree, at one of 100,000 children  95 ms        240 ms   10 KiB
//	Sessions                          76 ms        103 ms   8 KiB
//	all others                        27 to 52 ms  75 ms    3 KiB or less, without the load
//
// The table leaves out two periodic reads. Every screen checks what needs attention every 3 seconds. The cluster screen reads the load
// every 10 seconds: 360 samples of about 90 bytes, once the member has run for an hour. TestBigRecipes measures jobs and queues.
package console

import (
	"embed"
	"io/fs"
	"net/http"

	"github.com/coord-kv/coord/api/console/web"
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
	DeletePath  = ViewsPath + "delete"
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

// Pulse tells the page which cluster answers, and whether its data is current. Every caller may
// read it, because the page must know the cluster before it sends a token.
type Pulse struct {
	Cluster string `json:"cluster"` // the first half of its id; "" while the member has none
	Member  string `json:"member"`
	Now     int64  `json:"now"`     // in Unix milliseconds; ages don't depend on the browser's clock
	Current bool   `json:"current"` // a linearizable read has succeeded
	Lab     bool   `json:"lab"`

	Admitted bool `json:"admitted"` // the cluster serves the caller at all
}
