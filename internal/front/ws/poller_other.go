//go:build !linux

package ws

// poller exists only on Linux. Elsewhere, an idle connection keeps its reader.
type poller struct{}

func newPoller() *poller            { return nil }
func (*poller) close()              {}
func (*poller) watch(*netConn) bool { return false }
func (*poller) forget(*netConn)     {}
