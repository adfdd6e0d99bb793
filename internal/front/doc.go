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
//	liveness   the rules for a session that lives on a WebSocket: keep-alives, pings, and its end
//
// Shared with the ZooKeeper port:
//
//	frontend   who a client is, and its fair share of connections, requests and memory. Its comment lists the steps of a
//	           front end
//	access     checks tokens, refuses unknown callers, and limits rates
//	audit      the audit log
//	metrics    the Prometheus metrics
//	vitals     what the state lacks: the last hour of measurements, the times of events, lost services, the end of the log
//
// This group may import api/spec, recipe, protocol, base, fsm, watch and op. It never imports cluster.
package front
