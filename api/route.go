package api

import (
	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/api/ws"
)

// route is a route of package spec with the function that serves its requests.
type route struct {
	spec    *spec.Info
	label   string // in metrics and the log; it decides nothing
	traits  trait
	body    bodyKind
	serve   func(*call) error
	message ws.Message // nil if WebSocket clients can't send this request
}

// A trait says how a route's requests differ from ordinary ones. Traits are combined with |.
type trait uint16

const (
	// withoutState lets a route answer while the member has no state. Operators need such routes most
	// when there is no leader. A keep-alive is then refused at once, in time to try another member.
	withoutState trait = 1 << iota
	// lasts is for requests that may wait for a long time, or hold something. They end when their
	// caller loses its rights.
	lasts
	// noRequestLimit exempts from Limits.Requests what may wait long, or must always be answered.
	noRequestLimit
	// noRateLimit exempts from an account's rate what keeps something alive or ends it.
	noRateLimit
	// passesOverload lets requests through at the limits on connections, requests and bodies. It is
	// for probes, keep-alives, releases, and the operator's requests about members, limits, quotas
	// and access. Refusing those would restart members, end sessions, and prolong the overload.
	passesOverload
	// isProbe is for health checks. They may have any Host header, and don't wait for memory.
	isProbe
	// keepsAlive is for keep-alives and renewals. They don't count in the search for busy writers.
	keepsAlive
	// endsGrant is for releases. A client that repeats failing ones is slowed; see slowFailure.
	endsGrant
	// mayFinish is for writes that may be releases, which only their operation shows; see throttle.
	// The route must write only through proposeWithKey.
	mayFinish
	// ignoresKey lets a write accept an Idempotency-Key that has no effect. That is safe only if a
	// repetition changes nothing more.
	ignoresKey
	// ignoresWriteHeaders skips the check of all headers of writes, if a refusal would end a session.
	ignoresWriteHeaders
)

// with returns the route with further traits.
func (rt route) with(t trait) route {
	rt.traits |= t
	return rt
}

// has reports whether the route has all of these traits.
func (rt *route) has(t trait) bool { return rt.traits&t == t }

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

// newRoute returns a route that reads the parameters of a request into a new structure, and passes
// it to serve.
func newRoute(i *spec.Info, metric string, newIn func() any, serve func(c *call, in any) error) route {
	b := bind.NewBinding(i)
	rt := route{label: metric, spec: i}
	if i.Waits() {
		rt.traits = lasts | noRequestLimit
	} else if i.Event != "" {
		rt.traits = lasts
	}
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
