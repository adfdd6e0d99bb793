// Package cli builds the tree of coord's commands, runs a command line, and writes the help and the
// manual pages. The scenarios in testdata test all commands.
//
// The commands are in four packages, none of which imports another:
//
//	nodecmd     nodes, transactions, watches, sessions, ACLs, quotas, export and import
//	recipecmd   locks, elections, queues and the other recipes
//	admincmd    status, members, accounts, backups, the move from ZooKeeper, certificates, diagnosis and benchmarks
//	servecmd    serve, dev, lab and check-config; internal/server does their work
//
// They are built from:
//
//	command     what all commands share: flags, contexts, the client, output, progress, exit codes
//	wrapper     holds a grant while a program runs, for "coord lock NAME -- CMD" and similar commands
//	child       runs such a program under a supervisor
//	valuefile   reads the file of "coord config set -f" in each of its formats
//	doctor      derives the findings of "coord doctor" from the health and the vitals of the members
package cli
