// Command torture tries to break a real cluster, and judges what its clients saw with the checkers of test/check.
// README.md explains how to use it.
//
// A run consists of rounds, so that its memory doesn't grow. A round starts a new cluster (round.go) and the clients of test/workload,
// injects a few faults (faults.go, slow.go), and leaves a record: all calls with their results, and the committed log as it appears
// on the members' disks (logs.go). The record is saved, and then judged.
//
// No verdict on safety depends on the speed of the machine. promises.go explains how the test judges slow faults.
package main

// The exit codes besides 0.
const (
	exitViolation = 1
	exitError     = 2
	exitSkipped   = 77 // nothing was violated, but a part or all of the run wasn't possible here
)
