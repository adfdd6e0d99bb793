// Package recipecmd has the commands for locks, elections, queues and the other recipes, services and configurations
// of applications among them. The commands only translate: the algorithms are in internal/recipe.
package recipecmd

import "github.com/coord-kv/coord/internal/cli/command"

// Commands returns the commands of this package, for the root.
func Commands() command.Makers {
	return command.Makers{
		"lock": newLock, "elect": newElect, "once": newOnce, "barrier": newBarrier,
		"locks": newLocks, "elections": newElections, "queues": newQueue, "barriers": newBarriers,
		"latches": newLatch, "counters": newCounter, "groups": newGroup, "services": newServices,
		"config": newConfig, "shards": newShards,
	}
}
