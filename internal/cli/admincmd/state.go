package admincmd

import (
	"fmt"
	"strings"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/protocol/health"
)

// stateLines describes the replicated state.
func stateLines(s *health.State) (all []string) {
	if s.Version != 0 {
		all = append(all, fmt.Sprintf("state version %d%s", s.Version, nextVersion(s)))
	}
	if s.MemoryLimit != 0 {
		all = append(all, fmt.Sprintf("data: %s of the %s that there is memory for", phrase.Mebibytes(s.MemoryUsed), phrase.Mebibytes(s.MemoryLimit)))
	}
	if s.Standby != nil {
		all = append(all, standbyLines(s.Standby)...)
	}
	return all
}

// nextVersion says when the state gets its next version.
func nextVersion(s *health.State) string {
	switch u := s.Upgrade; {
	case u == nil || u.Level <= s.Version:
		return ""
	case len(u.WaitsFor) > 0:
		return fmt.Sprintf("; version %d waits for %s to run the new release", u.Level, strings.Join(u.WaitsFor, ", "))
	case u.In == "":
		return fmt.Sprintf("; version %d is held back, and coord doctor says why", u.Level)
	default:
		return fmt.Sprintf("; version %d follows in %s, or now by coord upgrade. Until then the old release can start again", u.Level, u.In)
	}
}
