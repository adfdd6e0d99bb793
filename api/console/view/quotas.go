package view

import (
	"context"
	"slices"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/op"
)

// prefixQuotas lists the quotas of the prefixes that cover a node.
func prefixQuotas(_ context.Context, x handler.Request, q *Query) (any, error) {
	if err := op.CheckPath(q.Name); err != nil {
		return nil, err
	}

	rows := []spec.QuotaUse{}
	for _, u := range quotasOfPrefixes(x, q.Name) {
		rows = append(rows, handler.NewQuotaUse(u))
	}
	return map[string]any{"rows": rows}, nil
}

// quotasOfPrefixes returns those that cover path, as far as the caller may read them.
func quotasOfPrefixes(x handler.Request, path string) (all []fsm.Usage) {
	for prefix := range rulekey.Prefixes(path) {
		key := rulekey.OfPrefix(prefix)
		if u, ok := x.State().Usage(key); ok && x.State().Access().Allows(key, x.Auth(), op.Read) {
			all = append(all, u)
		}
	}
	return all
}

// crowdedPrefixes has one concern for each prefix of these queues whose quota is nearly full. It
// names the largest queue. A concern for each would hide which of them to look at.
func crowdedPrefixes(x handler.Request, queues []string) (all []concern) {
	var largest []int64
	for _, name := range queues {
		dir := op.Join(queue.Dir, name)
		for _, quota := range quotasOfPrefixes(x, dir) {
			if limits.StateOf(quota.Quota, quota.Nodes, quota.Bytes) < limits.NearlyFull {
				continue
			}

			own, _ := x.State().Usage(dir)
			size := own.Bytes
			if limits.StateOf(op.Quota{HardCount: quota.Quota.HardCount}, quota.Nodes, 0) >= limits.NearlyFull {
				size = own.Nodes
			}

			prefix, _ := rulekey.Split(quota.Path)
			c := concern{Name: name, Kind: "prefix", Detail: prefix}
			if i := slices.IndexFunc(all, func(c concern) bool { return c.Detail == prefix }); i < 0 {
				all, largest = append(all, c), append(largest, size)
			} else if size > largest[i] {
				all[i], largest[i] = c, size
			}
		}
	}
	return all
}
