package coord

import (
	"context"
	"maps"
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
	names      *nameCache                                // nil if the dialer resolves names
	float      func() float64                            // random, in [0, 1)
	proxy      func(endpoint.Endpoint) (*url.URL, error) // may be nil
	orDirect   bool                                      // after all proxies, try their endpoints directly

	mu      sync.Mutex
	learned []endpoint.Endpoint
	failed  map[string]time.Time // when addresses have failed

	// From the comparison of clusters.
	dropped []endpoint.Endpoint // they belong to another cluster, and are never used
	unheard []endpoint.Endpoint // their cluster is unknown, so they come last

	// For requests of Ask.
	first  int  // index of the configured endpoint to begin with
	proven bool // it has answered
	silent bool // a request has timed out since the last answer

	silentAt time.Time // when silent was last set
}

// avoidTime is how long an address comes last after a failure. Without a limit, a member that has
// restarted would get no new connections.
const avoidTime = time.Minute

// restrict records the result of the comparison of clusters.
func (f *endpointSet) restrict(dropped, unheard []endpoint.Endpoint) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.dropped, f.unheard = dropped, unheard
	heard := func(e endpoint.Endpoint) bool { return !slices.Contains(dropped, e) && !slices.Contains(unheard, e) }
	if i := slices.IndexFunc(f.configured, heard); i >= 0 {
		f.first, f.proven = i, true
	}
}

func (f *endpointSet) isDropped(t target) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Contains(f.dropped, t.Endpoint)
}

// unheardLast compares two endpoints for sorting. The caller holds f.mu.
func (f *endpointSet) unheardLast(a, b endpoint.Endpoint) int {
	return min(slices.Index(f.unheard, a), 0) - min(slices.Index(f.unheard, b), 0)
}

// ranked returns the configured endpoints in use, beginning with the one that answered last.
func (f *endpointSet) ranked() []endpoint.Endpoint {
	f.mu.Lock()
	defer f.mu.Unlock()
	list := slices.Concat(f.configured[f.first:], f.configured[:f.first])
	slices.SortStableFunc(list[1:], f.unheardLast)
	return slices.DeleteFunc(list, func(e endpoint.Endpoint) bool { return slices.Contains(f.dropped, e) })
}

// unsure reports whether a request might go to a silent member, although there is a choice.
func (f *endpointSet) unsure(ctx context.Context) bool {
	f.mu.Lock()
	proven, silent := f.proven, f.silent
	f.mu.Unlock()

	switch e := f.configured[0]; {
	case proven:
		return false
	case !f.single():
		return len(f.configured) > 1
	default:
		return silent || (e.Host != "localhost" && len(f.addresses(ctx, e)) > 1)
	}
}

// single reports whether there is one configured endpoint, which may lead to several members.
func (f *endpointSet) single() bool { return len(f.configured) == 1 && f.configured[0].Socket == "" }

func (f *endpointSet) answered(e endpoint.Endpoint) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.first = slices.Index(f.configured, e)
	f.proven, f.silent = true, false
}

// timedOut makes the next request begin with another endpoint than e.
func (f *endpointSet) timedOut(e endpoint.Endpoint) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.configured[f.first] != e {
		return
	}
	f.first = (f.first + 1) % len(f.configured)
	for slices.Contains(f.dropped, f.configured[f.first]) {
		f.first = (f.first + 1) % len(f.configured)
	}

	// On a slow link, a probe before each request would make each one time out.
	if time.Since(f.silentAt) > avoidTime {
		f.silentAt = time.Now()
		f.proven, f.silent = false, true
	}
}

// avoid records that an address has failed.
func (f *endpointSet) avoid(addr string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failed == nil {
		f.failed = map[string]time.Time{}
	}
	f.failed[addr] = time.Now()
}

// trust records that an address works.
func (f *endpointSet) trust(addr string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.failed, addr)
}

// failedLast moves the addresses that have failed to the end, in the order of their failures.
func (f *endpointSet) failedLast(all []target) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.failed, func(_ string, at time.Time) bool { return time.Since(at) > avoidTime })
	slices.SortStableFunc(all, func(a, b target) int { return f.failed[a.addr].Compare(f.failed[b.addr]) })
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
// that clients spread over the members. Addresses that have failed follow, and failed is the last.
// Names are resolved again each time, because a member can move.
func (f *endpointSet) round(ctx context.Context, failed string) []target {
	each, n := f.resolve(ctx, f.known()), len(f.configured)
	all := append(f.shuffled(slices.Concat(each[:n]...)), f.shuffled(slices.Concat(each[n:]...))...)
	all = slices.DeleteFunc(all, f.isDropped)
	f.mu.Lock()
	slices.SortStableFunc(all, func(a, b target) int { return f.unheardLast(a.Endpoint, b.Endpoint) })
	f.mu.Unlock()
	f.failedLast(all)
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

func (f *endpointSet) known() []endpoint.Endpoint {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Concat(f.configured, f.learned)
}

// resolve returns the addresses of each endpoint. It waits for a slow name only while it has no
// address at all. The late answer serves the next round.
func (f *endpointSet) resolve(ctx context.Context, list []endpoint.Endpoint) [][]target {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	limit := time.Now().Add(lookupTime)
	hurry := sync.OnceFunc(func() { time.AfterFunc(time.Until(limit), cancel) })

	each := make([][]target, len(list))
	var lookups sync.WaitGroup
	for i, e := range list {
		lookups.Go(func() {
			each[i] = f.addresses(ctx, e)
			if each[i][0].err == nil {
				hurry()
			}
		})
	}
	lookups.Wait()
	return each
}

// addresses returns at least one target.
func (f *endpointSet) addresses(ctx context.Context, e endpoint.Endpoint) (all []target) {
	t, named := f.route(e)
	if !named {
		return []target{t}
	}

	addrs, err := f.names.resolve(ctx, e.Host)
	if len(addrs) == 0 {
		return []target{{Endpoint: e, err: err}}
	}
	for _, a := range addrs {
		all = append(all, target{Endpoint: e, addr: net.JoinHostPort(a, e.Port)})
	}
	return all
}

// route returns the way to an endpoint, and whether it has a name that no proxy or dialer resolves.
func (f *endpointSet) route(e endpoint.Endpoint) (t target, named bool) {
	t = target{Endpoint: e, addr: e.Authority()}
	if f.proxy != nil {
		t.proxy, t.err = f.proxy(e)
	}
	if t.err != nil && f.orDirect {
		t.proxy, t.err = nil, nil
	}

	direct := t.proxy == nil && t.err == nil && e.Socket == ""
	return t, direct && f.names != nil && net.ParseIP(e.Host) == nil
}

// followNames has all names looked up in the background, so that there are answers when DNS fails.
func (f *endpointSet) followNames() {
	if f.names == nil {
		return
	}
	for _, e := range f.known() {
		if _, named := f.route(e); named {
			f.names.follow(e.Host)
		}
	}
}

func (f *endpointSet) shuffled(all []target) []target {
	for i := len(all) - 1; i > 0; i-- {
		j := int(f.float() * float64(i+1))
		all[i], all[j] = all[j], all[i]
	}
	return all
}
