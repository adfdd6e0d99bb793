package treefile

import (
	"fmt"
	"strings"

	"github.com/coord-kv/coord/op"
)

// recipes has the directories of the recipes whose persistent nodes must agree with each other, or must never go back. Other
// programs keep plain nodes at such paths, like Kafka below /config, so a recipe's node counts only if its mark exists too.
var recipes = map[string]struct{ what, mark, instead string }{
	"config":          {"configuration", "%s/.history", "coord config set APP -f FILE, or coord config rollback"},
	"queues":          {"queue", "%s/items", "coord queues push, limits or rm"},
	"locks":           {"lock", "/history%s", "coord locks break"},
	"elections":       {"election", "/history%s", "coord elections transfer"},
	"counters":        {"counter", "%s", "coord counters set or rm"},
	"latches":         {"latch", "%s", "coord latches set, count or rm"},
	"double-barriers": {"double barrier", "%s", "coord barrier"},
	"once":            {"job", "%s", "coord once"},
	"fences":          {"fence register", "%s", "POST /v1/fence/NAME"},
}

// RecipeError means that a plan would bypass a recipe.
type RecipeError struct {
	Path    string // of the first such change
	Recipe  string // such as "the queue jobs"
	Instead string // the commands of the recipe
}

func (e *RecipeError) Error() string { return fmt.Sprintf("%.200s belongs to %s", e.Path, e.Recipe) }

// CheckRecipes returns a *RecipeError if the plan changes more than ACLs and quotas of a recipe that exists. An older copy of its
// nodes would make a version count twice, bring back acknowledged items, or lower a token. A plan may create a whole recipe, so that
// it can be copied, except for a queue with delayed items. Any other error is that of exists, which reports whether there is a node.
func (p *Plan) CheckRecipes(exists func(path string) (bool, error)) error {
	plain := map[string]bool{}
	for _, c := range p.Changes {
		names := strings.SplitN(strings.TrimPrefix(c.Path, "/history"), "/", 4) // the history of /locks/a is /history/locks/a
		if len(names) < 3 || names[0] != "" || (c.Old != nil && c.New != nil && !c.changesData()) {
			continue
		}
		r, ok := recipes[names[1]]
		if !ok || (strings.HasPrefix(c.Path, "/history/") && !strings.HasPrefix(r.mark, "/history")) {
			continue
		}
		node := op.Join("/"+names[1], names[2])
		mark := fmt.Sprintf(r.mark, node)
		bypass := &RecipeError{c.Path, fmt.Sprintf("the %s %.200s", r.what, names[2]), r.instead}
		// A delay finds its item by their common czxid, so in a copy it would delay all items.
		if names[1] == "queues" && c.Old == nil && strings.HasPrefix(c.Path, node+"/claims/due-") {
			bypass.Instead = "a file without the nodes claims/due-*, because delays can't be copied; their items are then due at once"
			return bypass
		}
		if plain[node] || (c.Old == nil && op.Within(mark, c.Path) && c.Path == node) {
			plain[node] = true
			continue
		}
		switch marked, err := exists(mark); {
		case err != nil:
			return err
		case marked:
			return bypass
		}
		plain[node] = true
	}
	return nil
}
