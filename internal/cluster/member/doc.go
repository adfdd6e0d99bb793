// Package member puts a member of a cluster together: its data directory, the streams to the other
// members, and the replica. Command coord and tests run it. Package internal/server adds the front
// ends, and package replica/core has the logic of replication.
//
// # The data
//
// A [Member] connects three parts, none of which imports another:
//
//   - A storage.Store is the data directory. [Disk] adapts it to the replica, and adds the event
//     history, snapshots and the reserve of disk space.
//   - A peer.Network has the streams. It passes whatever arrives to the methods of handler.
//   - A replica.Replica has Raft and the state. It exists only after the member has a cluster and
//     has loaded its data.
//
// Three sources name the other members. Config.Members is the operator's list, for the first start
// and for addresses. The replicated state has the actual membership. Member.peers has the names,
// boot numbers and acknowledged indexes by id, and is stored in the manifest, so it is available
// before the state is loaded.
//
// # From start to stop
//
//  1. [Open] opens the directory, checks that it belongs to this member, and stores a new boot
//     number. An empty directory gets a random id.
//  2. [Member.Run] begins to accept connections of other members, and calls start.
//  3. At the first start, join creates a cluster with the listed members, or gets a seat from one
//     that runs (admit.go). After a restore, foundRestored first waits for a majority of the list.
//  4. [Load] reads the checkpoint and the event history, and start creates the replica. offer then
//     lets the front ends use it.
//  5. Goroutines run beside the replica: keepFiles repairs the directory, followMembers applies
//     changes of the membership to the network and the manifest, and watchStatus, watchList and
//     watchQuotas raise conditions. Others write the journal and send notices about stops.
//  6. For a stop, the server calls [Member.BeginStop] and [Member.HandOver], and then ends the
//     context of Run. keepFiles verifies and repairs the files once more, and only then does the
//     replica end, because its memory may have the only intact copy. Run closes the directory.
//
// Run also ends, with an error, if the member was removed or its disk has failed (shouldExit).
//
// # The way of a request
//
// A front end calls [Member.Do] or [Member.View], or a variant with a callback, such as
// [Member.DoLater]. These only pass the request to the offered replica, or fail with the error code
// "starting". The replica sends its frames through [Member.Send], gets those of other members from
// handler.Receive, and writes its log through [Disk.Append]. Frames about conditions, journals and
// stops never reach the replica, because receiveSurvey handles them.
//
// # Invariants
//
//   - A member's id, cluster and boot number are durable before any other member learns them, so
//     that a crash can't take back what the others have recorded.
//   - If a name, a directory and a cluster don't belong together, Open returns an error, and
//     changes neither the ids nor the data.
//   - Requests use Member.offered, not Member.replica. With Config.AdminToken, the replica is
//     offered only after its state has a rule, so a member never starts open to everyone.
//   - Only handler.Snapshot and handler.PeerInfo may wait for the disk, because the network's other
//     calls hold up a stream. Those calls pass slow work to a goroutine, such as that of
//     watchStatus.
//   - [Member.Status] must respond while the disk hangs. So Member.mu isn't held during a write
//     (rememberPeers), and diskUsage waits only briefly for new figures.
//   - The core takes turns.mu, so the holder of that mutex must not wait for the core.
//   - A problem with a file must not end the replica, whose memory the repair needs. Disk reports a
//     refused write, and the replica repeats it. Only shouldExit decides that the member stops
//     instead.
//   - A snapshot is loaded before it replaces the state on the disk ([Disk.Install]). Otherwise a
//     damaged one could leave the member without any state.
//   - The addresses in the state are dialled only if the member's list, or an earlier one, has one
//     of them (addresses.go). Otherwise a copy of the directories would connect to the original
//     cluster.
//
// # The files
//
// Start and membership:
//
//	member.go      Config, Open, Run and the order of the start
//	admit.go       seats for new members, and introductions between members
//	peers.go       keeps the peers and this member's address up to date
//	addresses.go   decides whether the addresses in the state may be used
//	list.go        compares the configured list with the cluster
//	acked.go       how much of the log each member has stored, to detect an old directory
//	restored.go    the voters of a restored cluster
//	firstadmin.go  the administrator of a new cluster
//
// The disk:
//
//	disk.go      the log, checkpoints and free space; pace.go slows down a checkpoint
//	history.go   stores and loads the event history
//	snapshot.go  the format of a snapshot, and how it is read and received
//	journal.go   opens and writes the journal
//	files.go     verifies and repairs the files, and decides whether a failed disk ends Run
//
// Between members:
//
//	streams.go    frames and snapshots between the replica and the network
//	survey.go     asks the others for their conditions
//	horizons.go   asks how far back their journals reach; questions.go matches the responses
//	maystop.go    collects the facts for a safe stop; maystopframes.go exchanges them
//	majority.go   whether this member reaches a majority
//
// For the front ends and the server:
//
//	backend.go, later.go   requests that wait, and those with a callback; the status
//	conditions.go          the conditions that follow from the status
//	quotas.go              the conditions of quotas
//	usage.go, restarts.go  the disk's figures and the recent starts, for the status
//	memory.go, ping.go     measurements of memory; whether the replica makes progress
//	backup.go, upgrade.go  writing a backup; raising the state version
package member
