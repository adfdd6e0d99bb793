package api

import (
	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/api/ws"
)

// route is a route of package spec with the function that serves its requests.
type route struct {
	spec        *spec.Info
	name        string // in metrics
	body        bodyKind
	serve       func(*call) error
	message     ws.Message // nil if WebSocket clients can't send this request
	needsState  bool       // it waits while the member has no state; see awaitState
	uncounted   bool       // Limits.Requests doesn't count it, because it may wait for a long time or must always be answered
	lasts       bool       // it may wait for a long time, or hold something
	unthrottled bool       // the rate of an account doesn't apply, because it keeps something alive or ends it
	releases    bool       // see releasing
	mayFinish   bool       // see call.throttle
	vital       bool       // see isVital
	ignoresKey  bool       // see ignoringKey
	unchecked   bool       // see keepingAlive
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
		rt.vital = isVital(&rt)
		all[rt.spec] = &rt
	}
	return all
}

func uncounted(rt route) route {
	rt.uncounted = true
	return rt
}

// stateless lets a route answer while the member has no state. Operators need such routes most when there is no leader.
func stateless(rt route) route {
	rt.needsState = false
	return rt
}

func stateful(rt route) route {
	rt.needsState = true
	return rt
}

func unthrottled(rt route) route {
	rt.unthrottled = true
	return rt
}

// releasing marks a route that ends a grant. It is vital, and passes the rate; see slowFailure.
func releasing(rt route) route {
	rt.releases = true
	return unthrottled(rt)
}

// mayFinish is for a route that writes only through proposeWithKey.
func mayFinish(rt route) route {
	rt.mayFinish = true
	return rt
}

// ignoringKey lets a write accept an Idempotency-Key that has no effect. That is safe only if a repetition changes nothing more.
func ignoringKey(rt route) route {
	rt.ignoresKey = true
	return rt
}

// keepingAlive exempts a keep-alive from limits, and from the check of the headers of writes: a refusal would end a session.
func keepingAlive(rt route) route {
	rt.uncounted = true
	rt.unthrottled = true
	rt.unchecked = true
	return stateless(rt) // a member without a state refuses at once, so that the client has time to try another one
}

// newRoute returns a route that reads the parameters of a request into a new structure, and passes it to serve.
func newRoute(i *spec.Info, metric string, newIn func() any, serve func(c *call, in any) error) route {
	b := bind.NewBinding(i)
	rt := route{name: metric, spec: i, needsState: true, uncounted: i.Waits(), lasts: i.Waits() || i.Event != ""}
	if i.Data != "" {
		rt.body = rawBody
	} else if len(b.Body) > 0 {
		rt.body = jsonBody
	}
	rt.serve = func(c *call) error {
		in := newIn()
		if err := c.bind(in, &b); err != nil {
			return err
		}
		return serve(c, in)
	}
	return rt
}

// bind fills the structure that in points to with the parameters of the request.
func (c *call) bind(in any, b *bind.Binding) error {
	if x, ok := in.(acquiring); ok {
		x.Claiming().OwnSession = c.header("Coord-Session") != ""
	}
	err := b.Read(in, c.arg, &c.q, c.body)
	if x, ok := in.(interface{ Acting() *spec.Actor }); ok && err == nil {
		x.Acting().By, err = c.actor(x.Acting().By)
	}
	return err
}
