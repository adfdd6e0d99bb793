// Package check decides whether a cluster has worked correctly, from the results that its clients received and from its
// log.
//
// A [History] is the record of a run: the committed log, every call with its start, end and result, the events sent to
// watchers, the guarantees given to sessions, and the final state of each member. A [Checker] checks one of coord's
// guarantees. Checkers are small and independent of each other, and each has a test with an incorrect history that it
// must reject.
//
// The expected results come from the log, which is replayed on a [Namespace]: a second, simple and slow state machine
// that shares no code with the real one. The porcupine checker doesn't rely on it, and neither on zxids nor on the
// order of the log.
//
// Limitations: Namespace has no access control, so histories with access control lists, or with quotas or limits that
// are reached, can't be checked. The exception is a queue's quota of nodes. Checkers find only bugs that occur in the histories: see the counters of the
// simulator.
package check
