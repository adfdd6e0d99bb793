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
//   - A request that is answered with an error has had no effect on any node or session, except that
//     the creation of an existing implicit directory makes it persistent.
//   - The limits bound the nodes that one request changes and the size of its events, so that no request takes longer
//     than a tick.
//
// # Zxids
//
// Every client request that is decided takes the next zxid, also a rejected one, as in ZooKeeper. Requests of the
// leader itself (expire, reap) take one if they change anything; set_level takes none. Reads that go through the log,
// retries, and requests that are refused without a decision take none.
//
// # The files
//
// The state, and the way of a request. In reading order:
//
//	machine      the state and its writer; exported has the public types, and view the methods of a published state
//	apply        from a batch to the results of its requests
//	retries      the stored responses, by which a repeated request takes effect once
//	sessionkeys  deletes those of an ended session; keyuse reports how many a client has
//	create       the creation of a node; change has the other writes, txn the transactions, and read the reads
//	tree         the changes of the tree, after all checks
//	node         a node; layout is how it lies in memory
//	store        where the nodes are: in a hash table, or packed into their parents
//	session      sessions and leases; timing has their deadlines, and identities their identities
//	dropdata     frees a state, so that another one can be loaded
//
// Who may do what, and how much:
//
//	permit       the checks of an operation
//	access       accounts and rules, which the files accounts and rules change
//	grantees     the rules of one caller; configkey refuses a rule for one key of a configuration
//	acl          the table of ACLs
//	limits       the limits of the cluster; quota has those of a subtree, and shares those of a client
//	prefixquota  the quota of all recipes with a prefix; accountlimits has the limits of accounts
//	purpose      whether a request is new work, which alone a limit refuses; accepted lists what recipes write for other work
//	largest      what takes the room, for the text of a refusal
//
// What recipes and front ends need:
//
//	lock         the order of lock nodes, and fencing tokens; lockevent reports changes of the holder, and lockhistory records a close
//	claim        how a member cleans up after a client that may have moved; requestsession does that for a member that has failed
//	queue        the index of available items; latch tells a count whether the latch stays closed
//	reap         the deletion of containers and TTL nodes; calendar has their clock
//	leftovers    what recipes leave behind; implicit has their directories, and surplus bounds their size
//	crowded      which leftovers give way to a quota; leftoversearch finds them
//	replaced     the old values, for the journal
//	members      the members of the cluster, and the plan to change them
//	zookeeper    where ZooKeeper's clients get other decisions
//	move         the import and export of ZooKeeper's data; standby and replay follow a running ensemble
//
// The format:
//
//	parts        the list of the state's parts; record encodes a node
//	checkpoint   writes and loads a state
//	writetree    writes its nodes; loadtree loads them, and loadjobs hashes them on another core
//	digest       the hash of a state
//
// # Limitations
//
//   - The records of nodes and sessions, the hash function of the digest and the order of the parts are a format. All
//     members of a cluster must use the same one, so a change needs a new state version.
//   - A View keeps the old versions of everything that was changed after it: about a kilobyte for each write.
package fsm
