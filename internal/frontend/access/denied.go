package access

import (
	"fmt"
	"strings"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/acltext"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/op"
)

// Explain returns e, or if it is denied, a copy that names the caller and the missing permission.
// The text has only the caller's own rights, so it reveals neither hidden nodes nor other accounts.
func (g *Guard) Explain(c *Caller, e *op.Error) *op.Error {
	if e == nil || e.Code != op.Denied {
		return e
	}

	out := *e
	switch {
	case e.Detail == "" && e.Path == "":
		out.Detail = c.name() + " needs admin on / for this, or the session belongs to another caller"
	case e.Detail == "":
		out.Detail = g.missing(c, e.Path)
	case c.signedIn(): // some requests are refused before their credentials are read
		out.Detail += " (the caller is " + c.name() + ")"
	}
	return &out
}

func (c *Caller) name() string {
	if c.account() != "" {
		return "the account " + c.account()
	}
	for _, id := range c.Auth {
		if id.Issued() {
			return strings.TrimSuffix(id.Scheme+":"+id.ID, ":")
		}
	}
	return "a caller without an account"
}

// missing says what the caller lacks at path. It doesn't depend on the operation, because a recipe
// that fails at its first read needs the permission to write too.
func (g *Guard) missing(c *Caller, path string) string {
	rules := g.Current()
	has := allowed(rules, path, c)
	lacks := op.AllPerm &^ op.Admin &^ has

	// The path is often an internal node of a recipe, where no rule belongs.
	node := recipeNode(path)
	if node == "" || allowed(rules, node, c) != has {
		node = path
	}
	if lacksShardsRule(rules, c, node) && lacks != 0 {
		return fmt.Sprintf("the team %s has no rule that lets it write to %s; an administrator can add it with: coord teams add %[1]s",
			c.account(), node)
	}
	if has == 0 {
		return fmt.Sprintf("no rule gives %s read or write on %s; an administrator can add one", c.name(), node)
	}

	var reasons []string
	if at, taken := g.takenByACL(c, has, path, node); taken != 0 && has&op.Read != 0 { // it shows that the node exists
		reasons = append(reasons, fmt.Sprintf("the ACL of %s doesn't let %s %s", at, c.name(), acltext.Words(taken, "or")))
	}
	if lacks != 0 {
		reasons = append(reasons, fmt.Sprintf("the rules give %s %s on %s, but not %s",
			c.name(), acltext.Words(has, "and"), node, acltext.Words(lacks, "or")))
	}

	switch {
	case reasons != nil:
		return strings.Join(reasons, "; ")
	case has == op.AllPerm:
		return fmt.Sprintf("%s has admin on %s, but lacks a permission on a node below it", c.name(), node)
	}
	return fmt.Sprintf("the rules give %s write on %s, which isn't enough. Setting a quota or erasing history needs admin, "+
		"and a recursive delete may lack the permission for a node below it", c.name(), node)
}

// lacksShardsRule reports whether node is a set of shards with the prefix of the caller's team, and
// the team may use that prefix for locks, but not for shards.
func lacksShardsRule(rules *fsm.Access, c *Caller, node string) bool {
	prefix := c.account() + "-"
	writes := func(dir string) bool { return allowed(rules, rulekey.OfPrefix(dir+"/"+prefix), c)&op.Write != 0 }
	return rulekey.InShards(node) && strings.HasPrefix(op.Base(node), prefix) && c.account() != "" &&
		writes(recipe.LocksDir) && !writes(recipenode.ShardsDir)
}

// takenByACL returns the first of the paths that exists, and which of perms its ACL denies.
func (g *Guard) takenByACL(c *Caller, perms op.Perm, paths ...string) (string, op.Perm) {
	if v := g.stateNow(); v != nil {
		for _, path := range paths {
			if _, exists := v.Usage(path); exists {
				return path, perms &^ permsWhere(func(p op.Perm) bool { return v.May(path, c.Auth, p) })
			}
		}
	}
	return "", 0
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
	// Other programs keep nodes below /shards, and the first request for a set names its own node.
	if len(names) >= 2 && rulekey.IsRecipeDir(names[0]) && "/"+names[0] != recipenode.ShardsDir {
		return "/" + names[0] + "/" + names[1]
	}

	if lock, ok := strings.CutPrefix(path, locknode.HistoryDir+"/"); ok { // a lock may have any path
		return "/" + strings.TrimSuffix(lock, "/"+locknode.RecordPrefix)
	}
	if strings.HasPrefix(op.Base(path), "_c_") { // a contender for such a lock
		return op.Parent(path)
	}
	return ""
}
