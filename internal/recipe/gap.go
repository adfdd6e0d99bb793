package recipe

// GapReporter is a Conn whose session may belong to a Keeper of the Go client.
type GapReporter interface {
	// ReportGap reports why the work lacks what it needs although its session is alive, or nil at
	// the end of that gap. Only the goroutine of the work may call it.
	ReportGap(why error)
}
