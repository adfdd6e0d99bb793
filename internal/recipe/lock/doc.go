// Package lock has the algorithms of locks, semaphores and elections, which share one wait queue,
// and of fence registers. Package recipe has the rules that all recipes follow, and
// docs/guide/locks.md describes locks for their users.
//
// # The nodes
//
// A waitQueue is a directory with an ephemeral sequence node for each participant, as in
// ZooKeeper's lock recipe. The state machine keeps their order (fsm/lock.go), and reports a
// participant's place as its rank. A queuePosition is the rank of one participant at one zxid.
//
//	/locks/db/                  a container, unless needsDirectory makes it persistent
//	    PREFIX0000000007        the holder; PREFIX has a random id and the scheme's mark
//	    PREFIX0000000008        a waiter
//	    PREFIX0000000008.waits  the waiter's marker, only in a semaphore
//	    at-least                a TTL node: a minimum hold, or the timer of a transfer
//	/history/locks/db/          a record of each recent grant, and of how it has ended
//
// Lock.first decides who may hold the lock: the first participant, a reader with no writer ahead,
// or one of the first Spec.Slots participants of a semaphore. The fencing token of a [Grant] is the
// czxid of the holder's node. That of a [Term] is the zxid at which the leader wrote its id to the
// election's directory. A fence register is a single node whose data is a token.
//
// # The life of a grant
//
//  1. [Lock.Acquire] calls join, which chooses the node's name. In one transaction, enter creates
//     the node and its record, and reads the rank. If the lock is free and has no minimum hold,
//     that is the grant. The exception is a participant that enters without a record, for example
//     because it expects to wait.
//  2. Otherwise waitForGrant deletes the record, because there was no grant. It then calls
//     waitForChange until the rank allows the grant and no minimum hold is left.
//  3. In one transaction, confirm checks both again, writes the record, and begins the holder's own
//     minimum hold, if it has one. If the wait fails or ends first, leave deletes the node.
//  4. [Grant.Lost] waits for the deletion of the holder's node.
//  5. [Grant.Release] deletes that node and completes the record, in one transaction. [Break] does
//     the same for an operator.
//
// [Election.Campaign] enters the wait queue in the same way. The first candidate then begins its
// term (takeTerm), or moves to the end if another one has a higher priority or was named by a
// transfer (mustYield).
//
// # Invariants
//
//   - Only a transaction of the participant's session makes a grant. An event or a read isn't
//     enough, because the rank may have changed since, or the session may have ended.
//   - The context of Acquire or Campaign ends the wait, but cancels no write that may have had an
//     effect (waitQueue.do, enter). Otherwise the participant couldn't tell whether it has a node
//     to delete. If the outcome of enter is unknown anyway, sweep finds the node by the id in its
//     name.
//   - A waiter usually watches one node, so that a release wakes only those that may follow. The
//     first waiter of a semaphore (slot.go) watches the whole directory instead, and so do those
//     that wait for the end of a lock delay (delay.go) or for a resigning leader.
//   - A wait also ends if its watch has missed events, so the code after a wait must check the
//     state again.
//   - No later node has the name of a participant's node, so a late or repeated release can't
//     delete the node of another holder (deleteParticipant).
//   - Lost returns without reading the reason for a loss; its error reads that on demand (loss.go).
//     A read could take seconds, in which the next holder may begin.
//   - [Transfer] asks the leader to resign, and leaves its node in place. Otherwise the successor
//     would begin while the leader is still stopping. handover.go says when a transfer is forced.
//   - A participant needs no permission to leave. If it may no longer write the history, release
//     and leave delete only its node.
//   - Curator, kazoo and other releases of coord may use the same directories, so they depend on
//     the names of the nodes. Members also depend on the form of each request that has a comment
//     "Recognised by"; see "How members recognise recipes" in docs/internals/architecture.md.
//
// # The files
//
// Acquiring and releasing:
//
//	waitqueue.go  entering, leaving and watching the wait queue
//	lock.go       Lock, its options, and the steps of a grant
//	loss.go       how a holder or leader detects its loss
//	records.go    the records of grants, and the deletion of old ones
//	name.go       the names of nodes in each naming scheme; the limits of texts
//
// Variants of a lock:
//
//	slot.go       how the waiters of a semaphore wait
//	delay.go      lock delays: a holder's node outlives its lost session, as an orphan
//	scheme.go     sharing a lock or an election with Curator or kazoo
//	all.go        several locks at once, always in the same order
//
// Elections:
//
//	election.go   candidates, priorities and terms
//	handover.go   the transfer of the leadership to a named candidate
//	observe.go    reading and following the leader
//
// For members and operators:
//
//	own.go        finding a session's grants again; the interfaces that a member's Conn adds
//	inspect.go    reading the holders, the waiters and the history
//	graph.go      finding deadlocks among them
//	force.go      breaking a lock
//
// Fence registers:
//
//	fence.go      checking a token against the highest one that was used
//	restore.go    the token in a register's node, for a restore or an undo
package lock
