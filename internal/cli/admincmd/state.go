package admincmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/protocol/support"
)

// stateLines describes the replicated state.
func stateLines(r *health.Report) (all []string) {
	s := &r.State
	if s.Version != 0 {
		all = append(all, fmt.Sprintf("state version %d%s", s.Version, nextVersion(r)))
	}
	if s.MemoryLimit != 0 {
		all = append(all, fmt.Sprintf("data: %s; it may grow to %s", phrase.Mebibytes(s.MemoryUsed), phrase.Mebibytes(s.MemoryLimit)))
	}
	if s.Standby != nil {
		all = append(all, standbyLines(s.Standby)...)
	}
	return all
}

// awaitedMembers says what the named members must do for an upgrade. The release of a member that is down is unknown.
func awaitedMembers(r *health.Report, names []string) string {
	var old, down, parts []string
	for _, name := range names {
		if slices.ContainsFunc(r.Members, func(m health.Member) bool { return m.Name == name && m.Up }) {
			old = append(old, name)
		} else {
			down = append(down, name)
		}
	}
	if len(old) > 0 {
		parts = append(parts, strings.Join(old, ", ")+" to run the new release")
	}
	if len(down) > 0 {
		parts = append(parts, strings.Join(down, ", ")+" to come up")
	}
	return strings.Join(parts, ", and for ")
}

// nextVersion says when the state gets its next version.
func nextVersion(r *health.Report) string {
	switch u := r.State.Upgrade; {
	case u == nil || u.Level <= r.State.Version:
		return ""
	case len(u.WaitsFor) > 0:
		return fmt.Sprintf("; version %d waits for %s", u.Level, awaitedMembers(r, u.WaitsFor))
	case u.In == "":
		return fmt.Sprintf("; version %d is held back, and coord doctor says why", u.Level)
	default:
		previous := "the previous release"
		if r.State.Version == support.OldestVersion {
			previous = "release " + support.OldestRelease // the members may have skipped it
		}
		return fmt.Sprintf("; version %d follows in %s, or now by coord upgrade. Until then %s can start again", u.Level, u.In, previous)
	}
}
