package dns

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/miekg/dns"
)

const (
	lookupTime = 2 * time.Second
	lookupWait = time.Second // maximum time that a query waits for a host name; after that, the response doesn't have the host
	hostTime   = 10 * time.Second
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
	done   chan struct{} // closed when addrs is set
	addrs  []netip.Addr
}

// ask starts to resolve a host name, unless that was done recently. It doesn't resolve names in this zone, because the
// resolver may ask this server for them.
func (h *hosts) ask(name string) *hostEntry {
	h.mu.Lock()
	defer h.mu.Unlock()
	old := h.known[name]
	if old != nil && time.Since(old.asked) < hostTime {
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
		e.addrs, _ = h.lookup(ctx, "ip", name) // without an answer the host has no addresses
	}()
	return e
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

// addresses returns the addresses of the host, and waits if none are known.
func (e *hostEntry) addresses(ctx context.Context) []netip.Addr {
	if len(e.before) == 0 {
		select {
		case <-e.done:
		case <-ctx.Done():
		}
	}
	return e.now()
}
