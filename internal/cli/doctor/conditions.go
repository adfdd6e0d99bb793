package doctor

import (
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/internal/protocol/health"
)

// conditions returns the conditions that the members report, with their names as the checks.
func conditions(c *Cluster) (all []Finding) {
	measured := func(name string) bool {
		return slices.ContainsFunc(c.Members, func(m Member) bool { return m.Name == name && m.DiskFree < 2*m.SpaceMark })
	}
	for _, x := range c.Health.Conditions() {
		if x.Name == condition.LowSpace.Name { // diskSpace says more about these members
			x.Members = slices.DeleteFunc(x.Members, measured)
			if len(x.Members) == 0 {
				continue
			}
		}
		repair := step(x.Repair)
		if advice, args, ok := strings.Cut(x.Repair, ": coord "); ok {
			repair = step(advice, strings.Fields("coord "+args)...)
		}
		all = append(all, Finding{Check: x.Name, Severity: Severity(x.Severity), Problem: x.String(), Steps: []Step{repair}})
	}
	return all
}

func (c *Cluster) hasCondition(member string, k *condition.Kind) bool {
	return slices.ContainsFunc(c.Health.Conditions(), func(x health.Condition) bool {
		return x.Name == k.Name && slices.Contains(x.Members, member)
	})
}
