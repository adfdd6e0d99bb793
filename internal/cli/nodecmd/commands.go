// Package nodecmd has the commands that read, write and watch nodes, export and import subtrees, and those for sessions,
// leases, ACLs and quotas.
package nodecmd

import (
	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/cli/command"
)

// Commands returns the commands of this package, for the root.
func Commands(g *command.Globals) []*cobra.Command {
	return []*cobra.Command{
		newGet(g), newSet(g), newCreate(g), newRm(g), newLs(g), newTree(g), newStat(g), newWatch(g), newTxn(g),
		newSession(g), newLease(g), newQuotas(g), newACLs(g), newExport(g), newImport(g), newHistory(g), newUndo(g),
	}
}
