package coord

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/op"
)

// An HTTP write with an idempotency key may be sent more than once: by failOver, by sendHedged, and
// by net/http. The refusal of one copy says nothing about the effect of another.

// sentTwice is the error of a write with another copy that may have taken effect.
type sentTwice struct{ error }

func (e sentTwice) Unwrap() error { return e.error }

// markSentTwice returns the error of a request that has another copy without a response.
func markSentTwice(r *Request, err error) error {
	if _, marked := err.(sentTwice); marked || err == nil || r.harmless() || isInvalid(err) {
		return err
	}
	return sentTwice{err}
}

// settles reports whether a final error is the result of r, whatever became of its other copies.
func settles(r *Request, err error) bool {
	e, ok := errors.AsType[*Error](err)
	return (ok && decides(e)) || r.harmless() || isInvalid(err)
}

// decides reports whether the cluster gives e to all copies of a write. With window_full, it may not
// have stored the key, so a late copy can still find room.
func decides(e *Error) bool { return e.Outcome == Decided && e.Code != op.WindowFull }

// isInvalid reports whether a member has found a fault that all copies of the request have.
func isInvalid(err error) bool {
	return fromMember(err) && errcode.Of(codeOf(err)).Status == http.StatusBadRequest
}

// traceReplays sets replayed if net/http tries again after a request has got no response. It does
// so if a used connection breaks, and returns only the last result. Preventing that would make a
// client with a single attempt fail on each connection that a NAT has forgotten.
func traceReplays(ctx context.Context, replayed *atomic.Bool) context.Context {
	var pending atomic.Bool
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		WroteHeaders:         func() { pending.Store(true) },
		GotFirstResponseByte: func() { pending.Store(false) },
		GetConn:              func(string) { replayed.CompareAndSwap(false, pending.Load()) },
	})
}

// windDown returns the context of an attempt, which ends when trying does. If the attempt has a
// connection by then, it gets attemptTime more, because only its response can tell its effect.
func windDown(ctx, trying context.Context) (context.Context, context.CancelFunc) {
	var connected atomic.Bool
	ctx, cancel := context.WithCancelCause(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	}))

	forget := context.AfterFunc(trying, func() {
		if !connected.Load() {
			cancel(nil)
		} else if wakeup.Sleep(ctx, attemptTime) == nil {
			cancel(context.DeadlineExceeded)
		}
	})
	return ctx, func() {
		forget()
		cancel(nil)
	}
}
