// Package ws serves WebSocket connections: sessions, reads, writes, watches and recipes, as JSON
// (docs/reference/websocket.md) or in the binary format of package frame. Package api does what
// comes before the upgrade: it finds the route, and checks the host, the origin and the client's
// credentials.
//
// # The parts of a connection
//
// A conn (conn.go) has one field for each part. In reading order:
//
//	input.go    reads messages, and decodes them into frames
//	hello.go    handles the first frame, which may open or resume a session
//	request.go  keeps the requests in progress within their limits; read.go and write.go start and answer them
//	sequence.go tells a repeated write from one that takes the number of a refused write;
//	            txnreservation.go lets a transaction wait for memory for its response
//	output.go   queues what is ready, and decides who sends it; batch.go encodes and writes it
//	bulk.go     lets pings and other small messages pass a long download
//	watch.go    keeps the watches, and delivers their events; await.go is a read that waits for one event
//	replay.go   lets all other output pass the watches that are catching up
//	recipes.go  runs locks, elections and services for JSON clients, with participant.go
//	session.go  sends keep-alives and answers pings, by the rules of package liveness
//	sweep.go    finds timeouts and due work; stale.go sends clients to other members
//
// server.go accepts connections, and sockets.go lists the open ones. socket.go reads and writes
// one, and keepalive.go takes the pings of an idle one. codec.go and json.go have the two formats.
//
// # Goroutines
//
//   - The reader of a connection reads requests and passes them to the member. It answers a read
//     itself if that needn't wait. Before it waits for more input, it drives the member and sends
//     what is ready. At the end, it cleans up.
//   - The goroutine that drives the member, which may be any goroutine, calls back with results,
//     events and changes of the session. These callbacks only queue output, and never block.
//   - The senders (frontend.Senders) send the output that becomes ready while the reader waits.
//     "The sender" of a connection is whoever has its turn: the reader or one of the senders. It
//     encodes a response, or takes the next events of a watch, only after it has sent the previous
//     ones, so a client that doesn't read causes no memory use.
//   - The poller (idle.go) stands in for the readers of idle connections, on Linux and without TLS.
//     These have no goroutine.
//   - The sweep checks all connections, and never blocks.
//   - Each request of a recipe has a goroutine while it waits or holds something, and so has a
//     transaction that waits for room.
//
// # Locks
//
// conn.mu guards everything in a connection that several goroutines use. The parts share it, so
// that one step can move a request from one part to the next. A function whose name ends in Locked
// needs it. Only the reader uses the input, and only the sender uses the batch and the streams of
// watches; neither needs a lock for that.
//
// The locks of the member, of the history and of sockets are taken before conn.mu. senders.mu,
// netConn.mu and poller.mu are taken after it. So nothing that may call back, and no method of a
// stream, is called with conn.mu held.
//
// # Tests
//
// The tests with real connections are in package api, because a connection needs its upgrade and a
// member.
package ws
