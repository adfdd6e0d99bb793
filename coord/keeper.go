package coord

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"github.com/coord-kv/coord/coord/internal/background"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// Keeper runs work that outlives a session: when a session is lost, it opens a new one and starts the work again. The
// functions Keep of the packages discovery, group, election, queue and shard take one. A Keeper
// needs no closing, and is safe for concurrent use.
type Keeper struct {
	c      *Client
	report func(error)
	opts   []SessionOption
}

// Keeper returns a Keeper whose sessions have these options.
//
// report may be nil. It gets nil each time the work has what it needs, such as its registration. It gets the reason when a gap
// begins, and when the gap continues for another reason, such as a limit that has refused the next
// session for 10 s. A gap also begins if the first session isn't open after 10 s. The goroutine
// that has called Run calls report.
func (c *Client) Keeper(report func(gap error), opts ...SessionOption) *Keeper {
	if report == nil {
		report = func(error) {}
	}
	return &Keeper{c, report, slices.Clone(opts)}
}

// Run opens a session and calls work, whose context ends with ctx and with the session. work calls ready when it has taken
// what it needs, which ends a gap. When work returns, Run closes the session.
//
// Run begins again, after a random pause of up to 2 s, in these cases:
//
//   - The session was lost, or work has closed it, whatever work has returned.
//   - work has failed with ErrSessionExpired or ErrClusterChanged. After a restore, the Client may reconnect later than the new
//     session, and a call of the Client then gets the latter.
//   - work has failed with ErrNodeExists, ErrQuotaExceeded or ErrNoSpace before it has called ready.
//
// Otherwise Run returns the cause of ctx if that has ended, or the result of work, or the reason why no session can be opened,
// such as ErrUnauthenticated, ErrClosed or the end of ctx. It waits for the end of any outage. Each call has sessions of its
// own. A new one ends the previous one, if the cluster still has that. So if [Session.Close] has
// kept a session for a function, Run begins again only when that function has returned.
func (k *Keeper) Run(ctx context.Context, work func(ctx context.Context, s *Session, ready func()) error) error {
	opts := append(slices.Clone(k.opts), successors())
	var gap error // the last reported reason; nil if there is no gap
	for failures := 1; ; failures++ {
		limited, cancel := context.WithTimeout(ctx, dialLimit)
		s, err := k.c.Session(limited, opts...)
		cancel()
		again, held := errors.Is(err, context.DeadlineExceeded), false
		if err == nil {
			s.e.onGap = func(why error) {
				gap = why
				k.report(gap)
			}
			again, err = k.c.use(ctx, s, work, func() {
				if !held {
					held = true
					gap = nil
					failures = 1
					k.report(nil)
				}
			})
			again = again || (!held && (errors.Is(err, ErrNodeExists) || errors.Is(err, ErrQuotaExceeded) || errors.Is(err, ErrNoSpace)))
		}
		switch {
		case ctx.Err() != nil && s == nil:
			return err // it wraps the cause, and says why no member has answered
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case !again:
			return err
		case k.c.ending():
			return ErrClosed
		case gap == nil || limitIn(err) != limitIn(gap) || (s != nil && codeOf(err) != codeOf(gap)):
			gap = err
			k.report(gap)
		}
		if s != nil { // it may be kept for a function, and the next session would end it
			select {
			case <-s.e.life.Done():
			case <-k.c.e.life.Done():
			case <-ctx.Done():
			}
		}
		ended := wakeup.Sleep(ctx, backoff(failures, backoffCap, k.c.cfg.float))
		if ended != nil && s == nil && errors.Is(err, ended) {
			return err // it also says why no session was opened
		}
		if ended != nil {
			return ended
		}
	}
}

// successors returns an option with which each session ends the one before it. They all have the same secret, because the
// client can't know whether an attempt without a response has opened a session.
func successors() SessionOption {
	identity := "keeper " + rand.Text()
	var secret []byte
	return sessionOption(func(o *frame.Open) {
		if secret == nil {
			secret = o.Secret
		}
		o.Identity, o.Secret = cmp.Or(o.Identity, identity), secret
	})
}

// use calls work, and closes the session. If the session was lost, the error is the reason.
func (c *Client) use(ctx context.Context, s *Session, work func(context.Context, *Session, func()) error, ready func()) (lost bool, err error) {
	late, stop := background.Graced(ctx)
	defer stop()
	defer func() {
		if background.Wait(late, s.Conn()) == nil {
			if s.Close(ctx) != nil {
				c.owe((*s.sendOff)())
			}
		} else if !s.e.keepForFunctions(s.endLate) { // a call of work has already waited for the cluster in vain
			s.e.close()
			c.owe((*s.sendOff)())
		}
	}()
	within, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(s.Context(), func() { cancel(context.Cause(s.Context())) })()
	err = work(within, s, ready)
	state := s.State()
	switch {
	case state.Phase != Lost:
		return errors.Is(err, ErrSessionExpired) || errors.Is(err, ErrClusterChanged), err
	case state.Err == ErrClosed && err != nil: // the reason why work has closed it
		return true, err
	}
	return true, state.Err
}

// limitIn returns the kind of limit that is the reason of err, or "". The code doesn't tell: a
// session that isn't opened is a timeout, whether in an outage or at a limit.
func limitIn(err error) endpoint.Failure {
	switch f := endpoint.FailureOf(err); f {
	case endpoint.AccountLimit, endpoint.Limit, endpoint.Full:
		return f
	}
	return ""
}

func codeOf(err error) op.Code {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return op.OK
}
