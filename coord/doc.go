// Package coord is the Go client of coord, a coordination service like ZooKeeper. A cluster keeps a
// small tree of nodes consistent, with sessions, watches and transactions. docs/clients/go.md is a
// tour.
//
// A [Client] reads, writes and watches nodes. [Dial] returns one. A [Session] does the same, and it can also own ephemeral
// nodes, which are deleted when the session ends. Locks, elections and other recipes are packages below this one. Most of
// them need a Session. A [Keeper] opens a new session whenever one is lost, and a [Cache] keeps a subtree in memory.
//
// # Guarantees
//
//   - A call returns when its response is known, when its context ends, or when the Client or Session is closed or lost. If a
//     member is down, an election is in progress or the connection is lost, the call waits and retries. The only exception
//     is a write that can't be retried safely (see the next point). Calls that have to clean up, such as those of recipes,
//     return up to half a second after their context has ended, and do the rest in the background.
//   - No write takes effect twice. The client retries reads, writes of a Session and writes with an [IdempotencyKey]
//     until it gets a response. It doesn't retry other writes that it has already sent: if the response is lost, the error is
//     [ErrOutcomeUnknown].
//   - Writes of a Session without an IdempotencyKey take effect in the order of the calls, if each call began after the
//     one before it. The client sends them without waiting for earlier responses. Only a recipe's
//     request for a lock, item or other grant can be overtaken, while the account's rate refuses it.
//   - A watch yields every change after its position, exactly once and in order, or ends with an error, such as
//     [ErrHistoryGone]. While no member serves it, [Client.State] or [Session.State] is Suspended.
//   - A Session's Context ends before the cluster can end the session because of its timeout, by the local monotonic
//     clock. [Session.Context] describes two exceptions, and [Fenced] protects against them.
//   - Recipes give back whatever arrives after their call has returned: a lock, term, run, queue item, membership, instance
//     or place in a barrier. A release goes on in the background, and later calls of recipes in the same Session wait for it.
//     Close of the Client stops this work, and the sessions then expire. So does a session whose opening was interrupted.
//   - After Close of the Client, no goroutine of the Client or its sessions is left, except while
//     a function still runs under a lock, term, run or barrier.
//
// # Errors
//
// Compare errors with errors.Is and the sentinels, such as [ErrNoNode]. errors.As finds an *[Error] with a code and an
// Outcome. If the Outcome is Refused or Decided, the request has changed nothing. [Hint] says how to handle an error. If the
// context of a call ends, the error wraps both an *Error and the context's error.
//
// # Concurrency
//
// Client and Session are safe for concurrent use and meant to be shared: calls of many goroutines share one connection and
// are sent together. Each Client and each Session has one goroutine, and a second one while it is connected. A Client
// connects only when it has something to send. A Session reconnects until it ends.
//
// Calls wait in the client while they would exceed a limit of the connection, or delay a Session's
// keep-alives. So a Session outlives long transfers, if each single value, page or transaction
// takes less than an eighth of its timeout.
//
// # Connections
//
// The client leaves a member that is silent or confirms no keep-alive. That takes longer while a
// write is in progress, or if no other member responds; docs/clients/failover.md has the rules and
// times. TLS settings, proxies and dialers apply both to the WebSocket and to [Ask].
//
// If a member has refused a watch for a second, the client tries all its watches at the others, on a
// second connection, and moves to one that admits them. It repeats that after pauses that grow to a
// minute. Before it moves, new calls wait up to 2 s for those in progress, so no outcome becomes
// unknown. A Session is Suspended while it moves, and doesn't move for its recipes, which poll. With
// only one address, such as a load balancer's, only a Client moves, and only if none of its watches
// is running.
//
// If the cluster is replaced or restored, watches and requests in progress end with [ErrClusterChanged]. The Client continues
// with the new cluster.
//
// # Limitations
//
// If the context of a call has no deadline, the call waits for a majority of the members, however long that takes. A watch
// WithInitial holds the whole initial state in memory for a short time. The data of a node is limited to 1 MiB by
// default; the cluster's limit data_bytes can raise that to 16 MiB.
//
// Parallel writes of a Session can fail with the code window_full if the limit session_results was
// lowered, or if transactions suddenly read much more than those just before them.
package coord

// The files. A Client and each Session have an engine, which runs a pipeline over a WebSocket.
// Only Ask, Do and Backup use HTTP.
//
//	client, session, keeper, stopping, farewell  open and close them
//	options, environment, token, tls             settings and credentials
//	tree, txn, listing, cache                    the calls; call and consistency have their options
//	types, contender, errors, state, stats       what calls return
//	conn, copy, endure                           the interface of the recipes
//	trace, loss                                  the hook of WithTrace, and the report of losses
//
//	engine, enginecalls, inbound, outbound       its state, entry points, reader and writer
//	pipeline, holdback, backoff, rate            what to send and when, without I/O
//	subscription, watchset, poll, relocation     one watch, all of them, and a member that is full
//	newer                                        values for events that come without data
//	connect, dials, silence, deadline, outage    the WebSocket's failover, and a session's time
//	transport                                    the WebSocket itself
//
//	ask, backup, request                         HTTP requests
//	failover, probe, pool, outcome               their failover, and whether a write took effect
//
//	endpointset, names, route, release           for both: addresses, DNS, proxies, old members
//	clusters                                     for both: a list with endpoints of two clusters
