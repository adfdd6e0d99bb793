package health

import (
	"slices"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/internal/health/condition"
)

const asAdministrator = " (as an administrator, or through a member's admin.sock)"

// Permitted returns a step that the caller can really take. Until there are accounts, nobody is an
// administrator except through a member's socket, and the usual endpoints would deny the most
// important repairs. A step that it has returned stays as it is.
func (r *Report) Permitted(s Step) Step {
	args := s.Command
	if !needsAdministrator(args) || strings.HasSuffix(s.Advice, asAdministrator) {
		return s
	}

	suits := func(m Member) bool { return m.Answered() && m.Up && m.Ready }
	if !slices.ContainsFunc(r.Members, suits) {
		suits = r.hasNewestData
	}
	if i := slices.Index(args, "--endpoints"); i >= 0 { // the step is for one of several clusters
		endpoints := strings.Split(args[i+1], ",")
		args, suits = args[:i], func(m Member) bool { return slices.Contains(endpoints, m.Endpoint) }
	}

	permitted := s
	for _, m := range r.Members {
		if !m.Restricted || !suits(m) {
			continue
		}
		for _, c := range m.Conditions {
			if c.Kind == condition.NoAdminSocket.ID {
				m.Socket = c.Subject
			}
		}

		// The member that a step changes may be stopped or empty by then.
		if !r.Platform.Isolated() && m.Socket != "" && !slices.Contains(args[2:], m.Name) {
			advice := s.Advice + " (on the machine of " + m.Name + ", as root or coord's user)"
			return Step{advice, slices.Concat(args, []string{"--endpoints", "unix:" + m.Socket})}
		}
		permitted.Advice = s.Advice + asAdministrator
	}
	return permitted
}

func needsAdministrator(args []string) bool {
	return len(args) >= 2 && args[0] == "coord" && slices.Contains([]string{"members", "backup", "upgrade"}, args[1]) &&
		!slices.ContainsFunc(args, func(w string) bool { return w == "ls" || w == "--help" || w == "--data-dir" })
}

// hasNewestData reports whether no member that answers has a higher zxid. Without a majority, a
// backup has the state of one member.
func (r *Report) hasNewestData(m Member) bool {
	zxid := func(m Member) uint64 {
		z, _ := strconv.ParseUint(m.Zxid, 10, 64) // 0 for a member that doesn't answer
		return z
	}
	return m.Answered() && !slices.ContainsFunc(r.Members, func(other Member) bool { return zxid(other) > zxid(m) })
}
