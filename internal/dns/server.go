package dns

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"runtime/debug"
	"strings"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/errgroup"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Source is the member whose state the server reads.
type Source interface {
	// View returns a state that is as fresh as o requires. With Eventual, it doesn't wait.
	View(ctx context.Context, o op.ReadOptions) (*fsm.View, op.ReadInfo, error)
	// Watch opens a stream of the events after a zxid.
	Watch(f watch.Filter, from op.Zxid) (*watch.Stream, error)
}

// Config is the configuration of a Server. Only Source is required.
type Config struct {
	Source Source
	// Stale is frontend.Frontend.Stale. While it returns an error, queries for services fail. It may be nil.
	Stale  func() (why *op.Error, changed <-chan struct{})
	Logger *slog.Logger // default: slog.DiscardHandler
	// Observe is called after each query with its type (a, aaaa, srv or other) and its result: noerror, formerr,
	// servfail, nxdomain, notimp, refused, badvers or dropped. It must be safe for concurrent use. It may be nil.
	Observe func(kind, result string)
	Sockets Sockets // default: those of the system

	random   func(n int) int // default: rand.IntN
	lookup   lookup          // default: the resolver of this machine
	patience time.Duration   // replaces the timeouts below in tests
}

// Server answers DNS queries. Create it with Listen, and then call Run.
type Server struct {
	cfg     Config
	udp     net.PacketConn
	tcp     net.Listener
	random  func(n int) int
	indexes frontend.DirCache[*index]
	hosts   hosts
	room    chan struct{} // has a token for each query that is being answered
}

// Limits of a server.
const (
	maxQueries        = 128 // number of queries at the same time; more queries over UDP are dropped
	maxConns          = 256 // TCP connections
	maxConnsPerIP     = 64  // TCP connections of one client
	maxConnQueries    = 128 // number of queries on a connection, after which it is closed
	firstQueryTimeout = 2 * time.Second
	nextQueryTimeout  = 5 * time.Second
	writeTimeout      = 2 * time.Second
)

// Listen returns a server that listens on addr over UDP and TCP. With port 0, it selects a port that is free for both.
func Listen(addr string, cfg Config) (*Server, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Observe == nil {
		cfg.Observe = func(string, string) {}
	}
	s := &Server{cfg: cfg, random: cfg.random, room: make(chan struct{}, maxQueries)}
	s.indexes.Events = cfg.Source
	if s.random == nil {
		s.random = rand.IntN
	}
	s.hosts.lookup = cfg.lookup
	if s.hosts.lookup == nil {
		s.hosts.lookup = net.DefaultResolver.LookupNetIP
	}
	if cfg.Sockets == nil {
		cfg.Sockets = openSockets
	}
	ln, udp, err := cfg.Sockets(addr)
	if err != nil {
		return nil, fmt.Errorf("couldn't listen for DNS: %w", err)
	}
	s.udp = udp
	s.tcp = &frontend.Listener{
		Listener: ln, WriteTimeout: cmp.Or(cfg.patience, writeTimeout),
		Conns: &frontend.Pool{Name: "dns_connections", Unit: "DNS connections", Total: maxConns, Max: maxConnsPerIP, Logger: cfg.Logger},
	}
	return s, nil
}

// Sockets opens the two sockets of a server.
type Sockets func(addr string) (tcp net.Listener, udp net.PacketConn, err error)

// maxPortTries limits the search for a port: the one that is free for TCP may be in use for UDP.
const maxPortTries = 10

func openSockets(addr string) (net.Listener, net.PacketConn, error) {
	for try := 1; ; try++ {
		tcp, err := net.Listen("tcp", addr)
		if err != nil {
			return nil, nil, err
		}
		udp, err := net.ListenPacket("udp", tcp.Addr().String())
		if err == nil {
			return tcp, udp, nil
		}

		tcp.Close()
		if !strings.HasSuffix(addr, ":0") || try == maxPortTries {
			return nil, nil, err
		}
	}
}

// Close closes a server that isn't running.
func (s *Server) Close() {
	s.tcp.Close()
	s.udp.Close()
}

