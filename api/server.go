package api

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"hash/maphash"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/api/fastpath"
	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/router"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/api/ws"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/frontend/audit"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/frontend/vitals"
	"github.com/coord-kv/coord/internal/health/platform"
)

// Server is the HTTP and WebSocket front end of one member. It is safe for concurrent use.
type Server struct {
	backend  Backend
	name     string // of the member
	frontend *frontend.Frontend
	guard    *access.Guard
	audit    *audit.Log
	metrics  *metrics.Metrics
	vitals   *vitals.Recorder
	log      *slog.Logger
	now      func() time.Time
	limits   Limits
	status   statusCache
	ws       *ws.Server

	development, noFastPath bool // see Config
	adminSocket             string

	version   string
	platform  platform.Platform
	servedBy  []string // the member's name, as the value of a header
	origins   *http.CrossOriginProtection
	pages     map[string]bool // origins whose pages may call the API
	routes    map[*spec.Info]*route
	console   map[string]*router.Route // by path
	conns     connCounts
	shared    sharedBodies
	tags      frontend.DirCache[*serviceTags]
	idle      handler.Idle
	builds    chan struct{} // has a place for each large response that is being built
	settings  []Setting
	networked bool
	examine   func(context.Context)

	ids    string // prefix of this server's request ids
	lastID atomic.Uint64

	pacer   pacer
	started atomic.Bool // a probe has seen that the member has started
}

// New returns a server. It fails if an allowed origin is invalid.
func New(c Config) (*Server, error) {
	if c.Backend == nil || c.Name == "" {
		panic("api: Config needs a Backend and a Name")
	}
	c = c.withDefaults()
	if c.Guard == nil {
		c.Guard = NewGuard(c)
	}
	s := &Server{
		backend: c.Backend, name: c.Name, log: c.Logger, now: c.Now, limits: c.Limits, metrics: c.Metrics,
		guard: c.Guard, frontend: c.Guard.Frontend(), audit: c.Guard.Audit(),
		version: c.Version, platform: c.Platform, servedBy: []string{c.Name}, settings: c.Settings, examine: c.Examine,
		origins: http.NewCrossOriginProtection(), pages: map[string]bool{}, ids: rand.Text()[:8],
		networked: c.Networked, development: c.Development, noFastPath: c.NoFastPath, builds: make(chan struct{}, maxBuilds()),
		adminSocket: c.AdminSocket,
	}
	s.tags.Events = s.backend
	s.vitals = &vitals.Recorder{Member: s.backend, Metrics: s.metrics, Now: s.now, Use: s.guard.Use}
	for _, origin := range c.AllowedOrigins {
		origin = canonicalOrigin(origin)
		s.pages[origin] = true
		if err := s.origins.AddTrustedOrigin(origin); err != nil {
			return nil, fmt.Errorf("couldn't allow origin %q: %w", origin, err)
		}
	}
	s.pacer.seed = maphash.MakeSeed()
	s.conns.metrics = s.metrics
	s.metrics.Observe(s.backend, s.version, s.frontend.Pools())
	s.metrics.ObserveAccounts(s.vitals.FullestAccounts)
	routes := s.newRoutes()
	s.routes = bySpec(routes)
	s.addConsole(c.Lab)
	s.ws = ws.New(ws.Config{
		Backend: s.backend, Name: s.name, Status: s.lastStatus, Leader: s.leaderName, Frontend: s.frontend, Metrics: s.metrics,
		Guard: s.guard, Log: s.log, Now: s.now, Endpoints: c.Endpoints, Messages: newMessages(routes),
		Limits: s.limits,
	})
	return s, nil
}

// Handler returns the server as a handler for another http.Server, which then has to set the timeouts and limits of connections
// that Serve sets.
func (s *Server) Handler() http.Handler { return http.HandlerFunc(s.serveHTTP) }

// Serve serves the connections of ln until ctx ends, and closes ln. Then it drains: readiness fails, long polls and event
// streams end, and requests in progress have DrainTimeout to finish. Several calls with different listeners may run at once.
func (s *Server) Serve(ctx context.Context, ln net.Listener) error {
	srv := s.httpServer()
	if s.noFastPath {
		return s.serve(ctx, srv, nil, func() error { return srv.Serve(s.listen(ln, false)) })
	}
	fast := fastpath.Listen(s.listen(ln, false), srv, frequent...)
	return s.serve(ctx, srv, fast, func() error { return srv.Serve(fast) })
}

// frequent has the resources for the fast path. None of their routes may stream.
var frequent = []string{"/v1/nodes", "/v1/txn", "/v1/leases", "/v1/sessions"}

// ServeTLS is Serve for HTTPS and HTTP/2. Clients with a certificate that config verifies have its subject as an identity.
func (s *Server) ServeTLS(ctx context.Context, ln net.Listener, config *tls.Config) error {
	srv := s.httpServer()
	srv.TLSConfig = config
	return s.serve(ctx, srv, nil, func() error { return srv.ServeTLS(s.listen(ln, true), "", "") })
}

func (s *Server) serve(ctx context.Context, srv *http.Server, fast *fastpath.Listener, accept func() error) error {
	recording, cancel := context.WithCancel(ctx)
	defer cancel()
	go s.vitals.Run(recording)
	requests, abort := context.WithCancelCause(context.Background())
	srv.BaseContext = func(net.Listener) context.Context { return requests }
	defer abort(http.ErrServerClosed)
	done := make(chan error, 1)
	stop := context.AfterFunc(ctx, func() { done <- s.shutdown(srv, fast) })
	err := accept()
	if stop() {
		context.AfterFunc(ctx, s.frontend.StartDraining) // ends the cleanups that wait for the cluster
		abort(http.ErrServerClosed)                      // or Close would look like the clients' hang-up
		srv.Close()
		cancel()
		fast.Wait(recording) // closes its connections
		return fmt.Errorf("couldn't serve HTTP: %w", err)
	}
	return <-done
}

func (s *Server) httpServer() *http.Server {
	return &http.Server{
		Handler:           s.Handler(),
		ReadHeaderTimeout: s.limits.HeaderTimeout,
		WriteTimeout:      s.limits.BodyTimeout + s.limits.RequestTimeout + s.limits.WriteTimeout,
		IdleTimeout:       s.limits.IdleTimeout,
		MaxHeaderBytes:    s.limits.HeaderBytes + urlBytes,
		ConnState:         meterHeaders,
		HTTP2:             &http.HTTP2Config{MaxConcurrentStreams: 128},
		ConnContext:       withCaller,
		ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),

		DisableGeneralOptionsHandler: true, // it would answer before the host is checked
	}
}

func (s *Server) shutdown(srv *http.Server, fast *fastpath.Listener) error {
	s.StartDraining()
	ctx, cancel := context.WithTimeout(context.Background(), s.limits.DrainTimeout)
	defer cancel()
	defer s.audit.Flush()
	s.ws.Stop()
	defer s.ws.Wait(ctx)
	if err := cmp.Or(srv.Shutdown(ctx), fast.Wait(ctx)); err != nil {
		srv.Close()
		return fmt.Errorf("couldn't finish all requests in time: %w", err)
	}
	return nil
}

// StartDraining makes /readyz fail, ends all long polls and event streams with the position where they can continue at another
// member, and asks WebSocket clients to go to another member. Other requests are still served. It may be called more than once.
func (s *Server) StartDraining() { s.frontend.StartDraining() }
