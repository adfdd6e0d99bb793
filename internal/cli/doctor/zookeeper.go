package doctor

import (
	"fmt"
	"strings"

	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
)

func lockSchemes(c *Cluster) (all []health.Finding) {
	for _, l := range c.newest().MixedLocks {
		problem := " don't exclude each other: their nodes have the schemes " + strings.Join(l.Schemes, " and ")
		if l.Path == "" {
			all = append(all, finding(condition.Warning, "the clients of a lock that you may not read"+problem, askAdministrator))
			continue
		}
		all = append(all, finding(condition.Warning, "the clients of the lock "+l.Path+problem,
			step("see who holds it", "coord", "locks", "show", l.Path),
			step("give coord's clients the --scheme of the ZooKeeper library; use only one of its recipes for a lock")))
	}
	return all
}

func importedSessions(c *Cluster) []health.Finding {
	if n := c.newest().ImportedSessions; n > 0 {
		return []health.Finding{finding(condition.Note, fmt.Sprintf("sessions that were imported from ZooKeeper: %d; anybody can compute their passwords", n),
			step("restart their clients, so that they get new sessions", "coord", "sessions", "ls"))}
	}
	return nil
}
