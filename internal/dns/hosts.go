package dns

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/miekg/dns"
)

const (
	lookupTime = 2 * time.Second
	lookupWait = time.Second // maximum time that a query waits for a host name; after that, the response doesn't have the host
	hostTime   = 10 * time.Second
	retryTime  = time.Second // instead of hostTime, if the resolver has failed
	maxHosts   = 10_000
)

// lookup resolves a host name, like net.Resolver.LookupNetIP.
type lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)

// hosts caches the addresses of instances that are registered with a host name.
type hosts struct {
	lookup lookup
	mu     sync.Mutex
	known  map[string]*hostEntry
}

// hostEntry is a cached host name.
type hostEntry struct {
	asked  time.Time
	before []netip.Addr  // addresses of the previous entry, which are used until the new ones are known
	done   chan struct{} // closed when addrs and failed are set
	addrs  []netip.Addr
	failed bool // the resolver gave no answer, so addrs is the same as before
}

// ask starts to resolve a host name, unless that was done recently. It doesn't resolve names in this zone, because the
// resolver may ask this server for them.
func (h *hosts) ask(name string) *hostEntry {
	h.mu.Lock()
	defer h.mu.Unlock()
	old := h.known[name]
	if old != nil && time.Since(old.asked) < old.lifetime() {
		return old
	}
	e := &hostEntry{asked: time.Now(), done: make(chan struct{})}
	if old != nil {
		e.before = old.now()
	}
	if h.known == nil || len(h.known) >= maxHosts {
		h.known = map[string]*hostEntry{}
	}
	h.known[name] = e
	if dns.IsSubDomain(zone, dns.Fqdn(name)) {
		close(e.done)
		return e
	}
	go func() {
		defer close(e.done)
		ctx, cancel := context.WithTimeout(context.Background(), lookupTime)
		defer cancel()
		var err error
		e.addrs, err = h.lookup(ctx, "ip", name)
		if answer, ok := errors.AsType[*net.DNSError](err); err != nil && (!ok || !answer.IsNotFound) {
			e.addrs, e.failed = e.before, true
		}
	}()
	return e
}

// lifetime returns how long the entry is used before the name is resolved again.
func (e *hostEntry) lifetime() time.Duration {
	select {
	case <-e.done:
		if e.failed {
			return retryTime
		}
	default:
	}
	return hostTime
}

// now returns the known addresses without waiting.
func (e *hostEntry) now() []netip.Addr {
	select {
	case <-e.done:
		return e.addrs
	default:
		return e.before
	}
}

// addresses waits for the lookup of a host that has no addresses yet. known is false if the
// resolver has failed, or hasn't answered before ctx ended.
func (e *hostEntry) addresses(ctx context.Context) (addrs []netip.Addr, known bool) {
	select {
	case <-e.done:
	case <-ctx.Done():
	}

	select {
	case <-e.done: // also if ctx has ended too
		return e.addrs, !e.failed
	default:
		return nil, false
	}
}
