// Package admincmd has the commands of an administrator: those that examine a cluster, change its members, control
// access, create certificates, take and restore backups, and move from ZooKeeper.
package admincmd

import (
	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/cli/command"
)

// Commands returns the commands of this package, for the root.
func Commands(g *command.Globals) []*cobra.Command {
	return []*cobra.Command{
		newStatus(g), newCheck(g), newDoctor(g), newMembers(g), newBackup(g), newUpgrade(g), newLimits(g), newBench(g), newDebug(g),
		newTeams(g), newAccounts(g), newRules(g), newWhoami(g),
		newTLS(g.IO), newRestore(g), newZooKeeper(g),
	}
}
