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
// # The tests
//
// In TestSeeds, processes crash and pause, disks fill up, fail and lose power, links are cut, and the state of a member is corrupted. Half
// of the seeds also have slow faults, at a follower, the leader or all members: slow or stalled disks, delay, loss, narrow links, lost large
// packets, overload, and steps of a wall clock. TestMembership takes the same flags, and also adds, replaces and removes members.
//
// Clients write small and large values, read, watch, and use sessions, TTL nodes, accounts and every recipe. Some let a member acquire a
// lock for them, hang up, and resume their session elsewhere while that member goes on. A run fails if a checker of test/check finds
// a violation, and after a panic, an unexpected error, or a lock that no client holds.
//
// promises_test.go has a test for each promise of "Slow disks and links" in
// docs/reference/members.md. handover_test.go has those for bursts, bulk writes and handovers that
// don't help. Each causes one fault at a time, with the default timeouts. To trace one case:
//
//	go test ./test/sim -v -run TestPromiseOneSickMember/loss/leader -seed 2 > trace
//
// # Limitations
//
// A member's loop and jobs take no time except for disk operations, and are interrupted only there. So an overload is
// one of disks or links, never of the CPU. The links of clients have no faults. Frames are never damaged.
//
// Raft takes its election timeouts from crypto/rand.Reader, so a run replaces that variable: one run
// at a time in a process, and nothing else in it that needs real randomness.
package sim
