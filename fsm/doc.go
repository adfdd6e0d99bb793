// Package fsm is the replicated state machine: the tree of nodes, the sessions, and the responses that are stored for
// retries.
//
// A [Machine] has the state and is its only writer. [Machine.Apply] applies one batch of the log and answers every
// request in it. [Machine.View] publishes the current state as a [View]: it is immutable, any number of goroutines can
// read it, and creating one costs no more than a pointer. [View.WriteTo] writes the state to a checkpoint, and
// [Restore] reads it. [Digest] is a hash of the state.
//
// # Guarantees
//
//   - Apply answers every request in a batch. Whatever is wrong with a request, the result is an error code, never a
//     panic or a Go error.
//   - Apply is deterministic: equal states and equal batches give equal states, results and events on every member.
//     Time comes with the batch, and nothing depends on the order of a Go map.
//   - The digest and the checkpoint contain everything that results depend on. Tests find a part of the state that is
//     missing there.
//   - A request that is answered with an error has had no effect on any node or session.
//   - The limits bound the nodes that one request changes and the size of its events, so that no request takes longer
//     than a tick.
//
// # Zxids
//
// Every client request that is decided takes the next zxid, also a rejected one, as in ZooKeeper. Requests of the
// leader itself (expire, reap) take one if they change anything; set_level takes none. Reads that go through the log,
// retries, and requests that are refused without a decision take none.
//
// # Limitations
//
//   - The records of nodes and sessions, the hash function of the digest and the order of the parts are a format. All
//     members of a cluster must use the same one, so a change needs a new state version.
//   - A View keeps the old versions of everything that was changed after it: about a kilobyte for each write.
package fsm
