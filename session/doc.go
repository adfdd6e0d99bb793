// Package session tracks which sessions are alive, for the leader.
//
// A session belongs to the cluster, or each restart of a member would cost its clients their locks.
// Keep-alives aren't in the log, or idle clients would keep the disks busy. So a new leader gives a
// session more time, but only up to a bound, or a dead client could outlive leader after leader.
//
// # Where a session lives
//
// The other parts need the private state of their owners, so they are there:
//
//	the table of sessions, and their nodes     fsm/session.go
//	the deadlines                              [Tracker]
//	confirming keep-alives, proposing expiry   internal/cluster/replica/core/keepalives.go
//	the session of a waiting request           fsm/requestsession.go, api/handler/requestsession.go
//
// Each protocol has its own keep-alives:
//
//	HTTP                     api/sessions.go, api/leases.go
//	HTTP, while it waits     api/recipesession.go
//	WebSocket                api/ws/session.go, api/ws/keepalive.go; api/ws/liveness has the rules
//	ZooKeeper                internal/zk/session.go
//	the side of a Go client  coord/session.go, coord/deadline.go
//
// # The Tracker
//
// A [Tracker] receives the changes of sessions and the keep-alives, and returns the sessions that
// have expired. It has no clock and no goroutine: time is the number of calls of Tick, so the same
// calls always have the same results. A Tracker isn't safe for concurrent use.
//
// # Guarantees
//
// A session's deadline is later than the last keep-alive plus the timeout, and at most one tick
// later than that (timeouts are rounded up to ticks). If another member received the keep-alive,
// the time that its report took is added, and up to one more tick. This requires that calls of Tick
// are at least a tick apart. Missed ticks aren't made up for, so after a delay deadlines come
// later, never earlier.
//
// Once the expiry of a session has been proposed, Heard returns false for it until the proposal is
// known to have no effect.
//
// # What the caller must do
//
//   - Pass on everything that was received before calling Tick: the whole inbox, then one Tick.
//     Otherwise a leader that was stalled would expire sessions whose keep-alives are waiting in
//     its inbox.
//   - Keep ticks at least a tick apart: restart the timer after each one. A ticker that fires late
//     and then on time would make a session expire up to one tick too early.
//   - Propose an expiry only after a ReadIndex round that began after the deadline: call Now when
//     the round begins, and pass the result to Due when it has ended. Then a deposed leader expires
//     no session, and keep-alives that arrive during the round count.
//   - Confirm a keep-alive only if Heard returned true, and only after a ReadIndex round that began
//     later. Otherwise a deposed leader could confirm an expired session.
//   - Call Reset after the first committed entry of a new term.
//
// Like ZooKeeper (server/ExpiryQueue.java, server/SessionTrackerImpl.java), the Tracker rounds
// deadlines up to a tick, and gives sessions their full timeout after a change of leader. Sessions
// whose deadline was recorded for the next leader get only the rest of their time: see Silent and
// Resume.
package session
