package coord

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coord-kv/coord/coord/internal/background"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// farewellTime is how long Close waits for the end of a session that the client had given up. Such a session has often
// expired already, so a program shouldn't wait for the end of an outage.
const farewellTime = 2 * time.Second

// gaveUp reports whether the engine has ended only because it couldn't prove that the session is alive. The cluster may
// still have the session, for example because a new leader has restarted its timeout.
func (e *engine) gaveUp() bool {
	why, ok := errors.AsType[*Error](context.Cause(e.life))
	return ok && ends(why) && why.Outcome == Unknown
}

// Forfeit implements recipe.Forfeiter.
func (c conn) Forfeit() {
	e := c.t.e
	e.mu.Lock()
	defer e.mu.Unlock()
	e.p.forfeited = e.session
}

// byeFrame returns the request that closes a session. If lost isn't 0, it kills that session
// instead. As an expiry would, that begins the delays of its locks, but its other locks are free
// sooner.
func byeFrame(id uint64, lost op.SessionID) frame.Frame {
	if lost == 0 {
		return &frame.Bye{ID: id}
	}
	return &frame.Write{ID: id, Op: &op.CloseSession{Session: lost, Killed: true}}
}

// lostSession returns the argument of byeFrame for an engine that has ended. A holder that has
// lost contact may have requests to other systems under way, which its lock's delay is to outlast.
func (e *engine) lostSession() op.SessionID {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.gaveUp() && background.WorkOf(e.life).HasDelays() {
		return e.session
	}
	return e.p.forfeited
}

// farewell ends the session of an engine that has ended. It tries until a member has answered, or ctx ends.
func (e *engine) farewell(ctx context.Context) {
	for failures := 1; ; failures++ {
		all := e.cfg.finder.round(ctx, "")
		try := func(ctx context.Context, i int) (struct{}, error) { return struct{}{}, e.sayBye(ctx, all[i]) }
		for a := range race(ctx, len(all), hedgeDelay, try, func(struct{}) {}) {
			switch {
			case a.err == nil || ends(a.err):
				return
			case errors.Is(a.err, ErrDenied) || errors.Is(a.err, ErrUnauthenticated):
				e.cfg.log.Warn("couldn't close a session, which keeps its nodes until it expires", "session", e.sessionName(), "error", a.err)
				return
			}
		}
		if wakeup.Sleep(ctx, backoff(failures, backoffCap, e.cfg.float)) != nil {
			return
		}
	}
}

// sayBye resumes the session at one address and closes it. All attempts have the same nonce, so they prolong the session
// only once.
func (e *engine) sayBye(ctx context.Context, t target) error {
	ctx, cancel := context.WithTimeout(ctx, helloTime)
	defer cancel()
	l, err := e.dial(ctx, t, e.alive)
	if err != nil {
		return err
	}
	defer l.close()
	defer context.AfterFunc(ctx, l.close)()
	hello := e.greeting()
	if _, err := sayHello(l, hello, helloTime); err != nil {
		return err
	}
	f, err := exchange(l, byeFrame(hello.ID+1, e.lostSession()), helloTime)
	if err != nil {
		return err
	}
	if r, ok := f.(*frame.Reply); !ok || r.Result == nil || r.Result.Err != nil {
		return fmt.Errorf("it answered bye by %s", f.Kind()) // the next hello shows whether the session has ended
	}
	return nil
}

// sendOff runs the farewell of an engine until it has finished or the Client is closed. Then the channel is closed.
func (c *Client) sendOff(e *engine) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	done := make(chan struct{})
	if c.closed {
		close(done)
		return done
	}
	c.farewells.Go(func() {
		defer close(done)
		e.farewell(c.e.life)
	})
	return done
}

// owe records the farewell of a Keeper's session. The program doesn't know that session, and may
// close the Client right after the Keeper has returned, which must not cut the farewell short.
func (c *Client) owe(farewell <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.owed = append(slices.DeleteFunc(c.owed, func(done <-chan struct{}) bool { return !isOpen(done) }), farewell)
}

// awaitOwed waits for those farewells, up to farewellTime or the end of ctx, and forgets them.
func (c *Client) awaitOwed(ctx context.Context) {
	c.mu.Lock()
	owed := c.owed
	c.owed = nil
	c.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, farewellTime)
	defer cancel()
	for _, done := range owed {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}
