// Package api is a member's client port: HTTP, WebSocket and the web console. It works on views and
// streams of a [Backend], and knows neither Raft nor disks. This package serves HTTP, and accepts
// the connections of the other two. Below it:
//
//	spec      describes each route once, for the server, OpenAPI, the commands and the Go client
//	handler   answers the routes of recipes and of administration, for HTTP, WebSocket and console
//	ws        serves WebSocket connections
//	console   the web console: its page, its WebSocket, and the summaries that its screens show
//	router    finds a request's route
//	bind      reads its parameters
//	problem   describes errors to clients
//	fastpath  answers the simplest requests without net/http's server
//
// What this port shares with ZooKeeper's and with DNS is in internal/frontend.
//
// [New] makes a [Server]. [Server.Serve] serves it, or another http.Server does with
// [Server.Handler]. Each request is checked (host, origin, limits, parameters, session secret),
// becomes one op.Op or one read of a view, and its result is written as JSON. Only the state
// machine decides whether a request may take effect.
//
// Guarantees: docs/reference/http.md and the OpenAPI document describe every response; the tests
// compare them. Every error is a problem document with a known code, an outcome (refused, decided
// or unknown) and a hint.
//
// A handler must read everything from one view, because two views may be different states.
// Parameters must be read with package bind or the types of package spec: otherwise unknown ones
// would be ignored.
//
// # The files
//
// The way of a request. In reading order:
//
//	api, guard    the settings, and the setup of what all front ends share
//	server        starts and stops; status keeps the member's recent status
//	listener      the limit of connections; headersize has that of headers
//	routes        the table of all routes; route has a row's traits, and handle its kinds
//	call          one request, from its admission to its response
//	overload      which requests pass the limits; staleconn ends connections of a stale member
//	access        who calls, and who may; auth checks the secrets of sessions
//	rate          the limits of accounts
//	body          reads the request's body
//	headers       the headers of coord; preconditions and cors have the standard ones
//	view          the state from which a read is answered
//	propose       sends a write to the log
//	respond       writes the response; problem writes that to an error
//	memory        what a request takes of the member's memory, and when it gives that back
//	sharedbody    large responses are built once
//
// The routes:
//
//	nodes, txn, export                the tree
//	history, undo                     its old values
//	sessions, leases, sessionttl      sessions
//	watch, poll, sse, ws              watches, and the upgrade to WebSocket
//	recipeconn, recipesession, hold   run a recipe for a request; package handler has the functions
//	recipeanswers, services, config   recipes whose responses have several forms
//	servicetags                       the index of services by tag
//	cluster, members, upgrade         the cluster
//	backup, standby                   backups, and the move from ZooKeeper
//	health, vitals, profile           probes and monitoring
//	console                           the routes of the console
package api