// Run answers queries until ctx ends, and returns when everything has stopped.
func (s *Server) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, each := range [...]*dns.Server{{PacketConn: s.udp, UDPSize: maxUDP}, {Listener: s.tcp}} {
		started, ended := make(chan struct{}), make(chan struct{})
		each.Handler = dns.HandlerFunc(s.serve)
		each.MsgAcceptFunc = s.accept
		each.MsgInvalidFunc = s.invalid
		each.ReadTimeout = cmp.Or(s.cfg.patience, firstQueryTimeout)
		each.IdleTimeout = func() time.Duration { return cmp.Or(s.cfg.patience, nextQueryTimeout) }
		each.MaxTCPQueries = maxConnQueries
		each.NotifyStartedFunc = func() { close(started) }
		g.Go(func() error {
			defer close(ended)
			return each.ActivateAndServe()
		})
		g.Go(func() error {
			<-ctx.Done()
			select {
			case <-started:
			case <-ended:
			}
			_ = each.Shutdown() // the only possible error is that it has already stopped
			return nil
		})
	}
	err := g.Wait()
	s.Close()
	if err != nil {
		s.cfg.Logger.Error("the DNS server has failed", "error", err)
		return fmt.Errorf("couldn't continue to serve DNS: %w", err)
	}
	return nil
}

// serve answers a query.
func (s *Server) serve(w dns.ResponseWriter, req *dns.Msg) {
	kind := kindOf(req)
	_, udp := w.RemoteAddr().(*net.UDPAddr)
	if !s.enter(udp) {
		s.cfg.Observe(kind, "dropped")
		return
	}
	defer func() { <-s.room }()
	size := maxSize(req, udp)
	m := s.safely(req, w.LocalAddr(), size)
	truncate(m, size)
	if err := w.WriteMsg(m); err != nil {
		s.cfg.Logger.Debug("couldn't answer a DNS query", "client", w.RemoteAddr(), "error", err)
	}
	s.cfg.Observe(kind, results[m.Rcode])
}

// safely answers a query. A panic is a bug in coord: only this query fails.
func (s *Server) safely(req *dns.Msg, at net.Addr, size int) (m *dns.Msg) {
	defer func() {
		if p := recover(); p != nil {
			s.cfg.Logger.Error("panic in a DNS query", "query", req.String(), "panic", p, "stack", string(debug.Stack()))
			m = new(dns.Msg).SetRcode(req, dns.RcodeServerFailure)
		}
	}()
	return s.answer(context.Background(), req, at, size)
}

// enter waits until the query can be answered. For UDP it doesn't wait, because the client would have given up by then.
func (s *Server) enter(udp bool) bool {
	if !udp {
		s.room <- struct{}{}
		return true
	}
	select {
	case s.room <- struct{}{}:
		return true
	default:
		return false
	}
}

// accept accepts queries with one question.
func (s *Server) accept(h dns.Header) dns.MsgAcceptAction {
	action := dns.DefaultMsgAcceptFunc(h)
	if opcode := int(h.Bits>>11) & 0xf; action != dns.MsgIgnore && opcode != dns.OpcodeQuery {
		action = dns.MsgRejectNotImplemented
	}
	switch action {
	case dns.MsgReject:
		s.cfg.Observe("other", results[dns.RcodeFormatError])
	case dns.MsgRejectNotImplemented:
		s.cfg.Observe("other", results[dns.RcodeNotImplemented])
	}
	return action
}

func (s *Server) invalid([]byte, error) { s.cfg.Observe("other", results[dns.RcodeFormatError]) }

var results = map[int]string{
	dns.RcodeSuccess: "noerror", dns.RcodeFormatError: "formerr", dns.RcodeServerFailure: "servfail",
	dns.RcodeNameError: "nxdomain", dns.RcodeNotImplemented: "notimp", dns.RcodeRefused: "refused", dns.RcodeBadVers: "badvers",
}

func kindOf(req *dns.Msg) string {
	if len(req.Question) == 1 {
		switch req.Question[0].Qtype {
		case dns.TypeA:
			return "a"
		case dns.TypeAAAA:
			return "aaaa"
		case dns.TypeSRV:
			return "srv"
		}
	}
	return "other"
}
