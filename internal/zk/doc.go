// Package zk serves ZooKeeper's wire protocol. The state machine decides like ZooKeeper, so the
// work here is order, time, limits and access. docs/zookeeper/clients.md describes the port for its
// users.
//
// The rest of ZooKeeper's support is below this package, except its encoding
// (internal/protocol/jute):
//
//	kerberos  checks a Kerberos login, with only a keytab
//	zkmove    the move from ZooKeeper and back: import, standby, export, and the steps of move.sh
//	zkclient  the least that a client of ZooKeeper's protocol needs, for the import and for tests
//
// # The way of a request
//
//	socket → inbox (input.go) → queue (queue.go) → output (output.go) → socket
//
// A frame keeps its session alive when it enters the inbox, however long it then waits
// (session.go). conn.go has the states of a connection, and reasons.go why it ends. admission.go
// and portable.go have what a client may do before it has logged in, and shares.go how the
// connections of one client divide its shares. A client is charged only for bytes that the member
// holds for it: largeframe.go has large requests, and splice.go large responses. account.go applies
// the limits of accounts.
//
// handshake.go opens or resumes the session. auth.go has the logins, and sasl.go and gssapi.go
// those with SASL.
//
// # Order on a connection
//
//  1. Responses leave in the order of the requests, also those to pings: some clients match
//     responses by their position.
//  2. Every write has a sequence number, so the writes of a connection take effect in their order,
//     also across a change of leader. None but closeSession takes effect after the session has
//     moved to another connection (queue.go).
//  3. A read sees the writes before it, and none behind it. Those don't wait for the read
//     (overtake.go).
//  4. The notifications up to zxid z, and no later ones, precede a response with zxid z. A client
//     registers a watch when the response arrives and drops earlier events, and after a reconnect
//     it asks only for changes after its last response (watches.go).
//  5. Authentication and setWatches wait for all earlier requests. The response to setWatches has
//     the zxid of the request, so that a client that is disconnected between two of them misses
//     nothing.
//
// # Differences in time
//
// ZooKeeper responds to pings without asking its leader, and can therefore keep a client connected
// whose session has expired. Here the leader confirms them, which takes up to four round trips
// between members. The reader stays up to 1 MiB ahead, so pings count behind a backlog too. A stale
// member refuses new connections. It closes the others at once only if it is quarantined or its
// disk is full. A member that stops first responds to the requests that have arrived.
//
// # Goroutines and locks
//
// Each connection has a reader, unless it is idle (idle.go). The reader only fills the inbox.
// Everything else belongs to the connection's owner: the goroutine that is in conn.ownLocked. That
// is the reader after it has added frames, or one of the senders after a result, a notification or
// a timer. An owner doesn't wait for the client, a result or a share: it leaves the request where
// it is, and returns. The port has one goroutine for events, one for timeouts, and at times one for
// a long backlog of notifications (fanout.go).
//
// The lock of the watches comes before that of the server, and both before that of a connection.
// Callbacks of the member take only the last, or that of the stops.
package zk
