package treefile

import (
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/op"
)

// A prefix has no node, and its directory needn't exist. So a file has the quotas of prefixes in a
// field of its top node. A key of their own could equal the name of a node.

// prefixField is the name of that field.
const prefixField = "prefix_quotas"

// PrefixQuotas has quotas by their prefix, such as /queues/shop-.
type PrefixQuotas map[string]op.Quota

// MayHavePrefixes reports whether the subtree at root can have prefixes with a quota.
func MayHavePrefixes(root string) bool {
	return root == op.Root || rulekey.IsRecipeDir(strings.TrimPrefix(root, "/"))
}

// WithPrefixQuotas returns the subtree at root for a file with these quotas, which lie in it.
func (src Source) WithPrefixQuotas(root string, all PrefixQuotas) Source {
	inside := PrefixQuotas{}
	for prefix, q := range all {
		inside[relative(root, prefix)] = q
	}

	return func(after string) ([]Node, bool, error) {
		page, more, err := src(after)
		if len(page) > 0 && page[0].Path == root {
			page[0].prefixQuotas = inside
		}
		return page, more, err
	}
}

func (all PrefixQuotas) names() []string { return slices.Sorted(maps.Keys(all)) }

// prefixEntry is what a file says about one prefix.
type prefixEntry struct {
	name  string
	line  int
	quota op.Quota
}

func (p *parser) prefixQuotas(e *entry, n *yaml.Node) error {
	if e.name != top {
		return errorAt(n.Line, `only the top of the subtree, ".", has the field %s`, prefixField)
	}

	must := prefixField + " must be a mapping of prefixes, such as queues/shop-, to quotas"
	return p.mapping(n, must, func(key, value *yaml.Node) error {
		if !strings.HasSuffix(key.Value, "-") || op.CheckPath("/"+key.Value) != nil {
			return errorAt(key.Line, "%.200q must be relative to the top of the subtree, and end in a hyphen, as queues/shop- does", key.Value)
		}

		q, err := p.quota(value)
		e.prefixes = append(e.prefixes, prefixEntry{key.Value, key.Line, *q})
		return err
	})
}

// ComparePrefixes adds the changes for the prefixes that the file names. All others keep their
// quotas, even if the plan prunes: otherwise a file from before a team was added would remove the
// team's quotas.
func (p *Plan) ComparePrefixes(have PrefixQuotas) {
	var changes []Change
	var invalid []string
	for _, e := range p.prefixes {
		switch prefix := absolute(p.root, e.name); {
		case !rulekey.ValidPrefix(prefix):
			invalid = append(invalid, prefix)
		case have[prefix] != e.quota:
			changes = append(changes, Change{rulekey.OfPrefix(prefix), &Node{Quota: have[prefix]}, &Node{Quota: e.quota}, e.line})
		}
	}

	// First, because a quota that becomes more generous must make room for the nodes.
	p.Changes = append(changes, p.Changes...)
	if len(invalid) > 0 {
		p.Warnings = append(p.Warnings, "a prefix with a quota must lie directly in the directory of a recipe, so these get none: "+some(invalid))
	}
}
