// Package replica implements one member of a cluster: Raft, the state machine, the session tracker and the event
// history.
//
// [core.Core] contains the logic and does no I/O. It takes inputs (ticks, frames from other members, client requests,
// completed writes) and returns work: what to write to the log, and what to send. [Replica] drives a Core: it drains
// the inbox, runs the core, and sends the messages. One goroutine does this at a time: one that has just added an input,
// or a dedicated loop. One write to the log at a time runs beside that.
//
// Guarantees:
//   - A request that isn't refused is answered only after a majority has stored its entry and this member has applied
//     it. Its client can therefore read its own write here without sending a zxid.
//   - An entry counts towards a commit only after it is durable on this member. A committed one may be applied before.
//   - Events are published before the view that contains them, and the view before any response.
//   - A change of leader delays requests but loses no responses: a request is sent again as soon as this member knows
//     that it is in no log. Its outcome is unknown only if the client stops waiting, this member stops, or a snapshot
//     replaces the entries that would tell.
//   - A request is never sent again after its client has given up. A copy that is already on its
//     way to the leader can be proposed until RequestTimeout after the request was submitted.
//   - A keep-alive is confirmed only after a ReadIndex round that began after the leader received it.
//
// Limitations: whatever blocks the driving goroutine delays every client of this member. It therefore blocks only
// to read old entries from the log, and the number of nodes that a request may change is limited.
package replica
