// Package check decides whether the operations of the lab's clients keep a guarantee, such as a consistency model.
//
// A consistency model is kept if the operations can be put in an order that the model allows, and in which each read returns
// the value of the latest write. That needn't be the order of the cluster's log. Zxids only save the search in the common case,
// and name the operations of a violation. If a model is kept only with the writes in another order
// than the log's, the verdict has a remark that says so; see [Violation]. A violation names a stale
// read, the operation that it contradicts, and the further reads that rule out every other order.
//
// Three models need one order of all operations, which keeps:
//
//	linearizable      the order in time
//	bounded           the same, as if each read had begun earlier by the bound
//	sequential        the order of each client's operations
//
// The others need an order for each client's reads, which keeps:
//
//	session           the order of each client's operations, and each write before the reads that have returned it
//	causal            the same, and the order that messages between clients create
//	read your writes  the order of each client's operations, except that between two reads
//	monotonic reads   the order of each client's reads, and that of its writes
//
// Only causal consistency counts messages between clients, so it can break while sequential consistency is kept. A write without
// a response may take effect at any later time, or never. A write with curl may take effect at any time.
//
// A [Guarantee] sees only what the clients saw, so it can judge a running cluster. The checkers that also need the
// cluster's log are in test/check.
package check
