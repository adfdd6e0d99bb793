// Package nodecmd has the commands that read, write and watch nodes, and those for sessions, leases and quotas.
package nodecmd

import (
	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/cli/command"
)

// Commands returns the commands of this package, for the root.
func Commands(g *command.Globals) []*cobra.Command {
	return []*cobra.Command{
		newGet(g), newSet(g), newCreate(g), newRm(g), newLs(g), newTree(g), newStat(g), newWatch(g), newTxn(g),
		newSession(g), newLease(g), newQuotas(g),
	}
}
