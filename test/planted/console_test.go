package planted

func init() {
	bugs = append(bugs, []bug{
		{"console-any-origin", "a page of another site may open the console's WebSocket", []edit{
			{"api/console.go", `c.checkUpgrade()`, `error(nil)`},
		}, "api"},
		{"console-no-condition", "the console saves without compare-and-set", []edit{
			{"api/console/socket.go", `"If-Match": in.IfMatch, `, ``},
		}, "api"},
		{"console-half-body", "a save that breaks off stores a part of the data", []edit{
			{"api/console/socket.go", `feed.CloseWithError(err)`, `feed.Close()`},
		}, "api/console"},
		{"console-hidden-names", "the console's search finds names that the caller may not read", []edit{
			{"api/console/view/view.go", `if !readable {`, `if !readable && false {`},
		}, "api"},
		{"console-find-unreadable", "the console's search finds nodes that the caller may not read", []edit{
			{"api/console/view/search.go", `text) &&
			x.State().May(path, x.Auth(), op.Read)`, `text)`},
		}, "api"},
		{"console-gone-service", "the console names a lost service to a caller without rights to it", []edit{
			{"api/console/view/attention.go", ` && x.State().Access().Allows(path, x.Auth(), op.Read)`, ``},
		}, "api"},
		{"console-unseen-upload", "an upload applies another difference than the user has seen", []edit{
			{"api/console/view/changes.go", `l.in.Apply != out.Tag`, `false`},
		}, "api"},
		{"console-uncounted-nodes", "a deletion includes nodes that its dialog hasn't counted", []edit{
			{"api/console/view/deletion.go", `if !res.More {`, `if true {`},
		}, "api"},
		{"console-unreadable-new-nodes", "a deletion overlooks new nodes that the caller may not read", []edit{
			{"api/console/view/deletion.go", `[]op.Identity{op.Super}`, `nil`},
		}, "api"},
		{"console-foreign-session", "the console shows the session of another account", []edit{
			{"api/console/view/sessions.go", ` || !handler.MaySee(x.State(), s, x.Auth())`, ``},
		}, "api"},
	}...)
}
