// Package recipecmd has the commands for locks, elections, queues and the other recipes, services and configurations
// of applications among them. The commands only translate: the algorithms are in internal/recipe.
package recipecmd

import (
	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/cli/command"
)

// Commands returns the commands of this package, for the root.
func Commands(g *command.Globals) []*cobra.Command {
	return []*cobra.Command{
		newLock(g), newElect(g), newOnce(g), newBarrier(g),
		newLocks(g), newElections(g), newQueue(g), newBarriers(g), newLatch(g), newCounter(g), newGroup(g), newServices(g), newConfig(g),
	}
}
