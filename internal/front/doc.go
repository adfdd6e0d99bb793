// Package front has no code. The packages below it are the ways into a member, and what they share. They work on views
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
// Shared by all protocols:
//
//	frontend   who a client is, and its fair share of connections, requests and memory. Its comment lists the steps of a
//	           front end
//	access     checks tokens, refuses unknown callers, and limits rates
//	handler    answers the requests that api/spec describes
//	liveness   the rules for a session that lives on a connection: keep-alives, pings, and its end
//	audit      the audit log
//	metrics    the Prometheus metrics
//	vitals     what the state lacks: the last hour of measurements, the times of events, lost services, the end of the log
//
// This group may import api/spec, recipe, protocol, base, fsm, watch and op. It never imports cluster.
package front
