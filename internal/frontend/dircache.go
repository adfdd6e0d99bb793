package frontend

import (
	"sync"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

const (
	maxDirCacheBytes = 4 << 20

	// To look through the events of this many writes costs less than to decode one node again.
	writesPerNode = 32
)

// DirCache keeps values that are derived from the children of a directory, such as the index of a
// service. The event history says whether a value is still right. With a time limit instead, a
// response could name an instance that the member has already deregistered.
type DirCache[T any] struct {
	Events interface {
		Watch(f watch.Filter, from op.Zxid) (*watch.Stream, error)
	}

	mu      sync.Mutex
	entries map[string]*dirEntry[T] // by directory
	bytes   int
}

type dirEntry[T any] struct {
	bytes int // guarded by DirCache.mu

	mu       sync.Mutex // is held during a build, so that one serves all requests after a change
	value    T
	from, to op.Zxid     // the states for which value is known to be right
	access   *fsm.Access // can change the permissions on a node without an event
}

// Get returns the value for dir in the state v, or reports that it is that of a newer state. build
// makes the value of v, and returns its size in bytes, which must be above 0.
func (c *DirCache[T]) Get(v *fsm.View, dir string, build func() (T, int, error)) (_ T, newer bool, _ error) {
	e := c.entry(dir)
	e.mu.Lock()
	defer e.mu.Unlock()

	if e.access == v.Access() && c.unchanged(v, dir, e.to) {
		e.to = max(e.to, v.Zxid())
		return e.value, e.from > v.Zxid(), nil
	}

	value, bytes, err := build()
	if err != nil {
		c.resize(dir, e, 0)
		return value, false, err
	}
	e.value, e.access = value, v.Access()
	e.from, e.to = v.Zxid(), v.Zxid()
	c.resize(dir, e, bytes)
	return value, false, nil
}

// unchanged reports whether it is certain that dir had no event between since and the state v.
func (c *DirCache[T]) unchanged(v *fsm.View, dir string, since op.Zxid) bool {
	if v.Zxid() <= since {
		return true
	}
	if size, _ := v.Usage(dir); v.Zxid()-since > op.Zxid(size.Nodes*writesPerNode) {
		return false
	}

	// Other identities may miss the change of an ACL that hides a node from them.
	stream, err := c.Events.Watch(watch.Filter{Path: dir, Scope: watch.Children, Auth: []op.Identity{op.Super}}, since)
	if err != nil {
		return false
	}
	defer stream.Close()

	events, reached, err := stream.Take(1)
	return err == nil && len(events) == 0 && reached >= v.Zxid()
}

func (c *DirCache[T]) entry(dir string) *dirEntry[T] {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.entries == nil {
		c.entries = map[string]*dirEntry[T]{}
	}
	if c.entries[dir] == nil {
		c.entries[dir] = new(dirEntry[T])
	}
	return c.entries[dir]
}

// resize records the size of an entry, or removes it if that is 0. It then removes random others
// until all fit. A single value may exceed the limit, because each request would otherwise need
// that memory for itself.
func (c *DirCache[T]) resize(dir string, e *dirEntry[T], bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.entries[dir] != e { // it was removed during the build
		return
	}
	c.bytes += bytes - e.bytes
	e.bytes = bytes
	if bytes == 0 {
		delete(c.entries, dir)
	}

	for path, other := range c.entries {
		if c.bytes <= maxDirCacheBytes {
			break
		}
		if other != e {
			c.bytes -= other.bytes
			delete(c.entries, path)
		}
	}
}
