// Package whole tests whole members in virtual time. docs/internals/testing.md says how to run it.
//
// Each member is what "coord serve" runs, in a bubble of testing/synctest, on a network (network_test.go, conn_test.go) and a disk
// (disk_test.go) in memory. A run plays one scenario with one seed (world_test.go):
//
//	storm_test.go      random options and random faults, with all clients
//	promises_test.go   one fault at a time, and what the manual promises on time
//	faileddisk_test.go a failed disk beside kill -9, for the clients of each port
//	rare_test.go       events that a storm seldom brings together
//	limits_test.go     one client at a limit, and what the manual promises to it and its neighbours
//
// TestFull (full_test.go) is a table of clusters at their limits, which must all recover. "go test" plays a sample; -all-cells plays
// the whole table.
//
// TestContract (contract_test.go) lets untidy programs and an operator compete for what can be held, and judges only what they were
// told. It has a client for each interface (contract_http_test.go, contract_ws_test.go, contract_go_test.go); contract_things_test.go has
// the operator.
//
// TestHolders (succession_test.go) plays the table of test/holders.
//
// In the other tests, the clients are those of test/workload, the Go client's recipes (recipes_test.go, holders_test.go), and clients that stall
// (rude_test.go). After every scenario, the cluster must recover, nothing may be left over (leftovers_test.go), and the
// checkers of test/check judge the history.
//
// Computing takes no virtual time, so no verdict depends on the speed of the machine. But Go's scheduler orders the goroutines that
// are ready at the same instant, so a seed doesn't replay exactly.
//
// A failed run prints a command that repeats its seed, and a directory. That has members.log, with the faults between the members' lines,
// and the history, of which "go run -C test/torture . -judge -out DIR" draws a report. A run with -v prints the names of the scenarios; a
// pattern that matches none passes with "no tests to run".
//
// # What must hold
//
// In a storm, the seed chooses options and low limits. Faults overlap, and come in bursts. Clients use HTTP, WebSocket, the ZooKeeper port,
// DNS, and the Go client with every recipe and worker. Some share an address, are slow, or stall. No two Go clients may rely on one grant
// at once, and a holder must learn of its loss in time. A client at a limit must be served, or refused at once and for good, and its
// neighbours must not wait. In some storms, a backlog fills max-data, and a worker must empty it afterwards (backlog_test.go).
//
// After every scenario, every client must succeed again, so no error can say "retry" for ever. When the clients have left, no connection,
// goroutine, share of a pool or condition may remain.
//
// A fault is a function in faults_test.go, and injectRandom in storm_test.go chooses among them. The slow faults are those of the
// simulator (test/sick).
//
// # Limitations
//
// Virtual time stands still while a goroutine waits for a sync.Mutex. A lock that is held during I/O must therefore be a channel or an
// iolock.Mutex. Otherwise the test ends with the stacks of the waiting goroutines.
//
// The test has no TLS, no UDP, no code that needs a real socket, and no lack of CPU time. A paused member stops only at its next use of the
// core's clock, the disk or the network. Only the simulator corrupts a member's state.
package whole
