package ws

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// JSON is the subprotocol for browsers and people. It is also used if the client asks for none.
const JSON = "coord.v1.json"

// Config configures a Server. All fields except Endpoints and Messages are required.
type Config struct {
	Backend   frontend.Backend
	Name      string            // of the member
	Status    func() *op.Status // may be a little old
	Leader    func() string     // name of the leader, "" if none is known
	Frontend  *frontend.Frontend
	Guard     *access.Guard
	Metrics   *metrics.Metrics
	Log       *slog.Logger
	Now       func() time.Time
	Limits    frontend.Limits
	Endpoints []string           // URLs of the members, for clients that must reconnect
	Messages  map[string]Message // requests of recipes, by name
}

// Server serves connections after the HTTP upgrade.
type Server struct {
	backend   frontend.Backend
	name      string
	status    func() *op.Status
	leader    func() string
	frontend  *frontend.Frontend
	guard     *access.Guard
	metrics   *metrics.Metrics
	log       *slog.Logger
	now       func() time.Time
	limits    frontend.Limits
	endpoints []string
	messages  map[string]Message

	sockets     *sockets
	senders     frontend.Senders
	spareWrites sync.Pool // of *request, with a Submitter of this backend
	born        time.Time
}

// New returns a server.
func New(c Config) *Server {
	return &Server{
		backend: c.Backend, name: c.Name, status: c.Status, leader: c.Leader, frontend: c.Frontend, metrics: c.Metrics, log: c.Log,
		guard: c.Guard, now: c.Now, limits: c.Limits, endpoints: c.Endpoints, messages: c.Messages, sockets: newSockets(), born: c.Now().Add(-1),
	}
}

// uptime is the time since the start of the server, and never 0. Connections store times in this form: it takes a third of
// the bytes of a time.Time, and an idle connection has seven of them.
func (s *Server) uptime() time.Duration { return s.now().Sub(s.born) }

// writeBuffers are used by connections only while they write, so an idle connection has none.
var writeBuffers sync.Pool

// Upgrade does the handshake. If it fails, answered reports whether an HTTP response is no longer possible. The caller has checked
// the origin.
func (s *Server) Upgrade(w http.ResponseWriter, r *http.Request, header http.Header) (ws *websocket.Conn, answered bool, err error) {
	var refused error
	// Without a ReadBufferSize, the library uses socketTaker's buffer. There is no compression, because a small message could
	// then decompress to a large one.
	u := websocket.Upgrader{
		HandshakeTimeout: s.limits.HeaderTimeout, WriteBufferSize: 4 << 10, WriteBufferPool: &writeBuffers,
		Subprotocols: []string{frame.Subprotocol, JSON},
		CheckOrigin:  func(*http.Request) bool { return true },
		Error: func(_ http.ResponseWriter, _ *http.Request, status int, reason error) {
			refused = problem.WithStatus(status, op.BadRequest, "%s", reason)
		},
	}
	ws, err = u.Upgrade(socketTaker{w}, r, header)
	if refused != nil {
		return nil, false, refused
	}
	if err != nil {
		return nil, true, op.Errorf(op.BadRequest, "the handshake failed: %s", err)
	}
	return ws, true, nil
}

// Client describes the client of a connection.
type Client struct {
	Caller       access.Caller // not admitted yet, because hello may have credentials too
	RequestBytes int64         // maximum size of a request
	Ended        func()        // called when the connection has ended
}

// Serve serves a connection in a new goroutine, or closes it if the server is stopping.
//
// The goroutine has a small stack. The stack, buffers and other memory of the HTTP request are freed when its handler returns.
// That saves 40 % of the memory of an idle session.
func (s *Server) Serve(ws *websocket.Conn, with Client) {
	c := newConn(s, ws, with.Caller, with.RequestBytes)
	c.ended = with.Ended
	c.limitLocked(s.limits.BodyTimeout) // until the first message
	if !s.enterSocket(c) {
		ws.Close()
		with.Ended()
		return
	}
	go c.serve()
}

// Stop asks all connections to end, and refuses new ones.
func (s *Server) Stop() { s.sockets.end() }

// Wait waits after Stop until all connections have ended. When ctx ends, it closes those that are left.
func (s *Server) Wait(ctx context.Context) { s.sockets.wait(ctx) }

// Limits and timeouts of one connection, in addition to those in Limits.
const (
	maxHeldBytes = 8 << 20          // total size of the messages whose requests are in progress; one more message may be read
	scratchBytes = 16 << 10         // maximum size of a message that is read into a shared buffer
	shortAnswer  = 4 << 10          // maximum size of a response whose encoding time is ignored
	flushBytes   = 32 << 10         // size of the buffered frames after which they are sent as one message
	pingAfter    = 20 * time.Second // time without a frame from the client after which it gets a ping
	closeTimeout = time.Second      // maximum time for the response to a close frame
	maxSilences  = 3                // the connection is closed after this multiple of the time
)
