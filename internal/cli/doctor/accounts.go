package doctor

import (
	"fmt"
	"maps"
	"slices"

	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
)

// accountLimits has a finding for each limit that is near, with the use of the busiest member.
func accountLimits(c *Cluster) (all []health.Finding) {
	found, most := map[string]health.Finding{}, map[string]int64{}
	for _, member := range slices.Sorted(maps.Keys(c.Accounts)) {
		for account, use := range c.Accounts[member] {
			for _, g := range use.Gauges() {
				key := account + " " + g.Name
				if !g.Near() || g.Used <= most[key] {
					continue
				}

				problem := "the account " + account + " " + g.Warning()
				if g.PerMember {
					problem += " at " + member
				}
				most[key] = g.Used
				f := finding(condition.Warning, problem+"; at the limit, its new work is refused",
					step("if a program leaks, repair it; otherwise an administrator can raise the limit",
						"coord", "accounts", "set", account, "--"+g.Name, fmt.Sprint(g.Raised())))
				if g.Name == "sessions" {
					f.Steps = append(f.Steps, step("an administrator finds leaked ones with coord sessions ls, and ends each",
						"coord", "sessions", "close", "ID", "--kill"))
				}
				found[key] = f
			}
		}
	}

	for _, key := range slices.Sorted(maps.Keys(found)) {
		all = append(all, found[key])
	}
	return all
}
