package discovery

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

// connectTime is how long an instance may take to accept a connection if another one can be tried. TCP repeats a lost
// first packet after a second.
const connectTime = 2 * time.Second

var errSilent = errors.New("discovery: the instance didn't accept a connection in time")

// attempt sends a request to one instance. unsent reports that the request failed without a connection, so that the
// instance can't have received it. With hurry, the wait for a connection is limited, and leaves half of the request's
// time to other instances.
func attempt(base http.RoundTripper, req *http.Request, hurry bool) (res *http.Response, unsent bool, err error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	var asked, connected atomic.Bool // both stay false if base doesn't support traces
	if hurry {
		limit := connectTime
		if deadline, ok := ctx.Deadline(); ok {
			limit = min(limit, time.Until(deadline)/2)
		}
		defer time.AfterFunc(limit, func() {
			if asked.Load() && !connected.Load() {
				cancel(errSilent)
			}
		}).Stop()
	}
	res, err = base.RoundTrip(req.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { asked.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	})))
	switch {
	case err != nil:
		cancel(nil)
		e, ok := errors.AsType[*net.OpError](err)
		return nil, (ok && e.Op == "dial") || (asked.Load() && !connected.Load()), err
	case res.Body == nil || res.StatusCode == http.StatusSwitchingProtocols: // the caller needs the body's method Write
		cancel(nil)
	default:
		res.Body = responseBody{res.Body, cancel}
	}
	return res, false, nil
}

// responseBody ends the context of its attempt when it is closed.
type responseBody struct {
	io.ReadCloser
	cancel context.CancelCauseFunc
}

func (b responseBody) Close() error {
	defer b.cancel(nil)
	return b.ReadCloser.Close()
}
