// Package limits has the rules of limits that several parts of coord must share, and the figures
// and words by which they report their use. Below it:
//
//	budget  divides a member's memory, which gives the defaults of all limits that concern memory
//	gcpace  paces the garbage collector, and measures whether memory is short
//
// A limit is applied where its resource is counted:
//
//	sizes, quotas, sessions, stored responses  fsm; op/limits.go has the cluster's defaults
//	max-data and the disk                      internal/cluster/replica/core/reserve.go
//	connections, requests, memory of clients   internal/frontend
//	the rates of accounts                      internal/frontend/access
//
// # The rule for stored data
//
// A limit refuses new work, and never what finishes, frees or inspects. That holds for max-data,
// the disk, quotas, and the limits of stored responses.
//
// The state machine finds the [Purpose] of a request by trying it (fsm/purpose.go). A request that
// isn't new work, but needs room, takes it from a reserve beyond the limit. Decisions about quotas
// and stored responses depend on reserve.go, so a change there needs a new state version.
package limits
