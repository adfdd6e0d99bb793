// Package handler answers the requests that package spec describes. It has no code for HTTP or
// WebSocket: a front end reads the parameters, calls a function of this package with a connection,
// and writes the response. api/routes.go pairs each route with its function. The routes for nodes,
// transactions and watches are in package api, and use only the helpers here.
//
// # The types
//
// Most functions take a context, a connection and the route's parameters, and return the route's
// response. Those of recipes only translate, because the algorithms are in internal/recipe.
//
//   - [Request] is the connection of an HTTP request. It has the caller, a state to read from, and
//     a session if the route has one.
//   - [Acquirer] is the part of a Request that a WebSocket connection has too. A function that
//     serves both front ends, such as [AcquireLock], takes an Acquirer.
//   - [Conn] is what both front ends embed to implement these interfaces. It runs a recipe's reads,
//     writes and watches in this member, as the client. [Client] has what differs between them.
//   - [Held] describes a grant to the front end: how to wait for its loss, and how to release it.
//
// # The life of a request
//
// A request for a lock takes these steps. One that acquires nothing takes only steps 1, 3 and 6.
//
//  1. The front end checks the caller, fills in the parameters, and makes a Conn (api/handle.go,
//     ws/participant.go). For an HTTP client that acquires without a session, it opens a lease.
//  2. The front end calls [Conn.BeginClaim], so that the request's nodes can be deleted later
//     without their paths. [Within] limits the wait.
//  3. The function runs the recipe over the connection. Writes pass through [Conn.Submit] to the
//     member, and reads use one of the member's views.
//  4. If the recipe has to wait, Conn opens a request session, whose expiry withdraws the claim if
//     this member fails. The wait ends with an error if the member becomes stale or stops.
//  5. The function calls Acquirer.Grant, in which [Conn.Deliver] closes the request session.
//  6. The front end writes the response. If the client gets no grant, the front end instead calls
//     [Conn.Undelivered], or closes the lease that it has opened.
//
// A release is a request of its own. Its function describes the grant in a grantKind, and calls
// release. grant.go lists the states of a grant, and who cleans up in each.
//
// # Invariants
//
//   - A function that acquires must call Acquirer.Grant, and must fail if that does. Until then,
//     the expiry of the request session can take the grant away. If the grant has more than
//     ephemeral nodes, the function first calls Acquirer.UndoWith, because a claim covers nothing
//     else.
//   - A request that lets the client rely on an existing node, such as a renewal, first takes the
//     node out of its claim ([Conn.Adopt]). Otherwise a late cleanup could delete it.
//   - Conn.Ctx ends with the session, not with the client's connection, so that a recipe can clean
//     up after a client that has left.
//   - The time limit of Within ends a wait for events, but interrupts no read or write. Otherwise a
//     response couldn't tell an empty queue from an outage.
//   - The member's state may be behind, so the state machine decides what a cleanup may delete. For
//     the same reason, [Submit] refuses a large value only after a linearizable read.
//   - With an idempotency key, a retry gets the stored results of the first attempt. So the writes
//     must have the same form each time, and the response must come from their results
//     (api/recipeconn.go).
//   - Methods of a view such as Sessions, Quotas and Backlog check no permissions, so a function
//     must filter what they return, as [ListSessions] does with [MaySee]. Of what
//     [Conn.ReadingAsOperator] reads, only the session's own grants may reach the client.
//   - A function that builds a long list from a view calls Lister.Weigh for the entries, because
//     only a few large responses may be built at a time.
//
// # The files
//
// Connections and grants:
//
//	handler.go         the interfaces that the front ends implement
//	conn.go            Conn: reads, writes and watches
//	wait.go            the limit of a wait, and the timeout of one read or write
//	claim.go           claims, and cleanups that outlast an outage
//	requestsession.go  the session of a waiting request
//	grant.go           the states of a grant, its URLs and its renewal
//	release.go         the end of every kind of grant
//
// The routes of recipes:
//
//	locks.go, elections.go  locks and elections; participants.go has their common responses
//	fence.go                fence registers
//	queues.go               queues; idle.go has the requests that wait for an empty one
//	barriers.go             barriers, double barriers and latches
//	counters.go, groups.go  counters and groups
//	shards.go               sets of shards
//	once.go                 jobs that run once in a period
//	services.go             services and instances; targets.go lists them for Prometheus
//	config.go               the versions of configurations, and their differences
//	named.go                listing, opening and deleting recipes by name
//
// The routes of administration:
//
//	cluster.go, members.go  the status of the cluster, and changes of its members
//	accounts.go, rules.go   accounts with their tokens, and access rules
//	limits.go, quotas.go    the limits of the cluster, and quotas
//	sessions.go             lists of sessions and leases, and who may see them
//
// Helpers for the front ends:
//
//	submit.go       sends a write, and refuses large values before the log
//	limiterrors.go  names the limit in an error
//	denied.go       names the ACL that has denied a write
//	fenced.go       puts the checks of fencing tokens before a write
//	answersize.go   estimates the memory of a response
//	views.go        what front ends read from the states
//	watches.go      reads the initial state of a watch, and the data of its events
package handler
