package coord

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Cache is a copy of a subtree in memory, which follows its changes. The copy always equals the subtree at one zxid, without
// the nodes that the caller may not read and their descendants. It may skip states, but never goes back to an older one of
// the same cluster. It stays usable while no member can be reached. A Cache is safe for concurrent use.
//
// A Cache costs one read every 5 s. It reads the whole subtree again after a lost connection, a change of ACLs or rules in the
// subtree, or a replaced cluster, and if it falls behind. To cache a part of a recipe, begin at the recipe's own node, such as
// /config/shop. Further below, a change of that node's ACL is noticed only if it has hidden or revealed the Cache's own path
// at the next of those reads.
type Cache struct {
	t       tree
	path    string
	changed func(*Cache, []CacheChange)
	ctx     context.Context
	end     context.CancelCauseFunc
	tasks   sync.WaitGroup

	// Only the goroutine that follows changes writes these fields, so it reads them without the lock.
	mu       sync.RWMutex
	nodes    map[string]*CachedNode
	children map[string]map[string]bool // paths, by the path of their parent
	zxid     Zxid
	asOf     time.Time
	err      error
}

// CachedNode is a node in a Cache. It has no Stat, because events have none.
type CachedNode struct {
	Path    string
	Data    []byte
	Version int32 // of the data
	Mzxid   Zxid  // of the last change of the data
}

func (n *CachedNode) clone() *CachedNode {
	if n == nil {
		return nil
	}
	return &CachedNode{n.Path, slices.Clone(n.Data), n.Version, n.Mzxid}
}

func (n *CachedNode) equal(m *CachedNode) bool {
	if n == nil || m == nil {
		return n == m
	}
	return n.Mzxid == m.Mzxid && n.Version == m.Version && bytes.Equal(n.Data, m.Data)
}

// CacheChange is a node that differs between two states of a Cache. Old is nil for a new node, and New for a deleted one.
type CacheChange struct {
	Path     string
	Old, New *CachedNode
}

// Cache reads the subtree at path, which needn't exist, and keeps the copy up to date until it is closed, or the Client or
// Session ends. ctx limits only the first read.
//
// changed may be nil. It is called with the differences between each two states, sorted by path, and with the nodes of the
// first state before Cache returns. The copy has the new state then, and keeps it until changed returns. The changes that
// arrive meanwhile make one new state. changed must not call Close.
func (t tree) Cache(ctx context.Context, path string, changed func(*Cache, []CacheChange)) (*Cache, error) {
	if err := op.CheckPath(path); err != nil {
		return nil, err
	}
	c := &Cache{
		t: t, path: path, changed: changed, nodes: map[string]*CachedNode{},
		children: map[string]map[string]bool{}, asOf: time.Now(),
	}
	c.ctx, c.end = context.WithCancelCause(t.e.work)
	s, running := c.subscribe(), false
	defer func() {
		if !running {
			s.close()
			c.end(nil)
		}
	}()
	ctx, end := conn{t}.Trace(ctx, "cache", path)
	it, err := s.first(ctx)
	end(err)
	if err != nil {
		return nil, err
	}
	c.replace(it)
	running = true
	c.tasks.Go(func() { c.run(s) })
	return c, nil
}

// Get returns a node, or nil if the copy doesn't have it.
func (c *Cache) Get(path string) *CachedNode {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.nodes[path].clone()
}

// Children returns the children of a node from one state, in byte order of their names.
func (c *Cache) Children(path string) []CachedNode {
	c.mu.RLock()
	defer c.mu.RUnlock()
	var list []CachedNode
	for _, child := range slices.Sorted(maps.Keys(c.children[path])) {
		list = append(list, *c.nodes[child].clone())
	}
	return list
}

// Subtree returns a node and its descendants from one state, parents before children, and the position of that state.
func (c *Cache) Subtree(path string) ([]CachedNode, Zxid) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.appendSubtree(nil, path), c.zxid
}

func (c *Cache) appendSubtree(list []CachedNode, path string) []CachedNode {
	if n := c.nodes[path]; n != nil {
		list = append(list, *n.clone())
		for _, child := range slices.Sorted(maps.Keys(c.children[path])) {
			list = c.appendSubtree(list, child)
		}
	}
	return list
}

// AsOf returns a time, by the local clock, before which every change is in the copy. While a majority of the members can be
// reached, it is at most about 10 s ago. Otherwise it stands still.
func (c *Cache) AsOf() time.Time {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.asOf
}

