package doctor

import (
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

func configKeys(c *Cluster) (all []health.Finding) {
	for _, k := range c.newest().ExposedKeys {
		what := "ACL"
		remove := step("if the key stays, give it the ACL of its configuration with coord acls set", "coord", "acls", "show", op.Parent(k.Path))
		if k.Rule {
			what, remove = "rule", step("then remove the rule, once the key is gone or needs no protection", "coord", "rules", "rm", k.Path)
		}
		all = append(all, finding(condition.Warning,
			"the "+what+" of "+k.Path+" doesn't hide its value from the readers of "+op.Parent(k.Path)+", whose versions show it",
			step("if the key needs other readers, move it to a separate configuration with its own rule; change it if it is a secret"), remove))
	}
	return all
}
