package coord

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/userfile"
)

// WithTokenFile is like WithTokenSource, with a file that contains only the token.
func WithTokenFile(name string) Option {
	return WithTokenSource(func() (string, error) {
		raw, err := os.ReadFile(name)
		if e, ok := errors.AsType[*fs.PathError](err); ok {
			e.Path = spec.HideTokens(e.Path)
		}
		if err != nil {
			return "", err
		}
		return userfile.Text(raw)
	})
}

// WithTokenSource is like WithToken, for a token that is replaced while the program runs. The Client calls source for
// each connection and each request of Ask, one call at a time. If source fails or returns no token, the last one stays
// in use; if that happens at the first call, New and Dial fail.
//
// If members refuse the token of a Client that has been connected, it tries again with the newest one. A Session does so
// until it expires. Calls and watches of the Client, Ask and the opening of a session fail with
// ErrUnauthenticated after 10 s, and later ones try again.
func WithTokenSource(source func() (string, error)) Option {
	return func(c *config) { c.token, c.account = &tokenSource{read: source}, true }
}

// tokenGrace is how long calls wait for a refused token to be replaced.
const tokenGrace = 10 * time.Second

// tokenSource has a token that can change. It is safe for concurrent use.
type tokenSource struct {
	read func() (string, error)

	mu   sync.Mutex
	last string

	refused atomic.Pointer[time.Time] // when members began to refuse it; nil while they accept it
}

// get returns the newest token. With an error, that is the previous one: a file is empty while it is being written.
func (t *tokenSource) get() (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	token, err := t.read()
	token = strings.TrimSpace(token)
	if err != nil || token == "" {
		return t.last, fmt.Errorf("couldn't read the token: %w", cmp.Or(err, errors.New("it is empty")))
	}
	t.last = token
	return token, nil
}

// authorization returns the value of the header Authorization. It may be empty.
func (c *config) authorization() string {
	if c.token == nil {
		return c.header
	}
	token, err := c.token.get()
	if err != nil {
		c.log.Warn("the last token stays in use", "error", err)
	}
	return "Bearer " + token
}

// accepted records that a member has served the client, so its address and its token were right.
func (c *config) accepted() {
	c.reached.Store(true)
	if c.token != nil {
		c.token.refused.Store(nil)
	}
}

// refusesSecret reports whether a 401 is about the secret of a session, which no other token cures.
// Only its text tells it from the refusal of a token.
func refusesSecret(e *Error) bool { return strings.Contains(e.Detail, "the secret of session ") }

// awaitsToken records a refusal of the token, and reports whether calls should wait for a new one.
// They share the time, or a Keeper would start it again with each session.
func (c *config) awaitsToken() bool {
	if c.token == nil || !c.reached.Load() {
		return false
	}
	c.token.refused.CompareAndSwap(nil, new(time.Now()))
	since := c.token.refused.Load()
	return since == nil || time.Since(*since) < tokenGrace
}

// tokenRefused handles a member's refusal of the token. Members refuse a token only after asking the leader, so only
// another token can help.
func (e *engine) tokenRefused(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	waits := e.cfg.awaitsToken()
	opening := e.open != nil && isOpen(e.joined)
	if e.cfg.token == nil || !e.cfg.reached.Load() || (opening && !waits) {
		e.failLocked(err)
		return
	}
	e.failures++
	e.lastErr = err
	e.fallBehind(err)
	e.cfg.outage.failed(e.cfg.log, slog.LevelWarn, notAccepted, "error", err)

	// The engine has its own time, because a refusal of Ask may be long past.
	switch {
	case e.refusedAt.IsZero():
		e.refusedAt = time.Now()
	case e.open == nil && time.Since(e.refusedAt) >= tokenGrace:
		e.p.end(err)
	}
}