// Err returns why the Cache doesn't follow changes, or nil. After an error such as ErrDenied, the Cache tries again each
// second. The end of the Cache, its Client or its Session is final. An outage isn't an error: see AsOf.
func (c *Cache) Err() error {
	if c.ctx.Err() != nil {
		return context.Cause(c.ctx)
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.err
}

// OnStale adds a function that is called with the reason when the copy is out of date, and with nil when it is up to date again.
// The reason is the error of Err, or matches ErrTimeout if AsOf is more than 15 s ago, in an outage or because the callback is
// that slow. f has a goroutine of its own, and must not call Close. ErrClosed isn't reported.
func (c *Cache) OnStale(f func(reason error)) {
	c.tasks.Go(func() {
		var last error
		for wakeup.Sleep(c.ctx, cachePause) == nil {
			why := c.staleness()
			if c.ctx.Err() == nil && ((why == nil) != (last == nil) || codeOf(why) != codeOf(last) || limitIn(why) != limitIn(last)) {
				f(why)
			}
			last = why
		}
		if why := context.Cause(c.ctx); why != ErrClosed {
			f(why)
		}
	})
}

// staleness returns why the copy is out of date, or nil.
func (c *Cache) staleness() error {
	if err := c.Err(); err != nil || time.Since(c.AsOf()) <= cacheStale {
		return err
	}
	c.t.e.mu.Lock()
	defer c.t.e.mu.Unlock()
	why := cmp.Or(c.t.e.behind, errors.New("the callback or the members are too slow"))
	err := &Error{Code: op.Timeout, Path: c.path, Detail: fmt.Sprintf("the cache is more than %s behind: %v", cacheStale, why)}
	if limit := limitIn(why); limit != "" {
		err.WithCause(limit)
	}
	return err
}

// Close stops following changes, and waits for a running callback. The copy can still be read.
func (c *Cache) Close() {
	c.end(ErrClosed)
	c.tasks.Wait()
}

const (
	// cacheCheck is the time between two checks that a Cache is up to date.
	cacheCheck = 5 * time.Second
	// cacheStale is the age of AsOf at which a Cache is out of date. It allows for one check that is lost.
	cacheStale = 3 * cacheCheck
	// cachePause is how long a Cache waits for missing data, and after an error, before it reads the subtree again.
	cachePause = time.Second
)

// errReload means that events aren't enough to get to the next state.
var errReload = errors.New("the subtree must be read again")

func (c *Cache) subscribe() *subscription {
	return c.t.e.subscribe(frame.Watch{Path: c.path, Scope: watch.Subtree, Types: watch.Copy, Start: frame.FromInitial, Data: true}, waitThenFail, nil)
}

func (c *Cache) run(s *subscription) {
	for loaded := true; ; s, loaded = c.subscribe(), false {
		err := c.follow(s, loaded)
		s.close()
		if err != errReload && !errors.Is(err, ErrHistoryGone) && !errors.Is(err, ErrClusterChanged) {
			c.mu.Lock()
			c.err = err
			c.mu.Unlock()
			_ = wakeup.Sleep(c.ctx, cachePause)
		}
		if c.ctx.Err() != nil {
			return
		}
	}
}

// follow applies the items of a watch until an error. loaded says whether the copy already has the initial state of s.
func (c *Cache) follow(s *subscription, loaded bool) error {
	var (
		next    *draft    // nil if all events are in the copy
		asked   time.Time // when the last check began
		newest  Zxid      // position of the cluster at that time
		visible bool      // the caller could read the top node then
		waiting bool      // the copy hasn't reached newest yet
	)
	for c.ctx.Err() == nil {
		if loaded && !waiting && time.Since(asked) >= cacheCheck {
			asked = time.Now()
			newest, visible, waiting = c.check(s)
		}
		if waiting && c.zxid >= newest {
			if visible != (c.nodes[c.path] != nil) { // the ACL of a recipe above the path has changed, which causes no event here
				return errReload
			}
			c.mu.Lock()
			c.asOf, waiting = asked, false
			c.mu.Unlock()
		}
		wait := cacheCheck
		if loaded && !waiting {
			wait -= time.Since(asked)
		}
		if next != nil {
			wait = min(wait, time.Until(next.deadline))
		}
		ctx, cancel := context.WithTimeout(c.ctx, wait)
		it, err := s.next(ctx)
		cancel()
		switch {
		case err == context.DeadlineExceeded:
		case err != nil:
			return err
		case it.state:
			c.replace(it)
			next = nil
			loaded = true
			asked = time.Time{}
			waiting = false
		default:
			if next == nil {
				next = &draft{map[string]*CachedNode{}, map[string]bool{}, time.Now().Add(cachePause)}
			}
			if err := c.apply(next, it.events); err != nil {
				return err
			}
			if len(next.missing) == 0 {
				c.publish(next.nodes, it.pos)
				next = nil
			}
		}
		if next != nil && !time.Now().Before(next.deadline) {
			return errReload
		}
	}
	return context.Cause(c.ctx)
}

// check returns the current position of the cluster, and whether the caller can read the top node there. ok is false if there
// is no response in time, or if the watch has ended, because the position may then be one of another cluster.
func (c *Cache) check(s *subscription) (at Zxid, visible, ok bool) {
	ctx, cancel := context.WithTimeout(c.ctx, cacheCheck)
	defer cancel()
	res, err := conn{c.t}.Read(ctx, &op.Children{Path: c.path, Limit: 1}, op.ReadOptions{Level: op.Linearizable})
	if e, refused := errors.AsType[*Error](err); refused && e.Outcome == Decided && (e.Code == op.NoNode || e.Code == op.Denied) {
		at, ok = e.Zxid, true
	} else if err == nil {
		at = res.Zxid
		visible = true
		ok = true
	}
	c.t.e.mu.Lock()
	defer c.t.e.mu.Unlock()
	return at, visible, ok && s.err == nil
}

// draft has changes that aren't in the copy yet. An event has no data if its node has changed again, so the changes make a
// complete state only when the later event has arrived.
type draft struct {
	nodes    map[string]*CachedNode // nil for a deleted node
	missing  map[string]bool        // paths of the nodes without their data
	deadline time.Time              // the data never comes if the node changes all the time
}

// apply adds the events of whole transactions to a draft.
func (c *Cache) apply(d *draft, events []frame.Event) error {
	for i := range events {
		ev := &events[i]
		parent, drafted := d.nodes[op.Parent(ev.Path)]
		if !drafted {
			parent = c.nodes[op.Parent(ev.Path)]
		}
		delete(d.missing, ev.Path)
		switch {
		case ev.Type == op.Deleted:
			d.nodes[ev.Path] = nil
		case parent == nil && ev.Path != c.path: // below a node that the caller may not read
		case ev.Type == op.ACLChanged:
			return errReload
		default:
			d.nodes[ev.Path] = &CachedNode{ev.Path, ev.Data, ev.Version, ev.Zxid}
			if !ev.HasData {
				d.missing[ev.Path] = true
			}
		}
	}
	return nil
}

// replace makes an initial state the copy.
func (c *Cache) replace(it item) {
	nodes := make(map[string]*CachedNode, len(it.nodes))
	for path := range c.nodes {
		nodes[path] = nil
	}
	for i := range it.nodes {
		if n := &it.nodes[i]; !n.Unreadable() {
			nodes[n.Path] = &CachedNode{n.Path, n.Data, n.Stat.Version, n.Stat.Mzxid}
		}
	}
	c.publish(nodes, it.pos)
}

// publish changes the copy in one step, and reports the differences. In nodes, nil deletes a node.
func (c *Cache) publish(nodes map[string]*CachedNode, at Zxid) {
	maps.DeleteFunc(nodes, func(path string, n *CachedNode) bool { return n.equal(c.nodes[path]) })
	var changes []CacheChange
	if c.changed != nil {
		for _, path := range slices.Sorted(maps.Keys(nodes)) {
			changes = append(changes, CacheChange{path, c.nodes[path].clone(), nodes[path].clone()})
		}
	}
	c.mu.Lock()
	for path, n := range nodes {
		c.put(path, n)
	}
	c.zxid, c.err = at, nil
	c.mu.Unlock()
	if len(changes) > 0 {
		c.changed(c, changes)
	}
}

func (c *Cache) put(path string, n *CachedNode) {
	parent := op.Parent(path)
	if n == nil {
		delete(c.nodes, path)
		delete(c.children[parent], path)
		if len(c.children[parent]) == 0 {
			delete(c.children, parent)
		}
		return
	}
	if c.children[parent] == nil {
		c.children[parent] = map[string]bool{}
	}
	c.nodes[path], c.children[parent][path] = n, true
}
