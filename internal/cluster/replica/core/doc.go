// Package core has the logic of one member of a cluster: Raft, the state machine, the session tracker and the requests
// in progress.
//
// A [Core] does no I/O and starts no goroutine. It takes inputs (ticks, frames from other members, client requests,
// completed writes) and returns [Work]: what to write to the log, and what to send. Package replica does that work, and
// lists the guarantees.
package core
