// Package core has the logic of one member of a cluster: Raft, the state machine, the session tracker and the requests
// in progress.
//
// A [Core] does no I/O, reads no clock and starts no goroutine, so the simulator runs the same code as production. Package
// replica drives it, and lists the guarantees.
//
// # Driving a core
//
// One goroutine at a time runs an iteration:
//
//	c.SetClock(now)
//	// Inputs, in the order of their arrival: Submit, Read, KeepAlive, Step, PeerDown and others.
//	// Then Tick, if one has passed.
//	for w, more := c.Ready(now); more; w, more = c.Ready(now) {
//		// Send w.Messages.
//	}
//	if c.HasWrite() {
//		w := c.TakeWrite()
//		// Write w to the disk. Further iterations may run meanwhile.
//		c.Persisted() // and then the loop over Ready again
//	}
//
// Inputs only change memory. Ready turns all of them into work at once, so a busy member has large batches without ever waiting
// for one to fill. While [Core.Paused] is true, inputs must wait. While [Core.CutOff] is true, the driver drops frames.
//
// # One write
//
// A client of a follower sets a node:
//
//  1. Submit gives the [Call] a tag that is unique in the cluster, and keeps it in requests.pending.
//  2. The next Ready forwards all unsent calls to the leader in one frame, which is valid only in this term.
//  3. The leader adds them to its queue. Its next Ready proposes the whole queue as one entry, and sends that entry while
//     its own disk writes it.
//  4. Each member acknowledges the entry after its write. With a majority of acknowledgements, the entry is committed.
//  5. Each member applies the entry. The follower finds its own tag there, and so has the result: no frame carries one.
//  6. settle publishes the new view, and only then calls the client. So the client can read its own write here.
//
// If the leader changes, the follower waits until it has applied an entry of the new term. A call that has no result by then
// can never be committed, and is sent again.
//
// # One keep-alive
//
//  1. KeepAlive keeps it in keepalives.pending. On each tick, the member reports all pending keep-alives with their ages.
//     An urgent one, for which a grant waits, is reported and confirmed without a tick.
//  2. The leader moves the sessions' deadlines in its tracker. Nothing goes into the log.
//  3. The leader may have been deposed without knowing it, and its successor may be expiring these sessions. So it first
//     begins a ReadIndex round, in which a majority confirms that it still leads.
//  4. After the round it confirms the report, and the member calls the client. A later leader starts later than that round,
//     and gives every session its full timeout. The one exception, for sessions that have long been silent, is in deadlines.
//
// An expiry waits for a round too, and then goes through the log, so that all members end the session at the same entry.
//
// # One replacement of a member
//
// The leader changes Raft's configuration only while a majority of the resulting voters is up. Writes wait for about two commits
// during each step, and members.go has the rules that keep the steps safe.
//
//  1. It adds the new member as a learner.
//  2. It promotes the learner when that is at most 1,000 entries behind and has applied the current configuration.
//  3. It removes the old voter after the promotion, or just before if that voter is down. A leader transfers leadership before it is removed.
//
// # The parts
//
// Each part has a file, and those with state have a field of Core, through which the others reach them. In reading order:
//
//	core           the settings, Ready and Tick
//	frames         what members send to each other; validate checks Raft's messages before Raft gets them
//	writes         what the disk must do, and what waits for it
//	requests       from a client to an entry of the log; forward and leaderclock are the way to the leader
//	apply          from a committed entry to the state, its events and the results
//	reads          ReadIndex rounds, and the reads that wait for them
//	keepalives     sessions; with deadlines, follow and timeleft
//
// Who leads, and who can serve:
//
//	contacts       the one table of the other members
//	election       when a follower gives up its leader, and who is the next candidate
//	latency        how long requests would wait with each member as the leader; with pauses and window
//	commits        whether the leader's entries get committed in time
//	speed          whether another leader would be much faster
//	handover       how a leader makes way for another member, and for which one
//	slowness       the conditions of a slow disk and of a process that doesn't run
//	stale, status  whether clients should use this member
//
// What happens rarely:
//
//	checkpoints    the states of a checkpoint; schedule says when one is due, and retention how much of the log stays
//	snapshots      checkpoints that are sent and received; snapshotcheck verifies a received one
//	members        changes of the members; confchange has their entries
//	space, memory  full disks and full memory
//	options        the comparison of the members' options
//	reaper         the deletion of containers and TTL nodes; wallclocks gives it the time
//	digests        the comparison of the members' states; quarantine acts on a difference
//	truncatedlog   the votes of a member that has lost the end of its log
//	upgrade        the state version, during an upgrade
//
// # The order in Ready
//
// Most parts have a method iterate, which Ready calls.
//
//   - The entries that the previous Ready has found committed are applied first. That Ready has left them, so that the driver
//     could send its messages before.
//   - noticeLeader comes before all parts. They use Core.lead and Core.term, which it takes from Raft, and it makes them drop
//     what belongs to the old term.
//   - keepalives, reaper and upgrade may add requests of the leader itself. They come before requests, so that these go into
//     the same entry, and some of them ahead of the clients' requests. Among themselves, they may be swapped.
//   - membership comes before requests, because nothing may be proposed after a change until that is committed.
//   - reads comes after keepalives, so that a round that begins now covers the keep-alives of this tick.
//   - election, truncatedlog and handover may be anywhere after noticeLeader.
//
// # The order in Tick
//
// Tick counts time, acts on timeouts, and sends the frames that are repeated on every tick. The expiry of sessions needs the
// current leader, so it waits for Ready, where Core.ticked is set.
//
//   - The measurements come first, because they go on while the core is paused. pauses is the last of them: it ends the pause that
//     the others record.
//   - contacts comes before latency: the receiver starts to measure a link when it gets the sender's state.
//   - commits comes before handover, which uses its result.
//   - handover comes before membership, which proposes no change during an attempt.
//   - All other calls may be swapped.
//
// # Time
//
// There are two kinds, and each errs on the safe side. Whatever takes something away from others is counted in ticks: the
// expiry of a session, an election, the judgement that a fault lasts. Missed ticks aren't made up for, so a member that was
// paused doesn't blame others for that. Whatever this member promises is measured with Clock.Mono, which goes on during a
// pause: how fresh a read is, that the member is current, and until when a request may be proposed.
package core
