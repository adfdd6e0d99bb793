package coord

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/coord/internal/background"
)

// Client reads, writes and watches nodes without a session. It is safe for concurrent use. One Client is enough for a
// process, because its requests share one connection.
type Client struct {
	tree
	cfg *config

	mu       sync.Mutex
	sessions []*Session // open ones; own removes those that have ended
	closed   bool
	closing  bool // Shutdown has begun

	owed      []<-chan struct{} // see owe
	farewells sync.WaitGroup    // of closed sessions that the cluster may still have
}

// dialLimit limits Dial if its context has no deadline.
const dialLimit = 10 * time.Second

// New returns a Client that connects when it has something to send. Its endpoints are those of WithEndpoints, otherwise
// those of COORD_ENDPOINTS, otherwise localhost:7070.
func New(opts ...Option) (*Client, error) {
	cfg, err := newConfig(opts)
	if err != nil {
		return nil, err
	}
	cfg.client = &Client{tree: tree{newEngine(context.Background(), cfg, nil)}, cfg: cfg}
	return cfg.client, nil
}

// Dial is like New, but waits until it has connected to a member. It tries the endpoints until ctx ends, or for 10 s if
// ctx has no deadline. Later, the Client reconnects by itself when it has something to send. Calls wait until a member
// can be reached or their context ends.
func Dial(ctx context.Context, opts ...Option) (*Client, error) {
	c, err := New(opts...)
	if err != nil {
		return nil, err
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, dialLimit)
		defer cancel()
	}
	if err := c.e.join(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// withdrawTime is how long Client.Close, which has no context, lets waiters leave their lines, and
// the sessions of Keepers that have returned end.
const withdrawTime = 500 * time.Millisecond

// Close closes the connections of the Client and its sessions, and returns when their goroutines have ended. Sessions
// that are still open expire after their timeout; Shutdown ends them at once. Waiting calls return ErrClosed.
// A Shutdown or Session.Close that waits for functions gets up to 4 s to finish.
//
// If a recipe is calling a function under a lock, term, run or barrier, Close ends its context and
// doesn't wait for it. That session's connection stays until the function has returned.
func (c *Client) Close() error {
	c.mu.Lock()
	sessions := slices.Clone(c.sessions)
	c.closed = true
	c.mu.Unlock()

	abandoned := slices.DeleteFunc(slices.Clone(sessions), func(s *Session) bool { return s.e.isStopping() })
	soon, cancel := context.WithTimeout(context.Background(), withdrawTime)
	defer cancel()
	withdrawWaiters(soon, abandoned)

	// All refuse requests before one ends, because that may cut short a job of another.
	for _, s := range abandoned {
		s.e.refuseRequests()
	}
	for _, s := range abandoned {
		s.abandon()
	}

	// The Close of the others is about to free their grants.
	limit := time.Now().Add(stopTime + time.Second)
	for _, s := range sessions {
		select {
		case <-s.e.life.Done():
		case <-background.WorkOf(s.e.life).Kept():
		case <-time.After(time.Until(limit)):
		}
		s.abandon()
	}

	c.awaitOwed(soon)
	c.e.close()
	c.farewells.Wait()
	c.cfg.comparison.close()
	c.cfg.pools.close()

	// A session that is kept for a function needs the members' addresses to reconnect.
	closeNames := func() {
		for _, s := range sessions {
			<-s.e.done
		}
		c.cfg.finder.names.close()
	}
	if slices.ContainsFunc(sessions, func(s *Session) bool { return isOpen(s.e.done) }) {
		go closeNames()
	} else {
		closeNames()
	}
	return nil
}

// abandon leaves a session to expire. An end at once would also free the locks of Lock, whose work
// has had no time to stop.
func (s *Session) abandon() {
	if !s.e.keepForFunctions(s.e.close) {
		s.e.close()
	}
}

// Shutdown closes all sessions of the Client, which frees their locks and deletes their ephemeral
// nodes, and then the Client. [Session.Close] says how long work under a lock has to stop. ctx may
// have ended already: Shutdown then waits half a second for the cluster. After an error, the Client
// is closed too, and sessions expire after their timeout.
func (c *Client) Shutdown(ctx context.Context) error {
	defer c.Close()
	c.mu.Lock()
	sessions := slices.Clone(c.sessions)
	c.closing = true
	c.mu.Unlock()

	closed := stopFunctions(ctx, sessions...)
	defer closed()

	errs := make([]error, len(sessions))
	var all sync.WaitGroup
	for i, s := range sessions {
		all.Go(func() { errs[i] = s.close(ctx) })
	}
	late, stop := background.Graced(ctx)
	defer stop()
	c.awaitOwed(late)
	all.Wait()
	return errors.Join(errs...)
}

// ending reports whether Close or Shutdown was called.
func (c *Client) ending() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closed || c.closing
}

// own registers a session, so that Close also closes its connection. It returns false if the Client is already closed.
func (c *Client) own(s *Session) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sessions = slices.DeleteFunc(c.sessions, func(s *Session) bool { return s.e.life.Err() != nil })
	if c.closed || c.closing {
		return false
	}
	c.sessions = append(c.sessions, s)
	return true
}

// Session opens a session. The end of ctx only stops the opening, not an open session. The session's Context has the
// values of ctx.
func (c *Client) Session(ctx context.Context, opts ...SessionOption) (_ *Session, err error) {
	end := c.cfg.trace.beginRequest(ctx, "open_session", "")
	defer func() { end(err) }()

	s := newSession(ctx, c, opts)
	if !c.own(s) {
		s.e.close()
		return nil, interrupt("", false, ErrClosed, nil)
	}
	if err := s.e.join(ctx); err != nil {
		s.e.close()
		return nil, explainOpening(err)
	}
	return s, nil
}

func explainOpening(err error) error {
	if e := (*Error)(nil); errors.As(err, &e) && e.Detail == "" && errors.Is(err, ErrDenied) {
		e.Detail = "a live session has that identity; give its Secret to Identity"
	}
	return err
}
