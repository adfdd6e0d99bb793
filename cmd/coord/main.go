// Command coord is a coordination service and its client in one binary.
//
//	coord dev      a service for development, in one process
//	coord serve    one member of a cluster
//	coord get, set, create, rm, ls, tree, stat, watch, txn, session, lease, services
//	coord lock, elect, service register   run a program while holding a lock, leading, or as an instance of a service
//	coord barrier, barriers, latch, counter, queue, group   wait for others, count, share work, be there
//	coord config   values of applications, changed live, and programs kept supplied with them
//	coord status   how a cluster is; coord check says it to monitoring
//
// Ports, unless told otherwise: 7070 for HTTP (API, metrics, health), 7071 for the other members. A member keeps
// everything in its data directory and writes logs to standard error. Exit codes are listed by `coord help exit-codes`.
package main

import "github.com/coord-kv/coord/internal/cli"

// The linker sets these for a release.
var version, revision string

func main() { cli.Main(version, revision) }
