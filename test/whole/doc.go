// Package whole tests whole members in virtual time. docs/internals/testing.md says how to run it.
//
// Each member is what "coord serve" runs, in a bubble of testing/synctest, on a network (network_test.go, conn_test.go) and a disk
// (disk_test.go) in memory. A run plays one scenario with one seed (world_test.go):
//
//	storm_test.go      random options and random faults, with all clients
//	promises_test.go   one fault at a time, and what the manual promises on time
//	rare_test.go       events that a storm seldom brings together
//	limits_test.go     one client at a limit, and what the manual promises to it and its neighbours
//
// The clients are those of test/workload, the Go client's recipes (recipes_test.go, holders_test.go), and clients that stall
// (rude_test.go). After every scenario, the cluster must recover, nothing may be left over (leftovers_test.go), and the
// checkers of test/check judge the history.
//
// Computing takes no virtual time, so no verdict depends on the speed of the machine. But Go's scheduler orders the goroutines that
// are ready at the same instant, so a seed doesn't replay exactly.
package whole
