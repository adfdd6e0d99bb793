package coord

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

const (
	// nextAddressDelay is how long one address of a name may take to accept, as in net.Dialer.
	nextAddressDelay = 300 * time.Millisecond
	// After maxMoves responses 503 in a row, probably no member serves. New connections are then
	// tried only once in movePause.
	maxMoves  = 8
	movePause = 10 * time.Second
)

// pool has HTTP connections to one endpoint. To leave a member, the client replaces the whole pool.
// Closing idle connections wouldn't do: one of HTTP/2 is never idle while requests overlap.
type pool struct {
	at     endpoint.Endpoint
	client *http.Client

	// The end of life closes all connections. CloseIdleConnections would miss one of HTTP/2 whose
	// cancelled stream is still being removed.
	life context.Context
	end  context.CancelFunc

	// Guarded by pools.mu.
	addr   string    // of the last connection; "" unless the client has resolved a name for it
	member string    // that has responded last
	proven bool      // there has been a response
	users  int       // requests in progress
	heard  time.Time // of the last response, or of its creation
}

// poolKey is the key of a context's pool, which a request uses instead of the current one.
type poolKey struct{}

// pools has the current pool of each endpoint.
type pools struct {
	mu       sync.Mutex
	current  map[endpoint.Endpoint]*pool
	moves    int // because of a 503, since the last success
	lastMove time.Time

	probing chan struct{} // has a value while a request searches for a better pool
	probes  redialBudget
}

func (c *config) newPool(e endpoint.Endpoint) *pool {
	client := *cmp.Or(c.sockets[e.Socket], c.http)
	if t, ok := client.Transport.(*http.Transport); ok {
		client.Transport = t.Clone()
	}
	life, end := context.WithCancel(context.Background())
	return &pool{at: e, client: &client, life: life, end: end, heard: time.Now()}
}

// usePool returns the pool for a request. The caller must release it.
func (c *config) usePool(ctx context.Context, e endpoint.Endpoint) *pool {
	c.pools.mu.Lock()
	defer c.pools.mu.Unlock()
	p, ok := ctx.Value(poolKey{}).(*pool)
	if !ok || p.life.Err() != nil {
		if c.pools.current[e] == nil {
			c.pools.current[e] = c.newPool(e)
		}
		p = c.pools.current[e]
	}

	p.users++
	return p
}

func (c *config) poolFor(ctx context.Context, e endpoint.Endpoint) *pool {
	p := c.usePool(ctx, e)
	c.pools.release(p)
	return p
}

// state returns a copy of p.
func (s *pools) state(p *pool) pool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return *p
}

// drop keeps further requests from using p. Those in progress go on.
func (s *pools) drop(p *pool) {
	s.mu.Lock()
	if s.current[p.at] == p {
		delete(s.current, p.at)
	}
	s.mu.Unlock()

	s.tidy(p)
}

// adopt makes p the current pool of its endpoint.
func (s *pools) adopt(p *pool) {
	s.mu.Lock()
	old := s.current[p.at]
	s.current[p.at] = p
	s.mu.Unlock()

	if old != nil {
		s.tidy(old)
	}
}

func (s *pools) release(p *pool) {
	s.mu.Lock()
	p.users--
	s.mu.Unlock()

	s.tidy(p)
}

// tidy closes the connections of p that no request will use.
func (s *pools) tidy(p *pool) {
	s.mu.Lock()
	current := s.current[p.at] == p
	if !current && p.users == 0 {
		p.end()
	}
	s.mu.Unlock()

	if !current {
		p.client.CloseIdleConnections()
	}
}

func (s *pools) close() {
	s.mu.Lock()
	all := s.current
	s.current = map[endpoint.Endpoint]*pool{}
	s.mu.Unlock()

	for _, p := range all {
		s.tidy(p)
	}
}

// responded records a response, and reports whether another member is worth a new connection.
func (s *pools) responded(p *pool, resp *http.Response) (move bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.member, p.proven = servedBy(resp), true
	p.heard = time.Now()
	if p.member == "" || s.current[p.at] != p {
		return false
	}

	if resp.StatusCode < 500 {
		s.moves = 0
	}
	useless := s.moves >= maxMoves && time.Since(s.lastMove) < movePause
	if resp.StatusCode != http.StatusServiceUnavailable || useless {
		return false
	}
	s.moves++
	s.lastMove = time.Now()
	return true
}

