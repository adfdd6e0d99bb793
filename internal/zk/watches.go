package zk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// kinds is a set of watches that one connection has on one path.
type kinds uint8

const (
	dataWatch kinds = 1 << iota
	childWatch
	persistentWatch
	recursiveWatch

	oneShot  = dataWatch | childWatch
	allKinds = oneShot | persistentWatch | recursiveWatch
)

// scopes has the label of each kind in the metrics.
var scopes = [...]watch.Scope{watch.Exact, watch.Children, watch.Children, watch.Subtree}

// watches has the watches of all connections, and one stream of all events.
//
// A stream for each watch would lose the order within a transaction, and check the child's ACL where ZooKeeper checks the
// parent's. A stream for each connection would wake all of them at every write.
//
// A connection with watches reads from view, after it has got the notifications of all events up to there (fanout.go). So a watch
// misses no change after its read, and no response is ahead of a notification.
type watches struct {
	s     *Server
	ready chan struct{} // the stream may have events

	stops   stops
	refused atomic.Pointer[string] // describes the last client that has exceeded its share since the last report

	// bulk comes before mu for large work. Thousands of connections can have such work at once, and all of them would be in line for
	// mu ahead of a client with one watch.
	bulk sync.Mutex

	mu       sync.Mutex
	paths    map[string]*watchers
	counts   [len(scopes)]int // by kind
	reported [len(scopes)]int

	stream   *watch.Stream // nil while there have been no watches for some time, so that writes cost the port nothing
	view     *fsm.View
	position op.Zxid    // of the stream
	ahead    []op.Event // taken from the stream, but not in view: events are published before their view

	fanOut
	freeBytes int // see freeNoteBytes
}

const (
	// maxBehind limits the events of one advance, and so the time for which it holds the lock.
	maxBehind = 500_000
	// watchBatch is how many watches are added or removed while the lock is held.
	watchBatch = 1000
	eventBatch = 4096
)

var (
	asSuper       = []op.Identity{op.Super}
	errBehind     = errors.New("too many events at once")
	errNoHistory  = errors.New("the history ends before the state")
	errNotServing = errors.New("the member doesn't serve")
)

func (t *watches) init(s *Server) {
	t.s = s
	t.ready = make(chan struct{}, 1)
	t.paths = map[string]*watchers{}
}

// follow turns events into notifications until ctx ends.
func (t *watches) follow(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			t.mu.Lock()
			defer t.mu.Unlock()
			t.closeStream()
			return
		case <-t.ready:
		}
		if zxid := t.poll(); zxid != 0 { // without Drive: the goroutine that has published the event is driving
			t.s.Member.ViewLater(op.ReadOptions{Level: op.Sequential, MinZxid: zxid}, func(*fsm.View, op.ReadInfo, error) { t.signal() })
		}
	}
}

func (t *watches) signal() { wakeup.Signal(t.ready) }

// poll advances, and returns the zxid of an event that is still waiting for its view, or 0.
func (t *watches) poll() op.Zxid {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stream == nil {
		return 0
	}
	err := t.take() // even without a new view: only a stream that is read signals again
	if err == nil {
		err = t.advance()
	}
	if err != nil {
		t.fail(err)
	}
	if len(t.ahead) == 0 {
		return 0
	}
	return t.ahead[0].Zxid
}

// with calls f with the newest view, while the connection has all its notifications up to that view, and gets no others. It returns the
// view, or nil if there is none. large says that f handles more than smallWork watches.
func (t *watches) with(c *conn, large bool, f func(*fsm.View)) *fsm.View {
	v, done := t.tryWith(c, large, f)
	if !done {
		v, _ = t.tryWith(c, true, f)
	}
	return v
}

func (t *watches) tryWith(c *conn, large bool, f func(*fsm.View)) (_ *fsm.View, done bool) {
	t.lock(large)
	defer t.unlock(large)
	if err := t.advance(); err != nil {
		t.fail(err)
		return nil, true
	}
	if !t.serve(c, large) {
		return nil, false
	}
	f(t.view)
	// f may have pushed notifications.
	c.takeFresh(t.freeBytes)
	return t.view, true
}

