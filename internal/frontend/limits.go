package frontend

import "time"

// Limits limit what clients can use of a member.
//
// A shared limit says how much one client alone may have. All clients together may have twice as much, and no client more than
// what is still free. A client is an account, otherwise an IP address, or a /64 network with IPv6. Connections count by address.
type Limits struct {
	// Shared by all clients.
	Conns             int   // connections
	Requests          int   // requests in progress without those that wait, and as many whose body hasn't arrived
	Watches           int   // long polls, event streams, and requests that wait for a lock
	BodyBytes         int64 // bodies of requests, and messages, in memory; at most a sixteenth of the memory for all clients
	AnswerBytes       int64 // large responses in memory that clients haven't read; at most a sixteenth likewise
	Subscriptions     int   // watches on WebSocket connections, and as many on ZooKeeper connections; with 0, the memory limits those
	PipelinedRequests int   // requests in progress on those connections; beyond that, a connection has one at a time. As many leases may wait for renewal

	ConnsPerIP   int // connections of one client even if more are free; 0: no such limit
	ConnRate     int // new connections of one client each second while others are connected; the rest waits
	ConnRequests int // requests in progress on one WebSocket or ZooKeeper connection
	ConnWatches  int // watches of one WebSocket connection

	HeaderBytes    int           // of one request
	HeaderTimeout  time.Duration // to read the header, and the TLS handshake
	BodyTimeout    time.Duration // to read the body
	IdleTimeout    time.Duration // of a kept-alive connection
	RequestTimeout time.Duration // to decide a write or reach a consistency level
	WriteTimeout   time.Duration // to write a response, or one message of a stream
	PollMax        time.Duration // maximum wait of a long poll
	Bookmark       time.Duration // without events, after which an event stream sends its position
	DrainTimeout   time.Duration // for requests in progress when the server stops
}
