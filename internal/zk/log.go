package zk

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

// origin names a client in the log.
type origin struct {
	addr    net.Addr
	session op.SessionID // 0 if it has none
}

func (c *conn) origin() origin { return origin{c.raw.RemoteAddr(), c.id} }

// warn logs a problem with this client.
func (c *conn) warn(message string, attrs ...any) {
	c.s.limitedLog.write(slog.LevelWarn, message, "", c.origin(), func() []any { return attrs })
}

// ended counts and logs the end of a connection.
func (s *Server) ended(p origin, e ending) {
	s.Metrics.ZooKeeperDisconnects(e.name, 1)
	if e.limit {
		s.strike(e.name, e.cause)
	}
	s.limitedLog.write(e.level, "the connection of a ZooKeeper client has ended", e.name, p, func() []any {
		return append([]any{"cause", e.cause}, e.attrs...)
	})
}

// limitedLog limits the port's lines in the log, because clients retry at once. Each message and reason has its own allowance, so a
// noisy cause hides no other. Within that, a noisy client hides no other.
type limitedLog struct {
	log *slog.Logger

	mu     sync.Mutex
	topics map[[2]string]*topic // by message and reason
}

// topic is what was logged about a cause.
type topic struct {
	since   time.Time
	lines   map[netip.Addr][]op.SessionID
	omitted int // since the last line
}

// In each logInterval, a topic names a session once, and up to maxLogSessions sessions of each of maxLogAddresses addresses.
const (
	logInterval     = 10 * time.Second
	maxLogSessions  = 10
	maxLogAddresses = 30
)

// write logs a line if it is due. reason and the origin may be empty.
func (j *limitedLog) write(level slog.Level, message, reason string, p origin, details func() []any) {
	if !j.log.Enabled(context.Background(), level) {
		return
	}
	omitted, due := j.count([2]string{message, reason}, p)
	if !due {
		return
	}
	var attrs []any
	if p.addr != nil {
		attrs = append(attrs, "client", p.addr.String())
	}
	if p.session != 0 {
		attrs = append(attrs, "session", p.session.String())
	}
	if reason != "" {
		attrs = append(attrs, "reason", reason)
	}
	for _, detail := range details() {
		if text, ok := detail.(string); ok { // it may quote a name or a path, into which the client has put its token
			detail = spec.HideTokens(text)
		}
		attrs = append(attrs, detail)
	}
	if omitted > 0 {
		attrs = append(attrs, "omitted_lines", omitted)
	}
	j.log.Log(context.Background(), level, message, attrs...)
}

func (j *limitedLog) count(key [2]string, p origin) (omitted int, due bool) {
	var addr netip.Addr
	if p.addr != nil {
		addr = frontend.AddrOf(p.addr)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	t := j.topics[key]
	if t == nil {
		t = new(topic)
		j.topics[key] = t
	}
	if time.Since(t.since) >= logInterval {
		t.since, t.lines = time.Now(), map[netip.Addr][]op.SessionID{}
	}
	named := t.lines[addr]
	if slices.Contains(named, p.session) || len(named) == maxLogSessions || (named == nil && len(t.lines) == maxLogAddresses) {
		t.omitted++
		return 0, false
	}
	t.lines[addr] = append(named, p.session)
	omitted, t.omitted = t.omitted, 0
	return omitted, true
}

// A limit keeps striking if it has struck minStrikes times, each at least strikeGap and at most the condition's time after the last.
const (
	minStrikes = 3
	strikeGap  = 5 * time.Second
)

type strikes struct {
	n    int
	last time.Time
}

// strike records that a client has met a limit, and raises a condition if that keeps happening.
func (s *Server) strike(limit, cause string) {
	s.mu.Lock()
	k := s.strikes[limit]
	gap := time.Since(k.last)
	if gap > condition.ZooKeeperLimitStrikes.Lasts {
		k.n = 0
	}
	if gap >= strikeGap {
		k = strikes{k.n + 1, time.Now()}
		s.strikes[limit] = k
	}
	s.mu.Unlock()
	if k.n >= minStrikes {
		s.Conditions.Raise(condition.ZooKeeperLimitStrikes, limit, cause)
	}
}

// nearlyFullTime is how long a pool must be nearly full for a condition. A burst fills the pools of memory for a moment.
const nearlyFullTime = 30 * time.Second

// reportPools raises a condition for each pool whose shortage would make the port's clients wait or fail.
func (s *Server) reportPools() {
	for _, p := range []*frontend.Pool{s.pools.Conns, s.pools.Bodies, s.pools.Answers} {
		near := nearlyFull(p)
		if near == nil {
			s.roomAt[p] = s.now()
		}
		if s.now()-s.roomAt[p] < nearlyFullTime {
			near = nil
		}
		s.Conditions.Set(condition.ZooKeeperLimitNear, p.Option, near)
	}
}