// lock takes mu, and for large work first bulk.
func (t *watches) lock(large bool) {
	if large {
		t.bulk.Lock()
	}
	t.mu.Lock()
}

func (t *watches) unlock(large bool) {
	t.mu.Unlock()
	if large {
		t.bulk.Unlock()
	}
}

// advance moves to the member's view. On the way, it executes the reads whose overtaker it passes.
func (t *watches) advance() error {
	v := t.s.view() // before the stops: those below it have all been added
	if v == nil {
		return errNotServing
	}
	for _, f := range t.stops.take(v.Zxid()) {
		if err := t.advanceTo(f.before.Load()); err != nil {
			return err
		}
		t.serve(f.conn, true)
		f.stop()
	}
	return t.advanceTo(v)
}

// advanceTo turns the events up to a view into firings.
func (t *watches) advanceTo(v *fsm.View) (err error) {
	if t.stream == nil {
		if t.stream, err = t.s.Member.Watch(watch.Filter{Path: op.Root, Scope: watch.Subtree, Auth: asSuper}, v.Zxid()); err != nil {
			return err
		}
		t.position = v.Zxid()
		t.stream.OnReady(t.signal)
	}
	t.freeBytes = max(freeNoteBytes, 2*int(v.Limits().EventBytes))
	var acls map[string][]op.ACL
	for total := 0; ; {
		n := 0
		// Only up to v. A later event must wait, because a read at v may still add a watch for it.
		for ; n < len(t.ahead) && t.ahead[n].Zxid <= v.Zxid(); n++ {
			t.dispatch(&t.ahead[n], &acls)
		}
		t.ahead = t.ahead[n:]
		t.spread()
		if t.position >= v.Zxid() {
			t.view = v
			return nil
		}
		total += n
		if total > maxBehind {
			return errBehind
		}
		before := t.position
		if err := t.take(); err != nil || t.position == before {
			return cmp.Or(err, errNoHistory)
		}
	}
}

func (t *watches) take() error {
	events, position, err := t.stream.Take(eventBatch)
	if len(t.ahead) > 0 {
		events = append(t.ahead, events...)
	}
	t.ahead, t.position = events, position
	return err
}

// fail closes the connections that would miss events. Their clients connect again, and ask what has changed. A read that loses
// its stop ends its connection when it reaches the head of the queue.
func (t *watches) fail(err error) {
	why := stateMissed
	if err == errNotServing {
		why = notServing
	}
	for _, conns := range t.paths {
		for c := range conns.all {
			c.close(why, "error", err)
		}
	}
	t.stops.take(noZxid)
	t.closeStream()
}

func (t *watches) closeStream() {
	if t.stream != nil {
		t.stream.Close()
	}
	t.stream = nil
	t.view = nil
	t.ahead = nil
	t.dropFirings(len(t.pending), t.work)
}

// dispatch triggers the watches of an event. acls has the ACLs of watched nodes that have changed since view: an event doesn't
// have its parent's ACL, and the next view may not have the parent.
func (t *watches) dispatch(ev *op.Event, acls *map[string][]op.ACL) {
	n := note{zxid: ev.Zxid, path: ev.Path, acl: ev.ACL.List, cause: ev.Type}
	if t.paths[ev.Path] != nil && (ev.Type == op.Created || ev.Type == op.ACLChanged) {
		if *acls == nil {
			*acls = map[string][]op.ACL{}
		}
		(*acls)[ev.Path] = n.acl
	}
	on := dataWatch | persistentWatch | recursiveWatch
	switch ev.Type {
	case op.Created:
		n.event = jute.NodeCreated
	case op.Changed:
		n.event = jute.NodeDataChanged
	case op.Deleted:
		n.event, on = jute.NodeDeleted, allKinds
	default:
		return
	}
	shared, parent := t.trigger(ev.Path, on, &n, nil), op.Parent(ev.Path)
	for dir := parent; dir != "" && t.counts[len(scopes)-1] > 0; dir = op.Parent(dir) {
		shared = t.trigger(dir, recursiveWatch, &n, shared)
	}
	if ev.Type == op.Changed || t.paths[parent] == nil {
		return
	}
	// ZooKeeper checks the parent's ACL for a change of its children.
	acl, changed := (*acls)[parent]
	if !changed {
		acl = t.view.Read(&op.GetACL{Path: parent}, asSuper).ACL
	}
	n.event = jute.NodeChildrenChanged
	n.path = parent
	n.acl = acl
	t.trigger(parent, childWatch|persistentWatch, &n, nil)
}

