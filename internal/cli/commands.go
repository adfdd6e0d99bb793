package cli

import (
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
func addCommands(root *cobra.Command, io command.Stdio, g *command.Globals) {
	root.AddCommand(slices.Concat(nodecmd.Commands(g), recipecmd.Commands(g), admincmd.Commands(g), servecmd.Commands(g))...)
	root.AddCommand(command.Contexts(g), newDocs(io), newManual(io), newVersion(io), newExitCodes())
	addAliases(root)
	root.TraverseChildren = true
	g.WithFlags(root)
	command.Parent(root)
	command.ReadUnits(root)
}
