package member

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/internal/schema/rulekey"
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
	var soft, near, full []string
	for u := range v.Quotas() {
		if u.OverSoft() {
			soft = append(soft, u.Path)
		}
		switch limits.StateOf(u.Quota, u.Nodes, u.Bytes) {
		case limits.NearlyFull:
			near = append(near, u.Path)
		case limits.Full, limits.AboveHard:
			full = append(full, u.Path)
		}
	}

	m.overQuota.Store(int64(len(soft)))
	m.reportQuotas("", soft, condition.SoftQuotaCause(len(soft)))

	var causes []string
	if len(full) > 0 {
		causes = append(causes, "a hard quota is full, so writes that add data fail with quota_exceeded, in "+subtrees(full))
	}
	if len(near) > 0 {
		causes = append(causes, "at least 90 % of a hard quota is used in "+subtrees(near))
	}
	m.reportQuotas("hard", append(full, near...), strings.Join(causes, "; "))
}

// subtrees has no paths, because a caller who sees a condition may have no right to them.
func subtrees(paths []string) string {
	if slices.Contains(paths, op.Root) {
		return "the whole tree, which also has the locks"
	}

	prefixes := 0
	for _, path := range paths {
		if _, isPrefix := rulekey.Split(path); isPrefix {
			prefixes++
		}
	}

	var parts []string
	if n := len(paths) - prefixes; n > 0 {
		parts = append(parts, phrase.Plural(n, "subtree"))
	}
	if prefixes == 1 {
		parts = append(parts, "the recipes of 1 prefix")
	} else if prefixes > 1 {
		parts = append(parts, fmt.Sprintf("the recipes of %d prefixes", prefixes))
	}
	return strings.Join(parts, " and ")
}

func (m *Member) reportQuotas(subject string, paths []string, cause string) {
	if len(paths) == 0 {
		m.conditions.Clear(condition.OverQuota, subject)
		return
	}

	var names []string
	for _, path := range paths[:min(len(paths), 10)] {
		names = append(names, rulekey.Text(path))
	}
	m.conditions.Raise(condition.OverQuota, subject, cause, "paths", names)
}
