// Package sim runs whole clusters in one goroutine, from one seed.
//
// The members are real: the Replica of internal/cluster/replica with the loop that production runs, the state machine, the event
// history, and the store of internal/cluster/storage on a file system in memory that loses what wasn't synced. Time, the streams
// between members, the latency and size of disks, the clients and the faults are simulated. All of that follows from one
// random source, so the same seed gives the same trace, byte for byte.
//
// [Run] plays one seed: a cluster starts, clients work while faults come and go, then everything is healed, the cluster
// has to recover, and the checkers of test/check judge what happened. A [Report] tells what they said and how often
// the things happened that are worth testing.
//
// # Limitations
//
// A member's loop and jobs take no time except for disk operations, and are interrupted only there. So an overload is
// one of disks or links, never of the CPU. The links of clients have no faults. Frames are never damaged.
//
// Raft takes its election timeouts from crypto/rand.Reader, so a run replaces that variable: one run
// at a time in a process, and nothing else in it that needs real randomness.
package sim
