package zk

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/socket"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/zk/kerberos"
	"github.com/coord-kv/coord/op"
)

// Member is what the port needs of a member.
type Member interface {
	frontend.Backend
	// NewFreezingSubmitter is NewSubmitter. before gets the state just before a request, ahead of its events and its view.
	NewFreezingSubmitter(before func(*fsm.View), done func(*op.Result)) frontend.Submitter
}

// Options are those of the port that an operator sets.
type Options struct {
	MaxFrame    int           // bytes of one request; 0 for the default, see maxFrame
	SessionMax  time.Duration // longest session timeout
	Words       []string      // four-letter words beyond the default ones; "*" for all
	Portable    bool          // give new sessions the passwords that ZooKeeper computes
	RequireAuth bool          // serve only clients with a token, a certificate or a SASL name
	Names       kerberos.Names
}

// DefaultOptions returns ZooKeeper's defaults.
func DefaultOptions() Options { return Options{SessionMax: 40 * time.Second} }

// Config configures a Server. All fields are required, except Password, Keys and Settings.
type Config struct {
	Options
	Member     Member
	Guard      *access.Guard
	Metrics    *metrics.Metrics
	Limits     frontend.Limits
	Log        *slog.Logger
	Conditions *condition.List
	Name       string // of the member
	Version    string // of the program

	Password func(name string) (string, bool) // of a SASL user
	Keys     func() *kerberos.Keys            // for a login with Kerberos
	Settings Settings
}

// Server is the ZooKeeper port of one member.
type Server struct {
	Config
	pools      *frontend.Frontend
	watches    watches
	limitedLog limitedLog
	started    time.Time
	leads      atomic.Bool  // up to a second old; only for metrics
	pollers    atomic.Int64 // connections that wait in retryLater
	starved    atomic.Bool  // a connection has set its field of this name

	strangers frontend.Pool // see admission
	finishers sync.Map      // has the clients with a frame that uses the third rule of largeframe.go
	replays   kerberos.Replays

	// Connections with notifications have senders of their own, so that a response to another client doesn't wait for millions of them.
	senders, notifiers      frontend.Senders
	spareWrites, spareReads sync.Pool

	swept   []*conn // memory of the sweep
	sweptAt time.Duration
	staleAt time.Duration                    // when the sweep first found the member stale; 0 while it isn't
	roomAt  map[*frontend.Pool]time.Duration // when report last found a pool not nearly full

	mu       sync.Mutex
	open     int    // connections, also those without a session
	accepted uint64 // connections since the start
	sessions map[op.SessionID]*conn
	detached map[*conn]struct{} // see portable.go
	bars     map[op.SessionID]bar
	refused  map[op.SessionID]refusedLogin
	past     traffic            // that no connection has any more
	strikes  map[string]strikes // by limit
}

// New returns a server. It needs a call of Run, and one of Serve for each listener.
func New(c Config) *Server {
	s := &Server{
		Config: c, pools: c.Guard.Frontend(), started: time.Now(), limitedLog: limitedLog{log: c.Log, topics: map[[2]string]*topic{}},
		roomAt: map[*frontend.Pool]time.Duration{}, sessions: map[op.SessionID]*conn{}, strikes: map[string]strikes{},
		strangers: frontend.Pool{Total: maxStrangers}, detached: map[*conn]struct{}{}, bars: map[op.SessionID]bar{},
		refused: map[op.SessionID]refusedLogin{},
	}
	s.watches.init(s)
	s.Metrics.Connections(metrics.ZooKeeper, 0)
	for _, r := range reasons {
		s.Metrics.ZooKeeperDisconnects(r.name, 0)
	}
	return s
}

// now returns the monotonic time. It is never 0, which means "never" in the fields of a connection.
func (s *Server) now() time.Duration { return time.Since(s.started) + 1 }

// Serve serves the clients of a listener until ctx ends and they are gone. secure is nil without TLS.
func (s *Server) Serve(ctx context.Context, ln net.Listener, secure *tls.Config) {
	var open sync.WaitGroup
	var poller *socket.Poller
	defer func() {
		open.Wait()
		if poller != nil {
			poller.Close()
		}
	}()
	defer context.AfterFunc(ctx, func() { ln.Close() })()
	counted := &frontend.Listener{
		Bytes:    frontend.ConnBytes,
		Listener: ln, Conns: s.pools.Conns, WriteTimeout: s.Limits.WriteTimeout,
		Count: func(by int) { s.count(by, secure != nil) },
		Refuse: func(c net.Conn, err error) {
			s.ended(origin{addr: c.RemoteAddr()}, *because(tooManyConns, "error", err))
		},
	}
	defer counted.Close() // the loop can see the end of ctx, and return, before AfterFunc has fired
	for {
		raw, err := counted.Accept()
		switch {
		case err == nil:
			c := s.newConn(raw.(*frontend.Conn), secure)
			if poller == nil && c.socket != nil {
				poller = socket.NewPoller()
			}
			open.Add(1)
			c.poller, c.onEnd = poller, []func(){open.Done}
			go c.serve(ctx)
		case ctx.Err() != nil || errors.Is(err, net.ErrClosed):
			return
		default:
			s.limitedLog.write(slog.LevelWarn, "couldn't accept a ZooKeeper client", "", origin{}, func() []any { return []any{"error", err} })
		}
	}
}

