package server

import (
	"cmp"
	"fmt"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/limits/budget"
)

// ownFiles is the number of open files that are reserved for the members of this process: logs, checkpoints and
// streams. A member that can't open a file stops, and clients must not be able to cause that by opening connections.
const ownFiles = 256

// maxConns returns the maximum number of connections of each member. may is the configured number, and files the limit
// of open files, because each connection needs one. The second result is a message if the number had to be reduced,
// otherwise "".
func maxConns(may, members, files int, b budget.Budget) (int, string) {
	may = int(min(int64(may), b.Connections())) // beyond that, more files wouldn't help
	room := max(files-ownFiles, files/2) / members
	room = max(room-frontend.SparePlaces(room), room/2)
	if may <= room {
		return may, ""
	}
	return room, fmt.Sprintf("at most %d connections are taken, not %d, because this process may open no more than %d files: "+
		"raise that (ulimit -n, or LimitNOFILE= of systemd)", room, may, files)
}

// limitConns reduces the number of connections, so that enough open files are left for the members themselves.
func (s *server) limitConns() {
	l := &s.Options.Limits
	all := 2 * cmp.Or(l.Conns, api.DefaultLimits().Conns) // see api.Limits
	conns, why := maxConns(all, len(s.Members), openFiles(), s.budget())
	if why == "" {
		return
	}
	if l.Conns != api.DefaultLimits().Conns {
		s.conditions().Raise(condition.Option, "connections", why)
	} else { // no warning if the limit is only the default
		s.Log.Info(why)
	}
	l.Conns = max(1, conns/2)
}
