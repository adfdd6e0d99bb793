// Package front groups the front ends of a member, one for each protocol, and what they share. They work on views
// and event streams, and know neither Raft nor disks.
//
// One folder for each protocol:
//
//	rest       parts of the HTTP front end, which is package api: router, bind (parameters), problem (errors), fastpath
//	ws         WebSocket connections, after api has accepted them
//	zk         ZooKeeper's wire protocol
//	dns        services as DNS records
//	console    the web console: its page, its WebSocket, and the summaries that its screens show
//
// For HTTP, WebSocket and the console:
//
//	handler    serves the requests that api/spec describes
//	past       the versions of nodes and older states, from the journal
//	undo       brings back deleted nodes and older states, each recipe with its own operations
//	liveness   the rules for a session that lives on a WebSocket: keep-alives, pings, and its end; only ws uses it
//	vitals     what the state lacks: the last hour of measurements, the times of events, lost services, the end of the log
//
// Shared with the ZooKeeper port:
//
//	frontend   who a client is, and its fair share of connections, requests and memory. Its comment lists the steps of a
//	           front end
//	access     checks tokens, refuses unknown callers, and limits rates
//	audit      the audit log
//	metrics    the Prometheus metrics
//
// Garbage decides how often the collector walks the tree. So a write allocates little more than what stays: the new node, the
// log entry and the stored response (TestGarbage in test/e2e counts the bytes). The rest is reused:
//   - a short binary message, after its requests were started, which encodes them (ws/input.go)
//   - a ZooKeeper frame: that of a write after its response, because a refused write is submitted
//     again (zk/submit.go), and any other when the next one is taken (zk/input.go)
//   - an encoded request, after its result; never if it was given up (replica/backend.go)
//   - a request with its operation and result, after the response was encoded; never if it was given up (frontend/submitter.go)
//   - a proposal, after Raft has copied it (replica/core/requests.go)
//   - a decoded batch with its results and events, after these were copied to their calls and the history (Release in op and fsm)
//   - the events of the open chunk, after it was closed, unless a watch reads them (watch/history.go)
//
// Frames and encoded requests above 64 KiB aren't reused, nor is an HTTP body, which handlers may
// keep. Raft's copy of a proposal can't be: the log and the streams to other members share it.
// Results of Do and DoLater belong to their callers, and nothing that a view contains is ever reused.
//
// This group may import api/spec, recipe, protocol, base, fsm, watch and op. It never imports cluster.
package frontend
