package recipenode

import (
	"slices"
	"strings"

	"github.com/coord-kv/coord/op"
)

// The directory of all configurations, and the name of the node that has the versions of one.
const (
	ConfigDir = "/config"
	Versions  = ".history"
)

// SplitConfig returns the node of the application and the name, if path has the form
// /config/APP/NAME. Other programs, such as Kafka, use such paths too, but have no versions.
func SplitConfig(path string) (app, name string, ok bool) {
	if !strings.HasPrefix(path, ConfigDir+"/") || op.Depth(path) != 3 {
		return "", "", false
	}
	return op.Parent(path), op.Base(path), true
}

// IsKey reports whether the child of an application's node with this name can be a value.
func IsKey(name string) bool { return !strings.HasPrefix(name, ".") }

// Hides reports whether the ACL of a key leaves out a reader that the ACL of its application names.
// An ACL that only restricts writes does what it says, and so does a copy of the application's.
func Hides(key, app []op.ACL) bool {
	reads := func(scheme, id string) bool {
		return slices.ContainsFunc(key, func(e op.ACL) bool {
			return e.Perms&op.Read != 0 && e.Scheme == scheme && e.ID == id
		})
	}
	leftOut := func(e op.ACL) bool { return e.Perms&op.Read != 0 && !reads(e.Scheme, e.ID) }
	return !reads("world", "anyone") && slices.ContainsFunc(app, leftOut)
}

// ExplainKey returns the reason for an invalid_config with which the state machine has refused a
// rule, an ACL or a commit, or "" for any other error.
func ExplainKey(e *op.Error) string {
	app, _, ok := SplitConfig(e.Path)
	if !ok || e.Code != op.InvalidConfig {
		return ""
	}
	return e.Path + " can't have its own rule, or an ACL that hides it, because each version of the configuration " +
		"shows all values; protect " + app + " as a whole, or put the key into a separate configuration. " +
		"If the key already has such a rule or ACL, remove that first"
}
