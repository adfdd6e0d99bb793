// Package admincmd has the commands of an administrator: those that examine a cluster, change its members, control
// access, create certificates, take and restore backups, and move from ZooKeeper.
package admincmd

import "github.com/coord-kv/coord/internal/cli/command"

// Commands returns the commands of this package, for the root.
func Commands() command.Makers {
	return command.Makers{
		"status": newStatus, "check": newCheck, "doctor": newDoctor, "members": newMembers,
		"backup": newBackup, "upgrade": newUpgrade, "limits": newLimits, "bench": newBench,
		"debug": newDebug, "teams": newTeams, "accounts": newAccounts, "rules": newRules,
		"whoami": newWhoami, "tls": newTLS, "restore": newRestore, "zookeeper": newZooKeeper,
	}
}
