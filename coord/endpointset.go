package coord

import (
	"context"
	"math/rand/v2"
	"net"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

// target is one address to try.
type target struct {
	endpoint.Endpoint
	addr  string   // host:port to dial
	err   error    // set if there is no addr, because the name can't be resolved
	proxy *url.URL // nil for a direct connection
}

// maxLearned is the maximum number of endpoints that are learned from members.
const maxLearned = 16

// endpointSet has the endpoints of members. The connections of a Client share it.
type endpointSet struct {
	configured []endpoint.Endpoint
	lookup     func(ctx context.Context, host string) ([]string, error) // nil if the dialer resolves names
	float      func() float64                                           // random, in [0, 1)
	proxy      func(endpoint.Endpoint) (*url.URL, error)                // may be nil
	orDirect   bool                                                     // after all proxies, try their endpoints directly

	mu      sync.Mutex
	learned []endpoint.Endpoint
	last    endpoint.Endpoint // last one that answered a request of Ask
}

// ranked returns the configured endpoints, beginning with the one that answered last.
func (f *endpointSet) ranked() []endpoint.Endpoint {
	f.mu.Lock()
	defer f.mu.Unlock()
	i := max(slices.Index(f.configured, f.last), 0)
	return slices.Concat(f.configured[i:], f.configured[:i])
}

// unknown reports whether no endpoint has answered a request yet.
func (f *endpointSet) unknown() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.last == endpoint.Endpoint{}
}

// several reports whether more than one endpoint is known.
func (f *endpointSet) several() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.configured)+len(f.learned) > 1
}

func (f *endpointSet) answered(e endpoint.Endpoint) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.last = e
}

// learn adds endpoints of other members that a member has sent. They are tried after the configured ones. If those use
// TLS, learn ignores endpoints without TLS, because learned endpoints get the credentials too. A client of an
// administration socket stays there, because it has no rights elsewhere.
func (f *endpointSet) learn(urls []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, u := range urls {
		e, err := endpoint.Parse(u, f.configured[0].Secure)
		known := slices.Contains(f.configured, e) || slices.Contains(f.learned, e)
		if err != nil || known || e.Socket != "" || f.configured[0].Socket != "" || (f.configured[0].Secure && !e.Secure) || len(f.learned) == maxLearned {
			continue
		}
		f.learned = append(f.learned, e)
	}
}

// round returns every address to try: the configured ones, then the learned ones. Both groups are in random order, so
// that clients spread over the members. The address that failed last is at the end. Names are resolved again each time,
// because a member can move.
func (f *endpointSet) round(ctx context.Context, failed string) []target {
	f.mu.Lock()
	learned := slices.Clone(f.learned)
	f.mu.Unlock()
	all := append(f.shuffled(f.resolve(ctx, f.configured)), f.shuffled(f.resolve(ctx, learned))...)
	slices.SortStableFunc(all, func(a, b target) int { return last(a, failed) - last(b, failed) })
	for _, t := range all {
		if t.proxy != nil && f.orDirect {
			all = append(all, target{Endpoint: t.Endpoint, addr: t.addr})
		}
	}
	return all
}

func last(t target, failed string) int {
	if t.addr == failed {
		return 1
	}
	return 0
}

func (f *endpointSet) resolve(ctx context.Context, list []endpoint.Endpoint) []target {
	var all []target
	for _, e := range list {
		t := target{Endpoint: e, addr: e.Authority()}
		if f.proxy != nil {
			t.proxy, t.err = f.proxy(e)
		}
		if t.err != nil && f.orDirect {
			t.proxy, t.err = nil, nil
		}
		if t.proxy != nil || t.err != nil || f.lookup == nil || net.ParseIP(e.Host) != nil {
			all = append(all, t)
			continue
		}
		addrs, err := f.lookup(ctx, e.Host)
		if err != nil {
			all = append(all, target{Endpoint: e, err: err})
		}
		for _, a := range addrs {
			all = append(all, target{Endpoint: e, addr: net.JoinHostPort(a, e.Port)})
		}
	}
	return all
}

func (f *endpointSet) shuffled(all []target) []target {
	for i := len(all) - 1; i > 0; i-- {
		j := int(f.float() * float64(i+1))
		all[i], all[j] = all[j], all[i]
	}
	return all
}

const (
	backoffBase = 25 * time.Millisecond
	backoffCap  = 2 * time.Second
	firstPause  = 10 * time.Millisecond // limit before the first new attempt to connect, because another member can usually serve
)

// backoff returns how long to wait before the next attempt. failures is the number of failures so far, at least 1. The
// time is random, from zero to a maximum that doubles with each failure ("full jitter"), so that clients that failed
// together don't return together.
func backoff(failures int, limit time.Duration, float func() float64) time.Duration {
	most := min(backoffBase<<min(failures, 16), backoffCap, limit)
	return time.Duration(float() * float64(most))
}

func randomFloat() float64 { return rand.Float64() }
