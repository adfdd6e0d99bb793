package member

import (
	"context"
	"slices"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/op"
)

// quotaInterval is the interval for checking quotas. The result only causes warnings for people.
const quotaInterval = 10 * time.Second

// watchQuotas checks the quotas until ctx ends.
func (m *Member) watchQuotas(ctx context.Context) error {
	tick := time.NewTicker(quotaInterval)
	defer tick.Stop()
	seen := op.Zxid(0)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		v, _, err := m.View(ctx, op.ReadOptions{Level: op.Eventual})
		if err != nil || v.Zxid() == seen {
			continue
		}
		seen = v.Zxid()
		m.checkQuotas(v)
	}
}

// checkQuotas counts the exceeded soft quotas, and updates the conditions of soft and hard ones.
func (m *Member) checkQuotas(v *fsm.View) {
	var soft, hard []string
	for u := range v.Quotas() {
		if u.OverSoft() {
			soft = append(soft, u.Path)
		}
		if condition.NearQuota(u.Nodes, u.Quota.HardCount) || condition.NearQuota(u.Bytes, u.Quota.HardBytes) {
			hard = append(hard, u.Path)
		}
	}
	m.overQuota.Store(int64(len(soft)))
	m.reportQuotas("", soft, condition.SoftQuotaCause(len(soft)))
	where := phrase.Plural(len(hard), "subtree")
	if slices.Contains(hard, op.Root) {
		where = "the whole tree, which also has the locks"
	}
	m.reportQuotas("hard", hard, "at least 90 % of a hard quota is used, and writes beyond it fail with quota_exceeded, in "+where)
}

func (m *Member) reportQuotas(subject string, paths []string, cause string) {
	if len(paths) == 0 {
		m.conditions.Clear(condition.OverQuota, subject)
		return
	}
	m.conditions.Raise(condition.OverQuota, subject, cause, "paths", paths[:min(len(paths), 10)])
}
