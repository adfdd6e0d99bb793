package dns

import (
	"context"
	"sync"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/op"
)

const (
	minCachedNodes  = 8       // a smaller service is read for each query
	maxCatalogBytes = 4 << 20 // about 30,000 instances

	// To look through the events of this many writes costs less than to read one instance again.
	writesPerInstance = 32
)

// catalog caches the indexes of services. The event history says whether an index is still right,
// so a response is as fresh as the member's state. With a time limit instead, it could name an
// instance that the member has already deregistered.
type catalog struct {
	source Source

	mu      sync.Mutex
	entries map[string]*catalogEntry // by service
	bytes   int
}

type catalogEntry struct {
	bytes int // guarded by catalog.mu

	mu     sync.Mutex // is held during a read, so that one read serves all queries after a change
	index  *index
	zxid   op.Zxid // of the newest state for which index is known to be right
	rights rights
}

// rights has what can change the permissions on a node without an event.
type rights struct {
	access       *fsm.Access
	stateVersion uint32
}

// indexOf returns the index of a service in the state v, or in a newer one.
func (c *catalog) indexOf(ctx context.Context, v *fsm.View, service string) (*index, error) {
	size, _ := v.Usage(op.Join(discovery.Dir, service))
	if size.Nodes < minCachedNodes {
		return readIndex(ctx, v, service)
	}

	e := c.entry(service)
	e.mu.Lock()
	defer e.mu.Unlock()

	now := rights{v.Access(), v.Level()}
	recent := v.Zxid() <= e.zxid+op.Zxid(size.Nodes*writesPerInstance)
	if e.rights == now && recent && c.unchanged(service, e.zxid, v.Zxid()) {
		e.zxid = max(e.zxid, v.Zxid())
		return e.index, nil
	}

	x, err := readIndex(ctx, v, service)
	if err != nil {
		c.resize(service, e, 0)
		return nil, err
	}
	e.index = x
	e.zxid, e.rights = v.Zxid(), now
	c.resize(service, e, x.bytes)
	return x, nil
}

// unchanged reports whether it is certain that a service had no event between two zxids.
func (c *catalog) unchanged(service string, from, to op.Zxid) bool {
	if to <= from {
		return true
	}

	filter := discovery.Filter(service)
	filter.Auth = []op.Identity{op.Super} // others may miss the change of an ACL that hides a node
	stream, err := c.source.Watch(filter, from)
	if err != nil {
		return false
	}
	defer stream.Close()

	events, reached, err := stream.Take(1)
	return err == nil && len(events) == 0 && reached >= to
}

func (c *catalog) entry(service string) *catalogEntry {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.entries[service] == nil {
		c.entries[service] = new(catalogEntry)
	}
	return c.entries[service]
}

// resize records the size of an entry, or removes it if that is 0. It then removes random others
// until all fit. A single service may exceed the limit, because each query would otherwise need
// that memory for itself.
func (c *catalog) resize(service string, e *catalogEntry, bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.entries[service] != e { // it was removed during the read
		return
	}
	c.bytes += bytes - e.bytes
	e.bytes = bytes
	if bytes == 0 {
		delete(c.entries, service)
	}

	for name, other := range c.entries {
		if c.bytes <= maxCatalogBytes {
			break
		}
		if other != e {
			c.bytes -= other.bytes
			delete(c.entries, name)
		}
	}
}

func readIndex(ctx context.Context, v *fsm.View, service string) (*index, error) {
	list, _, err := discovery.New(conn{state: v}).Resolve(ctx, service, discovery.Query{}, op.ReadOptions{})
	if err != nil {
		return nil, err
	}
	return newIndex(list), nil
}

// conn reads from one state, without any identity.
type conn struct {
	recipe.Conn // only Read is used
	state       *fsm.View
}

func (c conn) Read(_ context.Context, o op.Op, _ op.ReadOptions) (*op.Result, error) {
	res := c.state.Read(o, nil)
	if res.Err != nil {
		return nil, res.Err
	}
	return &res, nil
}
