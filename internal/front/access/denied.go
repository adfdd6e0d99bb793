package access

import (
	"fmt"
	"strings"

	"github.com/coord-kv/coord/internal/protocol/locknode"
	"github.com/coord-kv/coord/internal/protocol/rulekey"
	"github.com/coord-kv/coord/op"
)

// Explain returns e, or for a recipe that is denied to an account, a copy that says what the rules
// grant on the recipe's own node. The error's path is often an internal node, where no rule belongs.
// The text depends only on the caller's rights, so it reveals neither nodes nor other accounts.
func (g *Guard) Explain(c *Caller, e *op.Error) *op.Error {
	if e == nil || e.Code != op.Denied || e.Detail != "" || c.account() == "" {
		return e
	}

	node, rules := recipeNode(e.Path), g.Current()
	may := func(p op.Perm) bool { return rules.Allows(node, c.Auth, p) }
	if node == "" || rules.RuleFor(node).Path != rules.RuleFor(e.Path).Path {
		return e
	}

	var format string
	switch {
	case !may(op.Read):
		format = "no rule gives the account %s read or write on %s; an administrator can add one"
	case !may(op.Write) || !may(op.Make) || !may(op.Remove):
		format = "the rules give the account %s read on %s, but not write"
	case !may(op.Admin) && node == e.Path:
		format = "the rules give the account %s write on %s, but an ACL forbids this, or it needs admin, " +
			"as removing a node with a quota does"
	default:
		return e
	}

	out := *e
	out.Detail = fmt.Sprintf(format, c.account(), node)
	return &out
}

// recipeNode returns the node of the recipe that path belongs to, or "" if the path doesn't tell.
func recipeNode(path string) string {
	if op.CheckPath(path) != nil {
		return ""
	}

	names := strings.SplitN(path[1:], "/", 4)
	if names[0] == "history" || names[0] == "waiting" {
		names = names[1:]
	}
	if len(names) >= 2 && rulekey.IsRecipeDir(names[0]) {
		return "/" + names[0] + "/" + names[1]
	}

	if lock, ok := strings.CutPrefix(path, locknode.HistoryDir+"/"); ok { // a lock may have any path
		return "/" + strings.TrimSuffix(lock, "/"+locknode.RecordPrefix)
	}
	return ""
}