func (s *Server) count(by int, secure bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open += by
	s.Metrics.Connections(metrics.ZooKeeper, s.open)
	s.Metrics.AddConnections(secure, by)
}

// sweepInterval is the precision of all timeouts.
const sweepInterval = 100 * time.Millisecond

// Run delivers events and checks timeouts until ctx ends, which must be after Serve has returned.
func (s *Server) Run(ctx context.Context) {
	var others sync.WaitGroup
	defer others.Wait()
	others.Go(func() { s.watches.follow(ctx) })
	others.Go(func() { every(ctx, time.Second, s.report) }) // not in the sweep, because Status waits for a stalled disk
	every(ctx, sweepInterval, s.sweep)
}

func every(ctx context.Context, d time.Duration, f func()) {
	for tick := time.Tick(d); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			f()
		}
	}
}

// sweep checks all sessions' connections.
func (s *Server) sweep() {
	now, unable := s.now(), s.unable()
	if unable == errNotServing {
		s.watches.signal() // the cursor gives up its view, whose memory the member may need for a snapshot
	}
	pause, outdated := now-s.sweptAt, s.staleTooLong(now)
	s.sweptAt, s.swept = now, s.appendConnected(s.swept[:0])
	defer clear(s.swept)
	for _, c := range s.swept {
		switch why := c.overdue(now); {
		case unable != nil:
			c.close(notServing, "error", unable)
		case why != nil && why.resets && pause >= c.timeout/3:
			c.close(paused, "for", pause.Round(time.Millisecond))
		case why != nil:
			c.close(why, "timeout", c.timeout)
		case outdated != nil:
			c.close(unconfirmed, "error", outdated)
		case s.pools.IsDraining():
			c.leave(stopping)
			fallthrough
		default:
			c.keepAlive(now)
		}
	}
	if s.starved.Swap(false) {
		s.evict(now)
	}
}

// unable returns an error if this member knows that it is worse than the others. That a member is stale says no such thing: all
// are while the network between them stalls, and some applications exit at any disconnection.
// So that only ends connections after staleGrace.
func (s *Server) unable() error {
	if s.view() == nil {
		return errNotServing
	}
	stale, _ := s.pools.Stale()
	if stale != nil && stale.Code == op.Draining { // the member has stopped, and answers no write any more
		return stale
	}
	if stale != nil && slices.ContainsFunc(s.Conditions.Current(), func(c condition.Condition) bool { return c.Kind == condition.LowSpace }) {
		return stale
	}
	return nil
}

// staleGrace is how long a stale member keeps its clients, whose watches are silent meanwhile. A
// member is stale 5 s after it was last current, so the sum is the 10 s of ZooKeeper's usual
// syncLimit. With a longer election timeout, it is stale later, and an election still closes nothing.
const staleGrace = 5 * time.Second

// staleTooLong returns why the member is stale if that has lasted for staleGrace. Only the sweep
// calls it.
func (s *Server) staleTooLong(now time.Duration) error {
	stale, _ := s.pools.Stale()
	switch {
	case stale == nil:
		s.staleAt = 0
	case s.staleAt == 0:
		s.staleAt = now
	case now-s.staleAt >= staleGrace:
		return stale
	}
	return nil
}

func (s *Server) serving() bool {
	stale, _ := s.pools.Stale()
	return stale == nil && s.view() != nil
}

// view returns the member's newest state, or nil if it serves none.
func (s *Server) view() *fsm.View {
	v, _, _, _ := s.Member.ViewNow(op.ReadOptions{Level: op.Sequential})
	return v
}

// report updates the conditions and metrics.
func (s *Server) report() {
	if v := s.view(); v != nil {
		s.forgetBars(v)
		s.forgetRefused(v)
	}
	s.watches.report()
	s.reportWatches()
	s.reportPools()
	s.leads.Store(s.Member.Status().Role == "leader")
}

// connected returns the connections with a session.
func (s *Server) connected() []*conn { return s.appendConnected(nil) }

func (s *Server) appendConnected(list []*conn) []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.AppendSeq(slices.AppendSeq(list, maps.Values(s.sessions)), maps.Keys(s.detached))
}

// add makes c the connection of its session, and closes the earlier one, unless c is detached.
func (s *Server) add(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.detached() {
		s.detached[c] = struct{}{}
		return
	}
	delete(s.detached, c)
	if old := s.sessions[c.id]; old != nil && old.epoch > c.epoch {
		c.close(sessionMoved)
		return
	} else if old != nil {
		old.close(sessionMoved)
	}
	s.sessions[c.id] = c
}

func (s *Server) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sessions[c.id] == c {
		delete(s.sessions, c.id)
	}
	delete(s.detached, c)
	s.past.add(c.takeTraffic())
}
