package doctor

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/limits"
)

// nearRetryLimit is also the threshold of the alert CoordRetryLimitNear.
const nearRetryLimit = 0.8

func retryLimits(c *Cluster) (all []health.Finding) {
	m := c.newest()
	report := func(severity string, u limits.ClientUse, problem string) {
		who := cmp.Or(u.Client, "a client")
		advice := "send the keys in a lease that is replaced often"
		if u.Session != 0 {
			advice = "let the program replace that session more often"
			who = fmt.Sprintf("the session %s of %s", u.Session, who)
		}

		f := finding(severity, who+" "+problem,
			step(advice+", or raise the limit with coord limits if max-data has room; see "+
				manual.Ref("docs/reference/retries.md#how-many-writes-a-second")))
		if account, ok := strings.CutPrefix(u.Client, "user:"); ok {
			f.Steps = append(f.Steps, step("if it is a leak, contain it with coord accounts set "+account+" --results SIZE"))
		}
		if m.Restricted {
			f.Steps = append(f.Steps, askAdministrator)
		}
		all = append(all, f)
	}

	const effect = "; at the limit, its writes fail with window_full"
	if u := m.Retries.Keys; u.Ratio() >= nearRetryLimit {
		report(condition.Warning, u, fmt.Sprintf("has %d idempotency keys, and principal_keys is %d"+effect,
			u.Used, u.Limit))
	}
	if u := m.Retries.Bytes; u.Ratio() >= nearRetryLimit {
		report(condition.Warning, u, fmt.Sprintf("keeps %s of responses for retries, %.0f %% of its share of all_results"+effect,
			phrase.Mebibytes(u.Used), 100*u.Ratio()))
	}

	// Only a note, because a burst does no harm.
	if u := m.Retries.Rate; u.Ratio() > 1 && len(all) == 0 {
		report(condition.Note, u, fmt.Sprintf("has sent about %d idempotency keys within a minute, "+
			"but in the long run, principal_keys allows %d a minute"+effect, u.Used, u.Limit))
	}
	return all
}
