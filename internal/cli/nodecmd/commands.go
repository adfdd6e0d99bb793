// Package nodecmd has the commands that read, write and watch nodes, export and import subtrees, and those for sessions,
// leases, ACLs and quotas.
package nodecmd

import "github.com/coord-kv/coord/internal/cli/command"

// Commands returns the commands of this package, for the root.
func Commands() command.Makers {
	return command.Makers{
		"get": newGet, "set": newSet, "create": newCreate, "rm": newRm, "ls": newLs, "tree": newTree,
		"stat": newStat, "watch": newWatch, "txn": newTxn, "sessions": newSession, "leases": newLease,
		"quotas": newQuotas, "acls": newACLs, "export": newExport, "import": newImport,
		"history": newHistory, "undo": newUndo,
	}
}
