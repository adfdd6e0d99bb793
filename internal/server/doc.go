// Package server puts a member together with its front ends, and runs them. [Run] is all that
// "coord serve" and "coord dev" do after they have read their flags.
//
// It starts the parts in this order: the certificates and the audit log; the member
// (internal/cluster/member), which opens the data directory; what the front ends share (pools,
// identities, metrics); the front ends. SIGHUP reloads the certificates and the SASL users, and
// reopens the audit log.
//
// It stops them in this order: the front ends refuse new requests and send their clients to other
// members; the member hands over its leadership; requests in progress are finished; the member
// stops. A member that reaches no majority doesn't wait for the requests, and no stop waits for a
// disk that hangs.
//
// The long-lived goroutines of a member are:
//   - the loop that drives the core, and jobs that write a checkpoint or the event history (one of
//     each at a time), or send a snapshot (one for each receiver)
//   - for each other member, one that watches the link, a writer and a reader for each outgoing
//     stream, and a reader for each incoming one. On an idle stream without TLS, the sender of a
//     short frame writes it itself
//   - one for each HTTP connection, and a reader for each WebSocket or ZooKeeper connection that
//     isn't idle. On Linux, a poller (internal/base/socket) watches the idle ones without TLS
//   - those of frontend.Senders, each of which sends for many connections in turn
//   - one for each lock, candidacy or registration that was requested over WebSocket, while it
//     waits or is held
//   - for each of these two ports, one that checks timeouts; for ZooKeeper's, also one that turns
//     events into notifications
//   - one that runs the checks of the next start, and repairs lost files
//   - one that paces the garbage collector, and one that writes to standard error while lines wait
//
// Below it:
//
//	config   the table of a member's options, from which flags, variables, file keys and their page are made
//	spool    writes the log in the background, so that no member waits for standard error
package server
