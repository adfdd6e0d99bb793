// Package barrier has three ways to wait for other clients:
//
//   - A [Barrier] is closed until a client lifts it.
//   - A [Latch] starts at a number, for example that of the shards to load. It opens when it has been counted down to
//     zero, and stays open.
//   - A [Double] barrier lets n participants begin together and end together, in several rounds.
//
// # Guarantees
//
//   - In the order of all writes, no client passes too early, and no waiting client is missed, even if connections or
//     members fail.
//   - A latch counts each id only once, even if a program is restarted and counts again.
//   - If the session of a participant of a double barrier ends, it counts as having left. Before the start of the
//     round, another one must take its place. Later, the others don't wait for it.
//
// # Limitations
//
// Waiting clients don't continue at exactly the same time, but each one as soon as its member of the cluster has the
// change. When Wait returns, the state may have changed again: a barrier may be closed, for example.
//
// The same barriers are available with curl below /v1/barriers and /v1/latches, and with the commands coord barrier and
// coord latches.
package barrier
