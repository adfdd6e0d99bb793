package discovery

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/coord/internal/following"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/discovery"
)

// ErrNoInstance is the error if a service has no usable instance.
var ErrNoInstance = errors.New("no usable instance")

// failurePause is the time for which an instance isn't picked after a failure, if there are others.
const failurePause = 5 * time.Second

// Balancer picks the usable instances of a service in turn; see InUse. With its first use, it starts to follow the
// service, with one goroutine and one watch. While no member of the cluster can be reached, it uses the last known
// instances, and the State of its Client or Session is Suspended. It is safe for concurrent use.
type Balancer struct {
	c       Source
	service string
	opts    []Option

	begin sync.Once
	ctx   context.Context
	end   context.CancelFunc
	done  chan struct{}
	known chan struct{} // closed when the instances are known, or the service can't be followed

	mu     sync.Mutex
	list   []*Instance          // usable instances
	turn   int                  // number of picks
	failed map[string]time.Time // by HostPort: until when a failed instance isn't picked
	err    error                // why the service can't be followed; nil if it can
}

// NewBalancer returns a Balancer for a service. The options select instances.
func NewBalancer(c Source, service string, opts ...Option) *Balancer {
	b := &Balancer{
		c: c, service: service, opts: slices.Clone(opts), done: make(chan struct{}), known: make(chan struct{}),
		failed: make(map[string]time.Time),
	}
	b.ctx, b.end = context.WithCancel(context.Background())
	return b
}

// Close stops following the service, and waits until all goroutines of the Balancer have ended.
func (b *Balancer) Close() {
	b.end()
	b.begin.Do(func() { b.follow() })
	<-b.done
}

func (b *Balancer) follow() {
	defer close(b.done)
	knows := sync.OnceFunc(func() { close(b.known) })
	defer knows()
	for {
		for list, err := range watchAs(b.ctx, b.c, b.service, b.opts, usable) {
			b.take(list, err)
			knows()
		}
		if b.ctx.Err() != nil || b.c.Conn().Context().Err() != nil {
			return
		}
		wakeup.Sleep(b.ctx, time.Second) // a cause such as a missing right may go away
	}
}

func (b *Balancer) take(list []*Instance, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.err = err
	if err != nil {
		return
	}
	b.list = list
	clear(b.failed)
}

// InUse returns the usable instances: those that are Passing, or if there are none, those with a Warning.
func InUse(list []Instance) []Instance {
	return discovery.InUse(slices.Clone(list), func(x Instance) discovery.Status { return discovery.Status(x.Status) })
}

func usable(list []*Instance) []*Instance {
	return discovery.InUse(list, func(x *Instance) discovery.Status { return discovery.Status(x.Status) })
}

// awaitInstances waits for the first result of the watch.
func (b *Balancer) awaitInstances(ctx context.Context) (err error) {
	select {
	case <-b.known:
		return nil
	default:
	}

	ctx, end := recipe.Trace(ctx, b.c.Conn(), "discovery", b.service)
	select {
	case <-b.known:
	case <-ctx.Done():
		why := following.Explain(b.c.Conn())
		err = fmt.Errorf("discovery: the instances of %s are not known yet: %w%s", b.service, ctx.Err(), why)
	}
	end(err)
	return err
}

// Pick returns the next instance. The first call waits until the instances are known. The error is
// ErrNoInstance if there is no usable instance. While the service can't be read, for example
// without the right, the error says why.
func (b *Balancer) Pick(ctx context.Context) (Instance, error) {
	b.begin.Do(func() { go b.follow() })
	if err := b.awaitInstances(ctx); err != nil {
		return Instance{}, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.err != nil:
		return Instance{}, fmt.Errorf("discovery: couldn't follow the service %s: %w", b.service, b.err)
	case len(b.list) == 0:
		return Instance{}, fmt.Errorf("discovery: the service %s: %w", b.service, ErrNoInstance)
	}
	now := time.Now()
	for range b.list {
		b.turn++
		if x := b.list[b.turn%len(b.list)]; !now.Before(b.failed[x.HostPort()]) {
			return x.clone(), nil
		}
	}
	b.turn++ // all have failed, so try the next one anyway
	return b.list[b.turn%len(b.list)].clone(), nil
}

// Failed reports that an instance couldn't be reached. If there are others, the instance isn't picked for 5 s, or until
// the instances of the service change.
func (b *Balancer) Failed(x Instance) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failed[x.HostPort()] = time.Now().Add(failurePause)
}

func (b *Balancer) size() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.list)
}

// Transport returns an http.RoundTripper that sends each request to the next instance. The host of the URL must be the
// name of the service, without a port, such as http://payments/orders/7. Requests to other hosts go through base
// unchanged, for example after a redirect. If base is nil, it is http.DefaultTransport.
//
// If no connection can be made, the instance can't have received the request, so Transport tries the other instances.
// It waits for a connection for 2 s, or half of the request's remaining time, except at the last instance. An instance
// that fails or doesn't answer a request in time is reported to Failed.
//
// The Host header is the name of the service. With https, the certificates must contain the addresses of the instances.
func (b *Balancer) Transport(base http.RoundTripper) http.RoundTripper {
	if base == nil {
		base = http.DefaultTransport
	}
	return &transport{b, base}
}

type transport struct {
	b    *Balancer
	base http.RoundTripper
}

func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.URL.Host != t.b.service {
		return t.base.RoundTrip(req)
	}
	for tried := 1; ; tried++ {
		x, err := t.b.Pick(req.Context())
		if err != nil {
			if req.Body != nil {
				req.Body.Close()
			}
			return nil, err
		}
		more := tried < t.b.size() && (!hasBody(req) || req.GetBody != nil)
		res, unsent, err := attempt(t.base, directed(req, x), more)
		if err == nil || req.Context().Err() == context.Canceled {
			return res, err
		}
		t.b.Failed(x)
		if !unsent || !more || req.Context().Err() != nil {
			return nil, err
		}
		again, ok := rewound(req)
		if !ok {
			return nil, err
		}
		req = again
	}
}

// directed returns a copy of the request that goes to an instance.
func directed(req *http.Request, x Instance) *http.Request {
	to := new(http.Request)
	*to = *req
	to.URL = new(url.URL)
	*to.URL = *req.URL
	to.URL.Host = x.HostPort()
	if to.Host == "" {
		to.Host = req.URL.Host
	}
	return to
}

func hasBody(req *http.Request) bool { return req.Body != nil && req.Body != http.NoBody }

// rewound returns the request with its original body, or false if the body can't be read again.
func rewound(req *http.Request) (*http.Request, bool) {
	if !hasBody(req) {
		return req, true
	}
	body, err := req.GetBody()
	if err != nil {
		return nil, false
	}
	again := new(http.Request)
	*again = *req
	again.Body = body
	return again, true
}
