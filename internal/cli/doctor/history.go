package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
)

// histories reports the members whose journals lack changes that another member has, and reach back less than half as far. So the note
// ends by itself once such a member has recorded for long enough.
func histories(c *Cluster) (all []health.Finding) {
	keeping := slices.DeleteFunc(slices.Clone(c.Members), func(m Member) bool { return m.Journal.Time == 0 })
	if len(keeping) == 0 {
		return nil
	}
	reach := func(m Member) time.Duration { return max(0, timeOf(m.Time).Sub(timeOf(m.Journal.Time))) }
	best := slices.MinFunc(keeping, func(a, b Member) int { return cmp.Compare(a.Journal.Zxid, b.Journal.Zxid) })
	for _, m := range keeping {
		if m.Journal.Zxid > best.Journal.Zxid && 2*reach(m) < reach(best) {
			all = append(all, finding(condition.Note,
				fmt.Sprintf("the history of %s reaches back %s, and that of %s %s: %s", m.Name, span(reach(m)), best.Name, span(reach(best)), m.Journal.Reason),
				step("name all members in --endpoints: coord history and coord undo then use the one that reaches back furthest")))
		}
	}
	return all
}
