package api

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/bind"
	"github.com/coord-kv/coord/internal/handler"
	"github.com/coord-kv/coord/internal/ws"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// route is a route of package spec with the function that serves its requests.
type route struct {
	spec        *spec.Info
	name        string // in metrics
	body        bodyKind
	serve       func(*call) error
	message     ws.Message // nil if WebSocket clients can't send this request
	uncounted   bool       // Limits.Requests doesn't count it, because it may wait for a long time or must always be answered
	lasts       bool       // it may wait for a long time, or hold something
	unthrottled bool       // the rate of an account doesn't apply, because it keeps something alive or ends it
}

// bodyKind is the kind of body that the requests of a route have.
type bodyKind uint8

const (
	noBody bodyKind = iota
	rawBody
	jsonBody
)

// newMessages returns the requests that WebSocket clients can send, by the names of their messages.
func newMessages(routes []route) map[string]ws.Message {
	all := map[string]ws.Message{}
	for _, rt := range routes {
		if rt.message != nil && rt.spec.Message != "" {
			all[rt.spec.Message] = rt.message
		}
	}
	return all
}

func bySpec(routes []route) map[*spec.Info]*route {
	all := map[*spec.Info]*route{}
	for _, rt := range routes {
		all[rt.spec] = &rt
	}
	return all
}

func uncounted(rt route) route {
	rt.uncounted = true
	return rt
}

func unthrottled(rt route) route {
	rt.unthrottled = true
	return rt
}

// The functions below make routes of the server. Each takes the description of a route in package spec, and a function
// that answers its requests.

// newRoute returns a route without its function serve.
func newRoute(i *spec.Info, metric string) route {
	rt := route{name: metric, spec: i, uncounted: i.Waits(), lasts: i.Waits() || i.Event != ""}
	if i.Data != "" {
		rt.body = rawBody
	} else if len(bind.NewBinding(i).Body) > 0 {
		rt.body = jsonBody
	}
	return rt
}

// connected returns a route whose requests f answers, with a connection that connect returns.
func connected[In, Out any, X interface{ close() }](
	r spec.Route[In, Out], metric string, connect func(*call) (X, error), f func(context.Context, X, *In) (*Out, error),
) route {
	return native(r, metric, func(c *call, in *In) error {
		x, err := connect(c)
		if err != nil {
			return err
		}
		defer x.close()
		ctx, cancel := c.withTimeout()
		defer cancel()
		out, err := f(ctx, x, in)
		if err != nil {
			return err
		}
		if made, ok := any(out).(interface{ URL() string }); ok {
			c.w.Header()["Location"] = []string{made.URL()}
		}
		c.respondJSON(r.Status, out)
		return nil
	})
}

// handle returns a route for requests that read one state, or write. connect is (*call).reading, writing or writingOnce.
func handle[In, Out any](
	r spec.Route[In, Out], metric string, connect func(*call) (*requestConn, error),
	f func(context.Context, handler.Request, *In) (*Out, error),
) route {
	return connected(r, metric, connect, func(ctx context.Context, x *requestConn, in *In) (*Out, error) { return f(ctx, x, in) })
}

// act returns a route for requests about something that belongs to sessions, such as a lock. connect is (*call).owner or
// anonymous.
func act[In, Out any](
	r spec.Route[In, Out], metric string, connect func(*call) (*sessionConn, error),
	f func(context.Context, handler.Session, *In) (*Out, error),
) route {
	return connected(r, metric, connect, func(ctx context.Context, x *sessionConn, in *In) (*Out, error) { return f(ctx, x, in) })
}

// native returns a route whose function f writes the answer itself, for answers that the other functions in this file can't give.
func native[In, Out any](r spec.Route[In, Out], metric string, f func(*call, *In) error) route {
	b, rt := bind.NewBinding(r.Info), newRoute(r.Info, metric)
	rt.serve = func(c *call) error {
		in := new(In)
		if err := c.bind(in, &b); err != nil {
			return err
		}
		return f(c, in)
	}
	return rt
}

// bind fills the structure that in points to with the parameters of the request.
func (c *call) bind(in any, b *bind.Binding) error {
	if x, ok := in.(claiming); ok {
		x.Claiming().OwnSession = c.header("Coord-Session") != ""
	}
	err := b.Read(in, c.arg, &c.q, c.body)
	if x, ok := in.(interface{ Acting() *spec.Actor }); ok && err == nil {
		x.Acting().By, err = c.actor(x.Acting().By)
	}
	return err
}

// local is native for requests without a session or a consistency level. It refuses invalid parameters before it calls f.
func local[In, Out any](r spec.Route[In, Out], metric string, f func(*call, *In) error) route {
	return native(r, metric, func(c *call, in *In) error {
		if err := c.q.Done(); err != nil {
			return err
		}
		return f(c, in)
	})
}

