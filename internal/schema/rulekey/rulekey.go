// Package rulekey has the keys under which the state keeps access rules. The key of an ordinary
// rule is its path. A prefix rule, such as that of all queues whose names begin with "shop-", has
// a key that no valid path equals. So no rule of an earlier release can become a prefix rule.
// The quota of a prefix has the same key as its rule.
package rulekey

import (
	"iter"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/op"
)

// mark ends the key of a prefix rule. The key thus looks like the path of a name that has this
// prefix, no longer prefix, and no rule of its own. Code that compares the rights in the parts of
// a subtree relies on that: it uses the key in place of all names that the rule decides.
const mark = "\x01"

// RecipeDirs has the names of the top-level directories whose children are recipes. It affects
// decisions, so adding a name takes a new state version.
var RecipeDirs = [...]string{
	"locks", "elections", "fences", "queues", "barriers", "latches", "counters", "groups",
	"services", "config", recipenode.DoublesDir[1:], recipenode.OnceDir[1:], recipenode.ShardsDir[1:],
}

// IsRecipeDir reports whether name is one of RecipeDirs.
func IsRecipeDir(name string) bool { return slices.Contains(RecipeDirs[:], name) }

// OfPrefix returns the key of the rule for a prefix.
func OfPrefix(prefix string) string { return prefix + mark }

// Split returns the path or the prefix of a key, and whether it is a prefix.
func Split(key string) (path string, isPrefix bool) { return strings.CutSuffix(key, mark) }

// ValidPrefix reports whether a rule can have this prefix. The final hyphen keeps "shop-" from
// covering "shopping", and limits the lookups for a name to one for each of its hyphens.
func ValidPrefix(prefix string) bool {
	return strings.HasSuffix(prefix, "-") && op.CheckPath(prefix) == nil &&
		IsRecipeDir(op.Parent(prefix)[1:])
}

// InShards reports whether path is directly in the directory of shards. Such a prefix needs the
// state version ShardPrefixes.
func InShards(path string) bool {
	name, ok := strings.CutPrefix(path, recipenode.ShardsDir+"/")
	return ok && !strings.Contains(name, "/")
}

// Prefixes yields the beginnings of path that end at a hyphen in its second name, the shortest
// first. These include each valid prefix that covers path.
func Prefixes(path string) iter.Seq[string] {
	return func(yield func(string) bool) {
		slashes := 0
		for i := 0; i < min(len(path), op.MaxRulePathBytes) && slashes <= 2; i++ {
			if path[i] == '/' {
				slashes++
			} else if path[i] == '-' && slashes == 2 && !yield(path[:i+1]) {
				return
			}
		}
	}
}

// Covers reports whether path is in the subtree of a key, or in a recipe with its prefix.
func Covers(key, path string) bool {
	if prefix, ok := Split(key); ok {
		return strings.HasPrefix(path, prefix)
	}
	return op.Within(path, key)
}

// Text returns a key as messages show it.
func Text(key string) string {
	if prefix, ok := Split(key); ok {
		return prefix + " (prefix)"
	}
	return key
}
