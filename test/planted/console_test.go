package planted

func init() {
	bugs = append(bugs, []bug{
		{"console-any-origin", "a page of another site may open the console's WebSocket", []edit{
			{"api/console.go", `c.checkUpgrade()`, `error(nil)`},
		}, "api"},
		{"console-no-condition", "the console saves without compare-and-set", []edit{
			{"internal/front/console/socket.go", `"If-Match": in.IfMatch, `, ``},
		}, "api"},
		{"console-half-body", "a save that breaks off stores a part of the data", []edit{
			{"internal/front/console/socket.go", `feed.CloseWithError(err)`, `feed.Close()`},
		}, "internal/front/console"},
		{"console-hidden-names", "the console's search finds names that the caller may not read", []edit{
			{"internal/front/console/view/view.go", `if !readable {`, `if !readable && false {`},
		}, "api"},
		{"console-find-unreadable", "the console's search finds nodes that the caller may not read", []edit{
			{"internal/front/console/view/search.go", `text) &&
			x.State().May(path, x.Auth(), op.Read)`, `text)`},
		}, "api"},
		{"console-gone-service", "the console names a lost service to a caller without rights to it", []edit{
			{"internal/front/console/view/attention.go", ` && x.State().Access().Allows(path, x.Auth(), op.Read)`, ``},
		}, "api"},
		{"console-unseen-upload", "an upload applies another difference than the user has seen", []edit{
			{"internal/front/console/view/changes.go", `l.in.Apply != out.Tag`, `false`},
		}, "api"},
		{"console-uncounted-nodes", "a deletion includes nodes that its dialog hasn't counted", []edit{
			{"internal/front/console/view/deletion.go", `if !res.More {`, `if true {`},
		}, "api"},
		{"console-unreadable-new-nodes", "a deletion overlooks new nodes that the caller may not read", []edit{
			{"internal/front/console/view/deletion.go", `[]op.Identity{op.Super}`, `nil`},
		}, "api"},
		{"console-foreign-session", "the console shows the session of another account", []edit{
			{"internal/front/console/view/sessions.go", ` || !handler.MaySee(x.State(), s, x.Auth())`, ``},
		}, "api"},
	}...)
}
