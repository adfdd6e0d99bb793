// Package zk serves ZooKeeper's wire protocol. The state machine decides like ZooKeeper, so the work here is order, time,
// limits and access. docs/zookeeper.md describes the port for its users.
//
// # Order on a connection
//
//  1. Replies leave in the order of the requests. Only the reply to a ping may overtake.
//  2. Every write has a sequence number, so the writes of a connection take effect in their order, also across a change of
//     leader. None takes effect after the session has moved to another connection (queue.go).
//  3. Every other request waits until the writes before it are answered. So a read sees those writes, and no later ones.
//  4. The notifications up to zxid z, and no later ones, precede a reply with zxid z. A client registers a watch when the reply
//     arrives and drops earlier events, and after a reconnect it asks only for changes after its last reply (watches.go).
//
// # Time
//
// A client is disconnected before its session can expire (session.go).
//
// # Goroutines and locks
//
// Each connection has a reader, unless it is idle (idle.go). Most of its state belongs to its owner, which is the reader while
// that has input. While the reader waits for input, a result or a notification makes one of the senders the owner, until nothing
// is left to send. An owner never waits for the socket (output.go). The port has one goroutine for events, and one for timeouts.
//
// The lock of the watches and that of the server come before that of a connection. Callbacks of the member take only the last.
package zk
