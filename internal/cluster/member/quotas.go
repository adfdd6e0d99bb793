package member

import (
	"context"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// quotaInterval is the interval for checking soft quotas. They only cause warnings for people.
const quotaInterval = 10 * time.Second

// watchQuotas logs which soft quotas are exceeded and counts them for the status, until ctx ends.
func (m *Member) watchQuotas(ctx context.Context) error {
	tick := time.NewTicker(quotaInterval)
	defer tick.Stop()
	exceeded, seen := map[string]bool{}, op.Zxid(0)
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
		seen, exceeded = v.Zxid(), m.checkQuotas(v, exceeded)
	}
}

// checkQuotas logs new violations and returns all of them. Only the leader logs them, so that each is logged once.
func (m *Member) checkQuotas(v *fsm.View, before map[string]bool) map[string]bool {
	now := map[string]bool{}
	leads := m.replica.Load().Leads()
	for u := range v.Quotas() {
		if !u.OverSoft() {
			continue
		}
		now[u.Path] = true
		if leads && !before[u.Path] {
			m.log.Warn("a soft quota is exceeded", "path", u.Path, "nodes", u.Nodes, "soft_count", u.Quota.SoftCount,
				"bytes", u.Bytes, "soft_bytes", u.Quota.SoftBytes)
		}
	}
	m.overQuota.Store(int64(len(now)))
	return now
}
