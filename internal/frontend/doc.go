// Package frontend has what the front ends of a member share, which are api (HTTP, WebSocket and
// the console), internal/zk and internal/dns: who their clients are, how many connections, requests
// and bytes each may use, and whether the member takes requests. It knows no protocol, route or
// recipe, and neither Raft nor disks. The member itself is a [Backend]. Below it:
//
//	access   checks tokens, refuses unknown callers, and applies the limits of accounts.
//	         The rights on nodes are checked in fsm/permit.go
//	audit    the audit log
//	metrics  the Prometheus metrics
//	vitals   what the state lacks, for coord doctor and the console: the last hour of measurements,
//	         the times of events, lost services, the end of the log
//
// # The steps of a front end
//
//  1. Accept connections from a [Listener]. It refuses clients that have too many, and delays those
//     that connect too fast. Closing a connection frees its place.
//  2. Find out who the client is: [CallerAt] its address, and whatever it proves with a certificate
//     or a password ([Frontend.Login]).
//  3. For each request, take what it needs from the pools of the [Frontend], and give it back when
//     the request ends. While a slow client keeps a state or its values, say so with
//     [Frontend.Hold]. Prepare large amounts of events with [Frontend.CatchUp].
//  4. When [Frontend.Draining] is closed, end the requests that wait for something, and refuse new
//     ones.
//  5. While [Frontend.Stale] returns an error, end sessions' connections and whatever follows
//     changes, so that the clients go to other members. Reads that accept an older state continue.
//     ZooKeeper's clients stay while their sessions are safe.
//
// Front ends that share a Frontend also share its pools, so a client can't get more by using
// several protocols. [Pool] and [Listener] work without a Frontend too: internal/dns has limits of
// its own.
//
// # Reused memory
//
// Garbage decides how often the collector walks the tree. So a write allocates little more than
// what stays: the new node, the log entry and the stored response (TestGarbage in test/e2e counts
// the bytes). The rest is reused:
//   - a short binary message, after its requests were started, which encodes them (api/ws/input.go)
//   - a ZooKeeper frame: that of a write after its response, because a refused write is submitted
//     again (zk/submit.go), and any other when the next one is taken (zk/input.go)
//   - an encoded request, after its result; never if it was given up (replica/backend.go)
//   - a request with its operation and result, after the response was encoded; never if it was
//     given up (submitter.go)
//   - a proposal, after Raft has copied it (replica/core/requests.go)
//   - a decoded batch with its results and events, after these were copied to their calls and the
//     history (Release in op and fsm)
//   - the events of the open chunk, after it was closed, unless a watch reads them
//     (watch/history.go)
//
// Frames and encoded requests above 64 KiB aren't reused, nor is an HTTP body, which handlers may
// keep. Raft's copy of a proposal can't be: the log and the streams to other members share it.
// Results of Do and DoLater belong to their callers, and nothing that a view contains is ever
// reused.
package frontend