// sendPooled sends req, which is made from r, and leaves a member that doesn't serve it.
func (c *config) sendPooled(e endpoint.Endpoint, r *Request, req *http.Request) (*http.Response, error) {
	ctx, began := req.Context(), time.Now()
	if ctx.Err() != nil {
		return nil, errNoConnection
	}

	p := c.usePool(ctx, e)
	resp, err := roundTrip(p.client, req.WithContext(context.WithValue(ctx, poolKey{}, p)))
	addr := c.pools.state(p).addr
	if err != nil {
		overtaken := r.hedge() > 0 && time.Since(began) >= hedgeDelay
		wait, _ := units.Duration(r.Query.Get("wait")) // 0 unless it is a long poll
		if notDue := ctx.Err() != nil && time.Since(began) < wait; !notDue || errors.Is(err, errNoConnection) {
			c.noResponse(ctx, p, err, overtaken)
		} else if deadlinePassed(ctx) {
			c.finder.avoid(addr) // the member may be frozen, so a new connection goes elsewhere
		}
		c.pools.release(p)
		return nil, err
	}

	switch move := c.pools.responded(p, resp); {
	case move && c.finder.single():
		c.finder.avoid(addr)
		c.pools.drop(p)
	case resp.StatusCode >= 500:
		c.finder.avoid(addr)
	default:
		c.finder.trust(addr)
	}

	resp.Body = pooledBody{
		ReadCloser: resp.Body,
		broken:     func(err error) { c.noResponse(ctx, p, err, false) },
		release:    sync.OnceFunc(func() { c.pools.release(p) }),
	}
	return resp, nil
}

// noResponse leaves the member of p after a request has failed. A cancellation says something about
// the member only if the response was overdue.
func (c *config) noResponse(ctx context.Context, p *pool, err error, overdue bool) {
	timedOut := deadlinePassed(ctx)
	if ctx.Err() != nil && !timedOut && !overdue {
		return
	}

	// A short deadline says little, and each dropped pool stays open for its long polls.
	state := c.pools.state(p)
	if timedOut && time.Since(state.heard) < waitingSilence {
		return
	}

	c.finder.avoid(state.addr)
	if timedOut {
		c.finder.timedOut(p.at)
	}
	if !errors.Is(err, errNoConnection) { // a slow handshake goes on, and serves the next request
		c.pools.drop(p)
	}
}

func deadlinePassed(ctx context.Context) bool {
	return errors.Is(ctx.Err(), context.DeadlineExceeded) || errors.Is(context.Cause(ctx), context.DeadlineExceeded)
}

type pooledBody struct {
	io.ReadCloser
	broken  func(error)
	release func()
}

func (b pooledBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		b.broken(err)
	}
	return n, err
}

func (b pooledBody) Close() error {
	defer b.release()
	return b.ReadCloser.Close()
}

// dialPooled opens a connection for the pool of ctx: to an address of its endpoint, or to a proxy.
func (c *config) dialPooled(ctx context.Context, network, addr string) (net.Conn, error) {
	c.finder.followNames()
	p := ctx.Value(poolKey{}).(*pool)
	conn, err := c.dialAddresses(ctx, p, network, addr)
	if err != nil {
		return nil, err
	}
	return &pooledConn{conn, context.AfterFunc(p.life, func() { conn.Close() })}, nil
}

type pooledConn struct {
	net.Conn
	forget func() bool
}

func (c *pooledConn) Close() error {
	c.forget()
	return c.Conn.Close()
}

func (c *config) dialAddresses(ctx context.Context, p *pool, network, addr string) (net.Conn, error) {
	if _, named := c.finder.route(p.at); !named || addr != p.at.Authority() {
		return c.dialer(ctx, network, addr)
	}

	all, before := c.finder.addresses(ctx, p.at), c.pools.state(p).addr
	if err := all[0].err; err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	slices.SortStableFunc(all, func(a, b target) int { return last(b, before) - last(a, before) })
	c.finder.failedLast(all)

	var failure error
	dial := func(ctx context.Context, i int) (net.Conn, error) { return c.dialer(ctx, network, all[i].addr) }
	for a := range race(ctx, len(all), nextAddressDelay, dial, func(conn net.Conn) { conn.Close() }) {
		if a.err != nil {
			if a.i == 0 { // like net.Dialer
				failure = a.err
			}
			continue
		}

		for _, t := range all[:a.i] {
			c.finder.avoid(t.addr)
		}
		c.pools.mu.Lock()
		p.addr = all[a.i].addr
		c.pools.mu.Unlock()
		return a.got, nil
	}
	return nil, failure
}
