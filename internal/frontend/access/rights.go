package access

import (
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/op"
)

// maxRights bounds the work for whoami, which also a full member answers.
const maxRights = 1000

// Rights returns what the rules that name the caller grant it, and whether there are more of them.
// The list is nil while the member loads its data, which must not look like an open cluster.
func (g *Guard) Rights(c *Caller) (list []spec.PathRights, more bool) {
	rules := g.Current()
	if rules == unloaded {
		return nil, false
	}

	keys := []string{op.Root}
	if rules.HasRules() && !rules.Administers(c.Auth) {
		keys = rules.RulesNaming(c.Auth, maxRights+1)
	}

	list = make([]spec.PathRights, min(len(keys), maxRights))
	for i := range list {
		list[i].Path, list[i].Prefix = rulekey.Split(keys[i])
		list[i].Perms = allowed(rules, keys[i], c).String()
	}
	return list, len(keys) > maxRights
}

func allowed(rules *fsm.Access, path string, c *Caller) op.Perm {
	return permsWhere(func(p op.Perm) bool { return rules.Allows(path, c.Auth, p) })
}

func permsWhere(may func(op.Perm) bool) (perms op.Perm) {
	for p := op.Read; p <= op.Admin; p <<= 1 {
		if may(p) {
			perms |= p
		}
	}
	return perms
}
