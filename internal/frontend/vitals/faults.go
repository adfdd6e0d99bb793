package vitals

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

// faults remembers the conditions that a member has had. Conditions that have ended don't stay in the member's list, because code
// takes that list for the present state.
type faults map[faultKey]fault

type faultKey struct{ kind, subject string }

type fault struct {
	last     op.MemberCondition
	seen     time.Time
	episodes condition.Episodes
}

// observe takes the current conditions. An episode that begins and ends between two calls isn't counted.
func (f *faults) observe(current []op.MemberCondition, now time.Time) {
	if *f == nil {
		*f = faults{}
	}
	maps.DeleteFunc(*f, func(_ faultKey, x fault) bool { return now.Sub(x.seen) > condition.RecurrenceWindow })
	for _, c := range current {
		kind := cmp.Or(condition.Find(c.Kind), &condition.Kind{})
		if c.Severity == condition.Note || now.Sub(time.UnixMilli(int64(c.Since))) < kind.Quiet {
			continue
		}
		key := faultKey{c.Kind, c.Subject}
		x := (*f)[key]
		if x.last.Since != c.Since {
			x.episodes = x.episodes.With(now)
		}
		x.last, x.seen = c, now
		(*f)[key] = x
	}
}

// recurring returns the conditions that keep coming back, by the time of their last episode.
func (f *faults) recurring(now time.Time) (all []health.Recurrence) {
	for _, x := range *f {
		if times := x.episodes.Recurring(now); times > 0 {
			all = append(all, health.Recurrence{Last: x.last, Times: times})
		}
	}
	slices.SortFunc(all, func(a, b health.Recurrence) int {
		return cmp.Or(cmp.Compare(a.Last.Since, b.Last.Since), cmp.Compare(a.Last.Kind, b.Last.Kind), cmp.Compare(a.Last.Subject, b.Last.Subject))
	})
	return all
}

func restarts(members []op.MemberStatus) map[string]int {
	starts := map[string]int{}
	for _, m := range members {
		if m.Starts > 0 {
			starts[m.Name] = m.Starts
		}
	}
	return starts
}
