package cli

import (
	"cmp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/cli/admincmd"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cli/nodecmd"
	"github.com/coord-kv/coord/internal/cli/recipecmd"
	"github.com/coord-kv/coord/internal/cli/servecmd"
)

// addCommands adds all commands. The global flags are also added to the root, so that they can be given before the
// command.
func addCommands(root *cobra.Command, io command.Stdio) {
	g := command.NewGlobals(io)
	for _, c := range slices.Concat(nodecmd.Commands(g), recipecmd.Commands(g), admincmd.Commands(g), servecmd.Commands(g)) {
		c.GroupID = cmp.Or(c.GroupID, "client")
		root.AddCommand(c)
	}
	root.AddCommand(command.Contexts(g), newDocs(io), newVersion(io), newExitCodes())
	for _, c := range root.Commands() {
		c.SuggestFor = commandSynonyms[c.Name()]
		for _, sub := range c.Commands() {
			sub.SuggestFor = commandSynonyms[sub.Name()]
		}
	}
	root.TraverseChildren = true
	g.WithFlags(root)
	command.Parent(root)
}

// commandSynonyms has the names of similar commands of other services, by the name of our command.
var commandSynonyms = map[string][]string{
	"set":      {"put", "write", "update"},
	"rm":       {"del", "delete", "remove", "deleteall", "unset"},
	"get":      {"read", "cat"},
	"ls":       {"list", "children"},
	"create":   {"mk", "mkdir", "touch", "add"},
	"watch":    {"subscribe", "tail"},
	"status":   {"leader", "health", "cluster", "info", "endpoint"},
	"services": {"catalog", "resolve"},
	"accounts": {"user", "users", "token", "auth"},
	"rules":    {"acl", "role", "policy"},
	"backup":   {"snapshot", "dump"},
	"dev":      {"start", "run"},
	"serve":    {"server", "agent"},
}
