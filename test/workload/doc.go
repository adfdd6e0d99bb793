// Package workload has the clients that the torture test and the test of whole members share, and Judges what these clients saw.
//
// A [Round] runs clients of all four protocols against a [Cluster] (work.go, leave.go, keeper.go), while its caller injects faults. It
// leaves a [Record]: all calls with their results, and the committed log as the members have stored it. The record can be saved, and
// is judged with the checkers of test/check (judge.go).
//
// No verdict on safety depends on the speed of the machine. Where a checker needs the time of an event inside a member, it gets the
// latest possible one.
package workload
