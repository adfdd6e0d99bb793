package zk

import (
	"slices"
	"sync/atomic"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// watcher has the watches and notifications of a connection. A notification moves from fresh to waiting to sending.
type watcher struct {
	watching atomic.Bool // it may have watches; false only after their notifications are waiting
	noted    atomic.Bool // waiting or sending may not be empty; changes under conn.mu
	behind   atomic.Bool // the owner should fetch its notifications from the fan-out

	// These are guarded by watches.mu.
	paths      map[string]struct{}
	share      reservation // of ZooKeeperWatches
	pathBytes  reservation // of Memory, see extraBytes
	fresh      notes
	latest     *note  // the last one that was fresh
	nextFiring uint64 // the connection has got the notifications of the earlier ones

	// These are guarded by conn.mu, except the list of sending, which only the owner uses.
	waiting, sending notes
	backlog          reservation // of Notifications, for both
}

// note is a notification. Connections share it.
type note struct {
	zxid   op.Zxid
	path   string
	acl    []op.ACL // the client needs the right to read; nil for all clients
	event  jute.EventType
	cause  op.EventType
	missed bool // it happened before the connection began, at an unknown zxid
}

type notes struct {
	list  []*note
	bytes int   // when encoded
	cost  int64 // in the pool Notifications
}

// A client that keeps reading may be behind by any number of notifications, as long as they fit into its share of the pool
// Notifications. What is below these limits doesn't count, because one request can cause that on all connections, which share the notes.
const (
	uncountedNotes = 20_000
	freeNoteBytes  = 8 << 20 // or what two requests can cause, if that is more

	noteBytes    = 32 // of a notification's frame without its path
	pointerBytes = 8
)

// takeFresh makes the fresh notifications wait for the owner. The caller holds watches.mu.
func (c *conn) takeFresh(freeBytes int) {
	if len(c.fresh.list) == 0 {
		return
	}
	c.mu.Lock()
	if w := &c.waiting; c.state.Load() != closed {
		w.bytes += c.fresh.bytes
		if len(w.list) == 0 {
			w.list = c.fresh.list
		} else {
			w.list = append(w.list, c.fresh.list...)
		}
		w.cost = int64(max(0, len(w.list)-uncountedNotes)*pointerBytes + max(0, w.bytes-freeBytes))
		c.noted.Store(true)
		c.wakeLocked()
	}
	fits := c.countNotesLocked()
	c.mu.Unlock()
	c.fresh = notes{}
	// Only now that the notifications are waiting. An owner that sees false skips the lock, and would miss them.
	c.watching.Store(len(c.paths) > 0)
	if !fits {
		c.s.makeRoomForNotes(c)
	}
}

// notesCostLocked returns what the connection's notifications count in their pool.
func (c *conn) notesCostLocked() int64 {
	if c.state.Load() == closed {
		return 0
	}
	return c.waiting.cost + c.sending.cost
}

// countNotesLocked adjusts the reservation to the notifications, and reports whether they fit.
func (c *conn) countNotesLocked() bool {
	more := c.notesCostLocked() - c.backlog.n
	if more <= 0 {
		c.backlog.shrink(c.s.pools.Notifications, -more)
		return true
	}
	return c.backlog.grow(c.s.pools.Notifications, nil, c.client, more)
}

// nextNote returns the first notification that isn't sent, or nil.
func (c *conn) nextNote() *note {
	if len(c.sending.list) == 0 && c.noted.Load() {
		c.nextNotes()
	}
	if len(c.sending.list) == 0 {
		return nil
	}
	return c.sending.list[0]
}

// nextNotes replaces the notifications that are sent by those that are waiting.
func (c *conn) nextNotes() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sending, c.waiting = c.waiting, notes{}
	c.noted.Store(len(c.sending.list) > 0)
	c.countNotesLocked()
}

func (c *conn) dropNotes() {
	// Twice: the first call releases sending, and the second what was waiting.
	c.nextNotes()
	c.nextNotes()
}

// catchUp makes sure that the changes up to a zxid, which the member has applied, have become notifications.
func (c *conn) catchUp(zxid op.Zxid) (ok bool) {
	if !c.watching.Load() || c.out.caughtUp >= zxid {
		return true
	}
	v := c.view()
	if v == nil {
		c.finish(notServing)
		return false
	}
	c.out.caughtUp = v.Zxid()
	return true
}

// notify appends the notifications up to a zxid. It returns false if there isn't room for all of them.
func (c *conn) notify(upTo op.Zxid) bool {
	var last op.Zxid
	for n := c.nextNote(); n != nil && n.zxid <= upTo; n = c.nextNote() {
		if !c.hasRoom() {
			return false
		}
		if c.mayRead(n) {
			c.appendNote(n)
			if !n.missed {
				last = n.zxid
			}
		}
		c.sending.list = c.sending.list[1:]
	}
	c.s.Metrics.Delivered(last, 0)
	return true
}

