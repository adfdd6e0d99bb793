package member

import (
	"context"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/op"
)

// quotaInterval is the interval for checking soft quotas. They only cause warnings for people.
const quotaInterval = 10 * time.Second

// watchQuotas checks the soft quotas until ctx ends.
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

// checkQuotas counts the exceeded soft quotas, and raises or clears their condition.
func (m *Member) checkQuotas(v *fsm.View) {
	var paths []string
	for u := range v.Quotas() {
		if u.OverSoft() {
			paths = append(paths, u.Path)
		}
	}
	m.overQuota.Store(int64(len(paths)))
	if len(paths) == 0 {
		m.conditions.Clear(condition.OverQuota, "")
		return
	}
	m.conditions.Raise(condition.OverQuota, "", "in "+phrase.Plural(len(paths), "subtree"), "paths", paths[:min(len(paths), 10)])
}
