// Package watch has the event history of a member, and the streams that read it.
//
// The state machine numbers every decision with a zxid and reports the nodes that it changed. A [History] stores the
// most recent of these events, up to a limit in bytes. A [Stream] is a [Filter] and a cursor into the History.
// Replaying old events and waiting for new ones is the same loop over the same cursor, so no event can be lost between
// the two. There is one publisher and there are many readers. This package starts no goroutines, and no reader can
// delay the publisher or another reader.
//
// # Guarantees
//
// For a Stream that began after zxid z:
//
//   - Filtered: it gets an event if and only if the filter matches, and the newest rules and the ACL that the node had
//     at the change let the caller read it. For acl_changed, the ACL before the change will do.
//   - Complete for its caller: it ends with denied if the rules take the filter's path from the caller, and with
//     history_gone if they reveal nodes that were hidden. See rights.go.
//   - Ordered: events arrive in the order of the changes.
//   - Unique: no event arrives twice.
//   - Reliable: no event is missing between two others. If the stream is too slow and the events that it needs are
//     deleted, it gets history_gone and nothing more.
//   - Atomic: one call returns all matching events of a transaction, however many there are.
//   - Resumable: a stream that begins at the zxid of another one, on any member, continues exactly there.
//   - Bookmarkable: if a call returns zxid p, the stream has returned all matching events up to p. The zxid
//     also advances while no event matches.
//
// A stream without matching events never falls behind the history, however long it isn't read.
//
// # How it works
//
// A stream is either waiting or behind. A waiting stream has read everything. It is in an index by path, and a change
// looks up its own path and the ancestors there. The cost of an event therefore depends on the depth of the path and on
// the streams that it wakes, not on the number of all streams. The change stores its zxid in the streams that it wakes,
// and they continue reading there. A stream that is behind isn't in the way of others until it has read everything
// again.
//
// Events are packed into chunks of about 64 KiB, which can be decoded separately (chunk.go describes the format). New
// events go into an open chunk at the end. A transaction is never split between chunks. A chunk is removed from memory
// only after it was reported as durable, and then soon ([Limits.CacheBytes]). It is read through
// the [Archive] when needed. Without an Archive, the history is only in memory. [History.Backlog]
// says when to write to the Archive.
// If that is too slow, the memory grows to twice its limit, and then the
// oldest chunks are deleted. They are also deleted if all chunks together exceed the total limit. Deletion removes
// whole chunks, always the oldest first.
//
// A stream that is behind skips the chunks in which nothing that it covers has changed (summary.go).
// Quiet streams that resume together therefore unpack each chunk only once.
//
// # Limitations
//
//   - An event says that a node has changed, but doesn't include its data.
//   - Only one reader at a time may use a stream.
//   - Chunks don't have the ACL before a change. A stream that unpacks such an event judges it by the new ACL alone.
//   - Callers without permission to read a node still see the zxid advance.
//   - Events that aren't in memory are read from disk by the goroutine of the reader.
package watch
