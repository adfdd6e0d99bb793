package fsm

import (
	"iter"
	"strings"

	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// The quota of a prefix, such as /queues/shop-, acts like that of a directory between /queues and
// each queue whose name has the prefix. It is stored with the other quotas, under the key that the
// prefix's rule would have. The directory has no node, so prefixSizes has its size.
//
// A sum over the recipes would need no such record, but each write would then cost as much as the
// team has recipes.

// prefixSize is the size of all recipes with a prefix.
type prefixSize struct {
	amount
	key string // of the quota, so that a write needn't build it
}

func (s *state) isPrefixQuotaKey(key string) bool {
	_, isPrefix := rulekey.Split(key)
	return isPrefix && s.stateVersion >= stateversion.PrefixQuotas && s.validRuleKey(key)
}

// setPrefixQuota takes the right to set the quota of the root. The rule of the prefix doesn't
// suffice: a team needs admin there for an undo, and the quota has no level below it to grant that.
func (m *machine) setPrefixQuota(c *caller, key string, q op.Quota) op.Result {
	prefix, _ := rulekey.Split(key)
	if _, err := m.quotaNode(op.Root, c.auth); err != nil {
		return failed(err, op.Root)
	}

	_, exists := m.quotas.Get(key)
	switch {
	case negative(q):
		return fail(op.BadRequest, prefix)
	case q == op.Quota{}:
		m.dropQuota(key)
		m.prefixSizes.Delete(prefix)
		return op.Result{}
	case !exists && m.prefixSizes.Len() >= op.MaxRules:
		return op.Result{Err: oneTooMany(op.MaxRules)}
	}

	m.putPrefixQuota(key, q)
	if u, _ := m.Usage(key); crowds(q, u.Nodes, u.Bytes) {
		m.markCrowded(key, amount{})
	}
	return op.Result{}
}

func (m *machine) putPrefixQuota(key string, q op.Quota) {
	prefix, _ := rulekey.Split(key)
	if _, counted := m.prefixSizes.Get(prefix); !counted {
		m.prefixSizes.Set(prefix, prefixSize{m.countPrefix(prefix), key})
	}

	m.dropQuota(key)
	m.putQuota(key, q)
}

// countPrefix visits each recipe with the prefix, but not the nodes below it.
func (s *state) countPrefix(prefix string) (sum amount) {
	for path := range s.recipesWith(prefix) {
		u, _ := s.Usage(path)
		sum.nodes += u.Nodes
		sum.bytes += u.Bytes
	}
	return sum
}

// recipesWith yields the paths of the recipes with the prefix, in order.
func (s *state) recipesWith(prefix string) iter.Seq[string] {
	return func(yield func(string) bool) {
		dir, start := op.Parent(prefix), op.Base(prefix)
		parent, ok := s.nodes.Get(dir)
		if !ok || parent.children() == 0 {
			return
		}

		if s.nodes.has(prefix, parent) && !yield(prefix) {
			return
		}
		for name := range parent.dir().names.After(start) {
			if !strings.HasPrefix(name, start) || !yield(op.Join(dir, name)) {
				return
			}
		}
	}
}

// addPrefixSize records a change of the one node at path.
func (m *machine) addPrefixSize(path string, nodes, bytes int64) {
	if m.prefixSizes.Len() == 0 {
		return
	}

	for prefix := range rulekey.Prefixes(path) {
		if size, ok := m.prefixSizes.Get(prefix); ok {
			size.nodes += nodes
			size.bytes += bytes
			m.prefixSizes.Set(size.key[:len(prefix)], size) // prefix would keep the request in memory
		}
	}
}

// checkPrefixQuotas is checkQuota for the prefixes that cover a node, which needn't exist yet.
func (m *machine) checkPrefixQuotas(c *caller, path string, nodes, bytes int64) *op.Error {
	if m.prefixSizes.Len() == 0 {
		return nil
	}

	for prefix := range rulekey.Prefixes(path) {
		if size, ok := m.prefixSizes.Get(prefix); ok {
			u, _ := m.Usage(size.key)
			if err := m.checkUsage(c, u, nodes, bytes); err != nil {
				return err
			}
		}
	}
	return nil
}
