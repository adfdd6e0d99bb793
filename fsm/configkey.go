package fsm

import (
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// Each version of a configuration has a copy of all values, so a rule or an ACL can't hide one key.
// Whichever comes last is refused: the rule or ACL, the key, or the node of the versions. Until that
// node exists, the keys are plain data, like Kafka's, and can be protected one by one.

// versionedApp returns the node of the application if path is a key of a configuration that has
// versions, and otherwise nil. The key needn't exist.
func (s *state) versionedApp(path string) *node {
	app, name, ok := recipenode.SplitConfig(path)
	if !ok || s.stateVersion < stateversion.WholeConfigs || !recipenode.IsKey(name) {
		return nil
	}
	if _, versioned := s.nodes.Get(op.Join(app, recipenode.Versions)); !versioned {
		return nil
	}
	n, _ := s.nodes.Get(app)
	return n
}

// refuseKey returns the error that recipenode.ExplainKey explains.
func refuseKey(path string) *op.Error { return &op.Error{Code: op.InvalidConfig, Path: path} }

// checkKeyACL returns an error if a valid ACL would hide a key of a configuration.
func (m *machine) checkKeyACL(c *caller, path string, list []op.ACL) *op.Error {
	if app := m.versionedApp(path); app != nil {
		resolved, _ := resolveACL(list, c.auth)
		if recipenode.Hides(resolved, app.acl().List) {
			return refuseKey(path)
		}
	}
	return nil
}

// checkNewInConfig returns an error if the first node that a create adds, which is at path, would
// bring a protected key and versions together.
func (m *machine) checkNewInConfig(c *caller, path string, list []op.ACL, parent *node) *op.Error {
	app, name, ok := recipenode.SplitConfig(path)
	switch {
	case !ok || m.stateVersion < stateversion.WholeConfigs:
		return nil
	case name == recipenode.Versions:
		return m.checkPlainKeys(app, parent)
	case m.versionedApp(path) != nil && m.access.hasOwnRule(path):
		return refuseKey(path)
	}
	return m.checkKeyACL(c, path, list)
}

// checkPlainKeys returns an error if a key of the application is protected by itself. The keys
// count as changed nodes, which bounds the work of a transaction.
func (m *machine) checkPlainKeys(path string, app *node) *op.Error {
	if app.dir() == nil {
		return nil
	}
	for name := range app.dir().names.After("") {
		if err := m.checkBudget(1, 0); err != nil {
			return err
		}
		m.spent.nodes++

		key := op.Join(path, name)
		n, _ := m.nodes.Get(key)
		protected := m.access.hasOwnRule(key) || recipenode.Hides(n.acl().List, app.acl().List)
		if protected && recipenode.IsKey(name) {
			return refuseKey(key)
		}
	}
	return nil
}

func (a *policy) hasOwnRule(path string) bool {
	_, ok := a.rules.Get(path)
	return ok
}