// mayRead checks a notification with the identities that the client has now.
func (c *conn) mayRead(n *note) bool {
	a, auth := c.s.Guard.Current(), c.who.Auth
	return (op.Permits(n.acl, auth, op.Read) && a.Allows(n.path, auth, op.Read)) || a.Administers(auth)
}

func (c *conn) appendNote(n *note) {
	zxid := n.zxid
	if n.missed {
		zxid = noZxid
	}
	b := c.beginReply(jute.XidNotification, zxid, jute.OK)
	c.endFrame(jute.AppendString(jute.AppendInt(jute.AppendInt(b, n.event), jute.SyncConnected), n.path))
	c.s.Metrics.EventSent(n.cause)
}

func (c *conn) addWatch(r *reading, args *jute.Reader) {
	path, mode := path(args), args.Int()
	r.reply = jute.AppendInt(nil, jute.OK)
	if args.Err() != nil || mode < 0 || mode > 1 {
		args.Fail()
	} else if !c.s.watches.add(c, path, persistentWatch<<mode) {
		r.fatal = tooManyWatches
	}
}

// watcherTypes has the watches for each number in checkWatches and removeWatches.
var watcherTypes = map[int32]kinds{1: childWatch, 2: dataWatch, 3: allKinds, 4: persistentWatch, 5: recursiveWatch}

// findWatch executes checkWatches and removeWatches.
func (c *conn) findWatch(r *reading, args *jute.Reader) {
	t := &c.s.watches
	path, wanted := path(args), watcherTypes[args.Int()]
	switch has := t.paths[path].of(c); {
	case args.Err() != nil || wanted == 0:
		args.Fail()
	case has&wanted == 0:
		r.err = errNoWatcher
	case r.opcode == jute.OpRemoveWatches:
		t.set(c, path, has, has&^wanted)
		c.watching.Store(len(c.paths) > 0)
	}
}

// The lists of setWatches, in their order.
const (
	onData = iota
	onExists
	onChildren
	onPersistent
	onRecursive
)

var kindOfList = [...]kinds{dataWatch, dataWatch, childWatch, persistentWatch, recursiveWatch}

// setWatches sets the watches of an earlier connection again. One-shot watches whose node has changed since fire at once.
//
// Persistent watches don't replay what they have missed, as in ZooKeeper. A client's zxid moves only with responses, so one that
// only listens would get all events since its last request again.
//
// The response has the zxid of the request. A client sends many watches in several requests, and adopts the zxid of each response. If the
// connection broke between them, a newer one would hide the changes of the remaining watches from the next attempt.
func (c *conn) setWatches(q request, args *jute.Reader) {
	since := op.Zxid(max(args.Long(), 0))
	lists := [][]string{args.Strings(), args.Strings(), args.Strings()}
	if q.opcode == jute.OpSetWatches2 {
		lists = append(lists, args.Strings(), args.Strings())
	}
	r := &reading{request: q, zxid: since, settled: true}
	if args.Err() != nil {
		r.err, lists = errMalformed, nil
	}
	for list, paths := range lists {
		// In batches, because the lock stops the notifications of all connections.
		for batch := range slices.Chunk(paths, watchBatch) {
			why := notServing
			c.s.watches.with(c, len(batch) > smallWork, func(v *fsm.View) { why = c.restore(v, list, batch, since) })
			if why != nil {
				c.finish(why)
				return
			}
		}
	}
	// The response waits for the notifications up to this view, which include those that restore has pushed.
	r.view = c.view()
	if r.view == nil {
		c.finish(notServing)
		return
	}
	c.queue.all = append(c.queue.all, entry{read: r})
}

func (c *conn) restore(v *fsm.View, list int, paths []string, since op.Zxid) *reason {
	for _, path := range paths {
		n := note{zxid: v.Zxid(), path: path, missed: true}
		// Without the right to read, the watch is set whatever has happened: an event would reveal the node's state.
		if list < onPersistent && v.Access().Allows(path, c.who.Auth, op.Read) {
			n.event, n.cause = missed(list, v.Read(&op.Exists{Path: path}, asSuper).Stat, since)
		}
		if n.event != 0 {
			c.s.watches.push(c, new(n))
		} else if !c.s.watches.add(c, path, kindOfList[list]) {
			return tooManyWatches
		}
	}
	return nil
}

// missed returns the event that a watch has missed since a zxid, or 0. stat is nil if there is no node.
func missed(list int, stat *op.Stat, since op.Zxid) (jute.EventType, op.EventType) {
	switch {
	case list == onExists && stat != nil:
		return jute.NodeCreated, op.Created
	case list == onExists:
	case stat == nil:
		return jute.NodeDeleted, op.Deleted
	case list == onData && stat.Mzxid > since:
		return jute.NodeDataChanged, op.Changed
	case list == onChildren && stat.Pzxid > since:
		return jute.NodeChildrenChanged, op.Changed
	}
	return 0, 0
}