// cost returns what a watched path counts in the pool ZooKeeperWatches.
func cost(path string) int64 { return 1 + int64(len(path))/256 }

// extraBytes returns what a watch takes beyond the bytes that its cost counts in the pool Memory. The cost can't simply be higher,
// because an option limits its sum.
func extraBytes(path string) int64 {
	const withoutPath = 136 // entries in two maps, and the watchers
	return max(0, withoutPath+int64(len(path))-cost(path)*frontend.ZooKeeperWatchBytes)
}

// charge counts a watched path for a connection, and reports whether the client's shares allow that.
func (t *watches) charge(c *conn, path string) bool {
	pool := t.s.pools.ZooKeeperWatches
	if !c.share.grow(pool, nil, c.who.Client, cost(path)) {
		return false
	}
	if pool.Memory != nil && !c.pathBytes.grow(pool.Memory, nil, c.who.Client, extraBytes(path)) {
		c.share.shrink(pool, cost(path))
		return false
	}
	return true
}

// refund is the opposite of charge.
func (t *watches) refund(c *conn, path string) {
	pool := t.s.pools.ZooKeeperWatches
	c.share.shrink(pool, cost(path))
	if pool.Memory != nil {
		c.pathBytes.shrink(pool.Memory, extraBytes(path))
	}
}

// add adds watches. The caller holds mu. It returns false if the client's share is used up. The connection must then end: the
// protocol has no error for a refused watch, and waiting frees none.
func (t *watches) add(c *conn, path string, more kinds) bool {
	if more == 0 || len(path) > op.MaxPathBytes { // no such node can exist
		return true
	}
	has := t.paths[path].of(c)
	if has == 0 {
		if !t.charge(c, path) {
			t.refused.Store(new(fmt.Sprintf("%s had %d watches on that connection", c.who.Client.Value(), len(c.paths))))
			t.s.Metrics.Rejected("overload")
			return false
		}
		if t.paths[path] == nil {
			t.paths[path] = new(watchers)
		}
		if c.paths == nil {
			c.paths = map[string]struct{}{}
		}
		c.paths[path] = struct{}{}
		c.watching.Store(true)
	}
	t.set(c, path, has, has|more)
	return true
}

// set replaces the watches of a connection on a path.
func (t *watches) set(c *conn, path string, old, now kinds) {
	for i := range t.counts {
		t.counts[i] += int(now>>i&1) - int(old>>i&1)
	}
	conns := t.paths[path]
	if now != 0 {
		conns.put(c, now)
		return
	}
	conns.remove(c)
	if conns.empty() {
		delete(t.paths, path)
	}
	delete(c.paths, path)
	t.refund(c, path)
}

// removeAll removes the watches and notifications of a closed connection.
func (t *watches) removeAll(c *conn) {
	t.mu.Lock() // also without watches: the cursor may be setting the first one
	large, n := false, 0
	for path := range c.paths {
		t.set(c, path, t.paths[path].of(c), 0)
		n++
		if n%watchBatch == smallWork { // others get their turn
			t.unlock(large)
			large = true
			t.lock(large)
		}
	}
	t.unlock(large)
	c.dropNotes()
}

// report updates the metrics, and closes a stream that no watch needs.
func (t *watches) report() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.stops.empty() { // without a stream, nothing else may pass them, and they keep old views
		if err := t.advance(); err != nil {
			t.fail(err)
		}
	}
	for i, n := range t.counts {
		t.s.Metrics.AddWatches(scopes[i], n-t.reported[i])
	}
	t.reported = t.counts
	if len(t.paths) == 0 {
		t.closeStream()
	}
}

// count returns the number of watches.
func (t *watches) count() (total int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, n := range t.counts {
		total += n
	}
	return total
}