// poll returns a route that answers with a state. With ?since, it first waits until something that filter matches has changed
// since then, or until the wait is over.
func poll[In, Out any](
	r spec.Route[In, Out], metric string, filter func(*In) (watch.Filter, error),
	f func(context.Context, handler.Request, *In) (*Out, error),
) route {
	return native(r, metric, func(c *call, in *In) error {
		of, err := filter(in)
		if err != nil {
			return err
		}
		x, err := c.pollReading(of, any(in).(polling).Polling())
		if err != nil {
			return err
		}
		out, err := f(c.r.Context(), x, in)
		if err != nil {
			return err
		}
		c.respondJSON(r.Status, out)
		return nil
	})
}

// polling is implemented by the parameters of requests that can wait for a change.
type polling interface {
	Polling() *spec.Poll
}

// observe returns a route that waits in until, as long as the request allows, and then answers with the result of show.
func observe[In, Out any](
	r spec.Route[In, Out], metric string,
	until func(context.Context, handler.Session, *In) error, show func(context.Context, handler.Session, *In) (*Out, error),
) route {
	return native(r, metric, func(c *call, in *In) error {
		x, err := c.anonymous()
		if err != nil {
			return err
		}
		defer x.close()
		if p := any(in).(observing).Observing(); p != nil {
			if err := c.waitUntil(c.waitFor(p, r.Wait), func(ctx context.Context) error { return until(ctx, x, in) }); err != nil {
				return err
			}
		}
		ctx, cancel := c.withTimeout()
		defer cancel()
		out, err := show(ctx, x, in)
		if err != nil {
			return err
		}
		c.respondJSON(r.Status, out)
		return nil
	})
}

// observing is implemented by the parameters of requests that wait for a change.
type observing interface {
	Observing() *spec.Patience
}

// waitUntil waits until f returns, the time is over, or this member shuts down. The last two are no errors.
func (c *call) waitUntil(wait time.Duration, f func(context.Context) error) error {
	if wait == 0 {
		return nil
	}
	return c.long(func() error {
		ctx, cancel := c.within(wait)
		defer cancel()
		if err := f(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, &op.Error{Code: op.Draining}) {
			return err
		}
		return nil
	})
}

// inSession is act for requests that WebSocket clients can send too.
func inSession[In, Out any](
	r spec.Route[In, Out], metric string, f func(context.Context, handler.Claimant, *In) (*Out, error),
) route {
	rt := act(r, metric, (*call).owner, func(ctx context.Context, x handler.Session, in *In) (*Out, error) { return f(ctx, x, in) })
	return onSocket(rt, r, f)
}

// onSocket adds the WebSocket message with the same parameters to a route. f answers the message.
func onSocket[In, Out any](
	rt route, r spec.Route[In, Out], f func(context.Context, handler.Claimant, *In) (*Out, error),
) route {
	rt.message = ws.NewMessage(r.Info, func(ctx context.Context, x handler.Claimant, in *In) (any, *handler.Held, error) {
		out, err := f(ctx, x, in)
		return out, nil, err
	})
	return rt
}

// claim returns a route that waits for something, such as a lock, and holds it for the session, or with ?hold until the
// connection ends.
func claim[In, Out any](
	r spec.Route[In, Out], metric string, f func(context.Context, handler.Claimant, *In) (*Out, *handler.Held, error),
) route {
	rt := native(r, metric, func(c *call, in *In) error {
		_, dir, err := any(in).(named).Dir()
		if err != nil {
			return err
		}
		p, wait := any(in).(claiming).Claiming(), c.s.limits.RequestTimeout
		if o, ok := any(in).(observing); ok {
			if wait = r.Wait; p.Hold {
				wait = handler.AsLongAsConnected
			}
			wait = c.waitFor(o.Observing(), wait)
			o.Observing().Wait = &wait
		}
		x, err := c.join(dir, p.TTL)
		if err != nil {
			return err
		}
		defer x.close()
		ctx, cancel := c.within(wait)
		defer cancel()
		w := &heldStream{sessionConn: x, dir: dir, hold: p.Hold}
		return c.long(func() error {
			out, h, err := f(ctx, w, in)
			if err != nil {
				return w.failed(err)
			}
			if r.Location {
				c.w.Header()["Location"] = []string{r.URL(strings.Split(c.arg, "/")...)}
			}
			return w.got(r.Event, out, h)
		})
	})
	rt.message = ws.NewMessage(r.Info, func(ctx context.Context, x handler.Claimant, in *In) (any, *handler.Held, error) {
		return f(ctx, x, in)
	})
	return rt
}

// named is implemented by the parameters of requests about something that has a directory, such as a lock.
type named interface {
	Dir() (name, dir string, err error)
}

// claiming is implemented by the parameters of requests that wait for something and hold it.
type claiming interface {
	Claiming() *spec.Claim
}
