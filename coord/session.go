package coord

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/coord/internal/background"
	"github.com/coord-kv/coord/internal/protocol/frame"
)

// Session is a client with a session. When the session ends, its ephemeral nodes are deleted. Its writes take effect in the
// order of the calls, each at most once, even if connections or members fail. Writes with an IdempotencyKey are not ordered.
//
// A Session has its own connection, which keeps it alive. It is safe for concurrent use.
type Session struct {
	tree
	sendOff *func() <-chan struct{} // starts the farewell, once; a pointer keeps Session comparable
}

func newSession(ctx context.Context, c *Client, opts []SessionOption) *Session {
	open := &frame.Open{Secret: make([]byte, 16)}
	rand.Read(open.Secret)
	for _, o := range opts {
		o.applySession(open)
	}
	if open.Identity != "" && len(open.ProofSecret) != len(open.Secret) {
		open.ProofSecret = open.Secret // if a response is lost, the next attempt replaces the session that may be open
	}
	e := newEngine(ctx, c.cfg, open)
	return &Session{tree{e}, new(sync.OnceValue(func() <-chan struct{} { return c.sendOff(e) }))}
}

// ID returns the session's ID, such as "s-1c".
func (s *Session) ID() string { return s.Conn().Session().String() }

// Secret returns the secret that proves ownership of the session. To replace this session after a restart, pass the secret to
// Identity. Keep it confidential.
func (s *Session) Secret() []byte { return slices.Clone(s.e.open.Secret) }

// TTL returns the timeout that the service has granted.
func (s *Session) TTL() time.Duration {
	s.e.mu.Lock()
	defer s.e.mu.Unlock()
	return s.e.lease.ttl
}

// Context returns a context that ends when the session is closed, has ended, or can no longer be confirmed in time. Its cause
// is the reason, such as ErrClosed or an *Error that matches ErrSessionExpired. Use this context for all work that needs the
// session, such as work under a lock.
//
// While the session has a lock, term, run or item, or runs the Do of a double barrier, the context
// ends a sixth of the timeout before ValidUntil, but at most 3 s. The work has that time to stop.
//
// The context can end too late. If a process is suspended and continues after the session has expired, it can run for a moment
// before the context ends. After the machine has slept, this can take up to a fifth of the timeout on Linux and macOS, and up
// to the whole timeout on other systems. The context alone therefore can't protect a resource from two lock holders. Use Fenced
// writes for that.
func (s *Session) Context() context.Context { return s.e.work }

// ValidUntil returns the time before which the session can't expire, even if no more keep-alives arrive. The time has a
// monotonic clock reading, so time.Until and comparisons with time.Now don't depend on the wall clock.
func (s *Session) ValidUntil() time.Time {
	s.e.mu.Lock()
	defer s.e.mu.Unlock()
	s.e.wakeUp()
	return s.e.lease.until
}

// State returns the current state of the session, as far as this client knows it.
func (s *Session) State() State { return s.e.state() }

// States returns a channel that receives the new state when the session's phase changes. All calls return the same channel. It
// keeps only the latest state, so a slow receiver can miss changes but blocks nothing. The channel is closed after Lost.
func (s *Session) States() <-chan State { return s.e.states }

// Close waits until earlier requests have been answered, and then ends the session, which deletes its ephemeral nodes. If
// there is no response half a second after ctx has ended, Close returns an error.
//
// If a recipe's Do, Run or Keep is calling a function, Close first ends the session's Context,
// and waits up to 3 s for it to return, also after ctx has ended. If a function under a lock, term,
// run or barrier still runs then, Close returns nil, but the session stays, with all that it holds,
// until that function has returned. Stop other work yourself first.
//
// Close a Lost session too: the cluster may still have it. Close waits up to 2 s for its end, and returns nil.
//
// Unless the session stays for a function, the connection is closed when Close returns. If the
// session may still exist, the Client goes on trying to end it until the Client is closed.
func (s *Session) Close(ctx context.Context) error {
	closed := stopFunctions(ctx, s)
	defer closed()
	return s.close(ctx)
}

func (s *Session) close(ctx context.Context) error {
	if s.e.keepForFunctions(s.endLate) {
		return nil
	}
	return s.end(ctx)
}

// endLate ends a session that was kept for a function. The session's deadline limits the wait.
func (s *Session) endLate() {
	if err := s.end(context.Background()); err != nil {
		s.e.cfg.log.Warn("couldn't close a session, which keeps its nodes until it expires", "session", s.ID(), "error", err)
	}
}

func (s *Session) end(ctx context.Context) error {
	ctx, cancel := background.Graced(ctx)
	defer cancel()
	_ = background.Wait(ctx, s.Conn()) // if ctx has ended, closeSession reports it
	err := s.e.closeSession(ctx)
	s.e.close()
	if err != nil {
		(*s.sendOff)()
	} else if s.e.gaveUp() {
		select {
		case <-(*s.sendOff)():
		case <-time.After(farewellTime):
		case <-ctx.Done():
		}
	}
	return err
}
