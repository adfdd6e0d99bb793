package cli

import (
	"maps"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/cli/admincmd"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cli/nodecmd"
	"github.com/coord-kv/coord/internal/cli/recipecmd"
	"github.com/coord-kv/coord/internal/cli/servecmd"
)

// makers returns the commands that can run in a tree without the others.
func makers() command.Makers {
	all := nodecmd.Commands()
	maps.Copy(all, recipecmd.Commands())
	maps.Copy(all, admincmd.Commands())
	return all
}

// addCommands adds the commands that a line may need: the one that it names, or else all. Making
// all takes longer than most requests. The global flags are also added to the root, so that they
// can be given before the command.
func addCommands(root *cobra.Command, io command.Stdio, g *command.Globals, words []string) {
	g.WithFlags(root)
	all := makers()
	if named := all[firstArgument(root, words)]; named != nil {
		root.AddCommand(named(g))
	} else {
		for _, each := range all {
			root.AddCommand(each(g))
		}
		root.AddCommand(servecmd.Commands(g)...)
		root.AddCommand(command.Contexts(g), newDocs(io), newManual(io), newVersion(io), newExitCodes())
	}

	addAliases(root)
	root.TraverseChildren = true
	command.Parent(root)
	command.ReadUnits(root)
}

// firstArgument returns the first word that is neither a flag of root nor its value, or "". It
// returns an unknown flag too, because the next word may be its value.
func firstArgument(root *cobra.Command, words []string) string {
	for i := 0; i < len(words); i++ {
		name, _, joined := strings.Cut(words[i], "=")
		f := lookup(root, name)
		if f == nil || name[0] != '-' {
			return words[i]
		}
		if f.NoOptDefVal == "" && !joined {
			i++
		}
	}
	return ""
}
