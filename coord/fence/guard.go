package fence

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/op"
)

// Guard lets only clients with the latest token use a resource. It is safe for concurrent use.
type Guard struct {
	name  string
	want  coord.Token // the lock or election; its number is not used
	err   error       // the error of an invalid name, or nil
	store Store
	reads bool

	mu      sync.Mutex
	highest coord.Zxid
	uses    map[*use]bool // in progress
	left    chan struct{} // closed when a use ends
}

type use struct {
	token  coord.Zxid
	cancel context.CancelCauseFunc
}

// Option is an option of a Guard.
type Option func(*Guard)

// GuardReads makes Handler require a token for GET, HEAD and OPTIONS too.
func GuardReads() Option { return func(g *Guard) { g.reads = true } }

// New returns a guard for a resource that only the holder of a lock may use. The name is that of the lock, such as
// "nightly", or of an election, such as "term:scheduler". It must be an exclusive lock, because the tokens of other
// locks don't increase. With an invalid name, the guard refuses every use.
func New(name string, store Store, opts ...Option) *Guard {
	g := &Guard{name: name, store: store, uses: map[*use]bool{}, left: make(chan struct{})}
	g.want, g.err = coord.ParseToken(name + "=1")
	for _, o := range opts {
		o(g)
	}
	return g
}

// Do calls f if the token isn't stale. f's context ends with ctx, and with the cause coord.ErrStaleToken when a use
// with a higher token arrives. f should then return soon, because the new use waits for it. TokenOf returns the token
// from the context.
//
// Do returns f's error, or one of these: coord.ErrStaleToken; an *coord.Error with the outcome coord.Refused if the
// token belongs to another lock; the error of the Store.
func (g *Guard) Do(ctx context.Context, token coord.Token, f func(ctx context.Context) error) error {
	return g.do(ctx, token, func(ctx context.Context, _ <-chan struct{}) error { return f(ctx) })
}

// do is Do. superseded is closed when a higher token arrives, also if ctx has ended before for another reason.
func (g *Guard) do(ctx context.Context, token coord.Token, f func(ctx context.Context, superseded <-chan struct{}) error) error {
	if err := g.check(token); err != nil {
		return err
	}
	if err := g.store.Pass(ctx, token.Zxid); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(context.WithValue(ctx, tokenKey{}, token))
	defer cancel(nil)
	superseded := make(chan struct{})
	supersede := sync.OnceFunc(func() { close(superseded) })
	u := &use{token.Zxid, func(why error) { cancel(why); supersede() }}
	if err := g.enter(ctx, u); err != nil {
		return err
	}
	defer g.leave(u)
	return f(ctx, superseded)
}

func (g *Guard) check(token coord.Token) error {
	switch {
	case g.err != nil:
		return g.err
	case token.Dir != g.want.Dir || token.Term != g.want.Term:
		return op.Errorf(op.BadRequest, "the token %v belongs to another lock; this resource needs one of %s", token, g.name)
	case token.Shared || token.Slots > 1:
		return op.Errorf(op.BadRequest, "the token %v belongs to a shared lock, whose tokens don't increase; use an exclusive lock", token)
	}
	return nil
}

// enter cancels all uses with a lower token, waits until they have ended, and starts the use u.
func (g *Guard) enter(ctx context.Context, u *use) error {
	for {
		left, err := g.tryEnter(u)
		if left == nil || err != nil {
			return err
		}
		select {
		case <-left:
		case <-ctx.Done():
			return fmt.Errorf("an older use of the resource is still in progress: %w", context.Cause(ctx))
		}
	}
}

// tryEnter starts the use u. If uses with a lower token are in progress, it cancels them and returns a channel to wait
// for.
func (g *Guard) tryEnter(u *use) (left chan struct{}, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if u.token < g.highest {
		return nil, stale(u.token, g.highest)
	}
	g.highest = u.token
	for other := range g.uses {
		if other.token < u.token {
			other.cancel(stale(other.token, u.token))
			left = g.left
		}
	}
	if left == nil {
		g.uses[u] = true
	}
	return left, nil
}

func (g *Guard) leave(u *use) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.uses, u)
	close(g.left)
	g.left = make(chan struct{})
}

type tokenKey struct{}

// TokenOf returns the token that a Guard has accepted for this context, for example to pass it on to another service.
func TokenOf(ctx context.Context) (token coord.Token, ok bool) {
	token, ok = ctx.Value(tokenKey{}).(coord.Token)
	return token, ok
}

// isRefusal reports whether err means that the request was invalid.
func isRefusal(err error) bool {
	e, ok := errors.AsType[*coord.Error](err)
	return ok && (e.Code == op.BadRequest || e.Code == op.BadPath)
}
