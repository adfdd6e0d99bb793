package coord

import (
	"context"
	"net"
	"sync"
	"time"
)

const (
	// lookupTime is how long a connection waits for DNS if it has another address to try.
	lookupTime = 200 * time.Millisecond
	// freshTime is how long an answer replaces another lookup, if its own took longer than that.
	freshTime = 20 * time.Millisecond
	// lookupInterval is the time between two lookups in the background, and the limit of each.
	lookupInterval = time.Minute
	// maxAnswerAge limits the use of an answer, because an address's next owner would get the token.
	maxAnswerAge = 10 * time.Minute
)

// nameCache resolves names, and keeps the last answers for an outage of DNS, which often fails
// together with a member. It is safe for concurrent use.
type nameCache struct {
	lookup func(ctx context.Context, host string) ([]string, error)

	mu     sync.Mutex
	hosts  map[string]*hostName
	closed bool
}

// hostName is the state of one name. It is guarded by nameCache.mu.
type hostName struct {
	addrs    []string
	answered time.Time

	// Of the last lookup.
	began time.Time
	done  chan struct{}
	err   error
	stop  func() // ends the lookup, or the timer of the next one
}

// usable returns the last answer, unless that is too old.
func (h *hostName) usable() []string {
	// Only the wall clock runs while the machine sleeps.
	if max(time.Since(h.answered), time.Since(h.answered.Round(0))) >= maxAnswerAge {
		return nil
	}
	return h.addrs
}

// fresh reports whether a slow lookup has just succeeded. One request can resolve a name twice, to
// count its addresses and to dial, and must not wait twice.
func (h *hostName) fresh() bool {
	return h.answered.Sub(h.began) > freshTime && time.Since(h.answered) < freshTime && h.usable() != nil
}

// resolve looks a name up. It returns the last answer if DNS fails or is slow, or if ctx ends.
func (n *nameCache) resolve(ctx context.Context, host string) ([]string, error) {
	n.mu.Lock()
	h := n.hosts[host]
	if h == nil || !h.fresh() {
		h = n.begin(host)
	}
	done := h.done
	var slow <-chan time.Time
	if h.usable() != nil {
		slow = time.After(lookupTime - time.Since(h.began))
	}
	n.mu.Unlock()

	select {
	case <-done:
	case <-slow:
	case <-ctx.Done():
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	if addrs := h.usable(); addrs != nil {
		return addrs, nil
	}
	if h.err != nil {
		return nil, h.err
	}
	return nil, &net.DNSError{Name: host, Err: "no answer yet", IsTimeout: true}
}

// follow has a name looked up in the background, from now until close.
func (n *nameCache) follow(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.hosts[host]
	if !n.closed && (h == nil || time.Since(h.began) >= lookupInterval) {
		n.begin(host)
	}
}

// begin starts a lookup, unless one is running. The caller holds n.mu.
func (n *nameCache) begin(host string) *hostName {
	h := n.hosts[host]
	switch {
	case h == nil:
		h = &hostName{}
		n.hosts[host] = h
	case isOpen(h.done):
		return h
	default:
		h.stop()
	}

	ctx, cancel := context.WithTimeout(context.Background(), lookupInterval)
	h.began, h.done = time.Now(), make(chan struct{})
	h.stop = cancel
	go func() {
		defer cancel()
		addrs, err := n.lookup(ctx, host)
		n.finish(host, addrs, err)
	}()
	return h
}

func (n *nameCache) finish(host string, addrs []string, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.hosts[host]
	h.err = err
	close(h.done)

	// Even "no such host" keeps the last answer. Go reports that too if the query with the right
	// search domain has failed, and the other domains lack the name.
	if err == nil {
		h.addrs, h.answered = addrs, time.Now()
	}

	if !n.closed {
		next := time.AfterFunc(lookupInterval, func() { n.follow(host) })
		h.stop = func() { next.Stop() }
	}
}

// close ends the work in the background. n may be nil.
func (n *nameCache) close() {
	if n == nil {
		return
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	n.closed = true
	for _, h := range n.hosts {
		h.stop()
	}
}

func newNameCache(lookup func(ctx context.Context, host string) ([]string, error)) *nameCache {
	return &nameCache{lookup: lookup, hosts: map[string]*hostName{}}
}
