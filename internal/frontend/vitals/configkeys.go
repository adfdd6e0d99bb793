package vitals

import (
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/op"
)

const maxExposedKeys = 100

// exposedKeys returns the keys of configurations that have their own rule, or an ACL that hides
// them. Only administrators get them, because the list tells where the versions have a secret.
func (c caller) exposedKeys() (all []health.ExposedKey) {
	if !c.administers() {
		return nil
	}
	for r := range c.view.Access().Rules() { // the versions have the value of a deleted key too
		app, name, ok := recipenode.SplitConfig(r.Path)
		if ok && recipenode.IsKey(name) && c.hasVersions(app) && len(all) < maxExposedKeys {
			all = append(all, health.ExposedKey{Path: r.Path, Rule: true})
		}
	}

	aclOf := func(path string) []op.ACL { return c.view.Read(&op.GetACL{Path: path}, c.auth).ACL }
	examined := 0
	apps, _ := c.view.Names(recipenode.ConfigDir, "", c.auth) // an administrator is never denied
	for name := range apps {
		app := op.Join(recipenode.ConfigDir, name)
		examined++
		if examined > maxExamined {
			break
		}
		if !c.hasVersions(app) {
			continue
		}

		keys, _ := c.view.Names(app, "", c.auth)
		appACL := aclOf(app)
		for name := range keys {
			examined++
			if examined > maxExamined || len(all) == maxExposedKeys {
				return all
			}
			if path := op.Join(app, name); recipenode.IsKey(name) && recipenode.Hides(aclOf(path), appACL) {
				all = append(all, health.ExposedKey{Path: path})
			}
		}
	}
	return all
}

func (c caller) hasVersions(app string) bool {
	_, ok := c.view.Usage(op.Join(app, recipenode.Versions))
	return ok
}
