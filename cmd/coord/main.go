// Command coord is a coordination service and its client in one binary.
//
//	coord dev      a cluster for development, in one process
//	coord serve    one member of a cluster
//	coord status   the health of a cluster; coord check is for monitoring, and coord doctor finds the causes of faults
//	coord help     all other commands
//
// By default, a member listens on port 7070 for clients (API, console, metrics, health) and on 7071
// for the other members. It keeps its state in its data directory, where admin.sock gives local
// access, and logs to standard error. SIGINT and SIGTERM stop it. "coord help exit-codes" lists the
// exit codes, and docs/operate/troubleshooting.md the repairs.
//
// The commands are in internal/cli, and internal/server puts a member together.
package main

import "github.com/coord-kv/coord/internal/cli"

// The linker sets these for a release.
var version, revision string

func main() { cli.Main(version, revision) }
