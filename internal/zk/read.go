package zk

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/protocol/certid"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// reading is a request in the queue that doesn't go through the log. It is executed once, at one view, and encoded when the
// output has room.
type reading struct {
	request
	args      []byte // the frame behind its header
	body      reservation
	atCursor  bool       // it adds or removes a watch, so it is executed under watches.mu, perhaps by the cursor
	overtaker *overtaker // nil while no write is behind it
	round     *round     // of a sync

	// execute sets these.
	view   *fsm.View
	zxid   op.Zxid // of the response
	err    *op.Error
	fatal  *reason // there is no response, and the connection ends
	reply  []byte  // the body, unless it comes from lookup
	lookup lookup

	settled bool // the owner has seen the result
	size    int  // roughly the bytes of the response
	spliced int  // of these

	release func() // ends the hold of view; nil unless the response has had to wait
}

// enqueueRead adds a read to the queue. It takes over body.
func (c *conn) enqueueRead(q request, args []byte, body *reservation) {
	r, _ := c.s.spareReads.Get().(*reading)
	if r == nil {
		r = new(reading)
	}
	r.request, r.atCursor = q, changesWatches(q.opcode, args)
	r.args = append(r.args, args...) // the memory of the frame is reused
	r.body, *body = *body, reservation{}
	if q.opcode == jute.OpSync {
		r.round = c.beginRound()
	}
	c.queue.all = append(c.queue.all, entry{read: r})
}

func changesWatches(o jute.Opcode, args []byte) bool {
	switch o {
	case jute.OpExists, jute.OpGetData, jute.OpGetChildren, jute.OpGetChildren2:
		r := jute.NewReader(args)
		r.Buffer()
		return r.Bool()
	}
	return o == jute.OpAddWatch || o == jute.OpCheckWatches || o == jute.OpRemoveWatches
}

// view returns the state for a read, or nil if the member serves none.
func (c *conn) view() *fsm.View {
	// Without watches there are no notifications to wait for, so the read needn't take the lock of all watches.
	if !c.watching.Load() {
		return c.s.view()
	}
	return c.s.watches.with(c, false, func(*fsm.View) {})
}

// execute sets the result of a read, unless it has one.
func (c *conn) execute(r *reading, v *fsm.View) {
	// The cursor has executed it at an overtaker, or the owner has before the cursor got there.
	if r.view != nil {
		return
	}
	r.view, r.zxid = v, v.Zxid()
	args := jute.NewReader(r.args)
	switch r.opcode {
	case jute.OpPing, jute.OpMultiRead: // see eachOfMulti
	case jute.OpSync:
		r.reply = jute.AppendBuffer(nil, args.Buffer())
	case jute.OpGetEphemerals:
		r.reply = jute.AppendStrings(nil, c.ephemerals(v, args.String()))
	case jute.OpWhoAmI:
		r.reply = appendIdentities(nil, c.who.Own())
	case jute.OpAddWatch:
		c.addWatch(r, args)
	case jute.OpCheckWatches, jute.OpRemoveWatches:
		c.findWatch(r, args)
	default:
		c.readNode(r, args)
	}
	if args.Err() != nil {
		r.err = errMalformed
	}
}

func (c *conn) answerRead(r *reading) bool {
	// Each of these may fail, and the owner then calls again. The read keeps its view, so the notifications before it stay the
	// same.
	if !r.settled && !c.prepare(r) {
		return false
	}
	if !c.notify(r.view.Zxid()) || !c.hasRoomFor(r.size, r.spliced) {
		if r.release == nil {
			r.release = c.hold(frontend.WholeState)
		}
		return false
	}
	if r.opcode == jute.OpPing {
		r.xid = jute.XidPing // as in ZooKeeper, whatever the request had
		c.shrinkOutput()
	}
	b, err := slices.Grow(c.beginReply(r.xid, r.zxid, codeOf(r.err)), r.size-r.spliced), r.err
	switch {
	case err != nil:
	case r.opcode == jute.OpMultiRead:
		b, err = c.appendMultiRead(b, r)
	case r.lookup.opcode != 0:
		b = r.lookup.append(b, r.view, &c.out)
		c.s.Metrics.ReadDone(op.ReadInfo{Level: op.Sequential, Staleness: -1}, c.s.leads.Load())
	default:
		b = append(b, r.reply...)
	}
	c.endFrame(b)
	if err != nil {
		c.explain(r.request, err)
	}
	if r.opcode != jute.OpPing {
		c.done(r.request, verbOf(r.opcode), err)
	}
	c.endRead(r)
	return true
}

// prepare gets the result and the size of the read at the head of the queue, if that is possible now.
func (c *conn) prepare(r *reading) bool {
	var why *reason
	if r.round != nil {
		if !r.round.done.Load() {
			return false
		}
		why = r.round.failure
	}
	if why == nil {
		why = c.settle(r)
	}
	if why != nil {
		c.finish(why)
		return false
	}
	switch {
	case r.err != nil:
	case r.opcode == jute.OpMultiRead:
		r.err = c.eachOfMulti(r, func(l *lookup) bool {
			r.count(l)
			return c.checkSize(r) == nil
		})
	case r.lookup.opcode != 0:
		r.count(&r.lookup)
	default:
		r.size = len(r.reply)
	}
	if r.err == nil {
		r.err = c.checkSize(r)
	}
	if r.err != nil {
		r.size, r.spliced = 0, 0
	}
	r.settled = true
	return true
}

// checkSize returns an error if a response is too large to be sent.
//
// Splices don't count towards the client's share. They take no memory, and the protocol has no
// pages, so a client that couldn't list a directory couldn't empty it either.
func (c *conn) checkSize(r *reading) *op.Error {
	if limit := c.s.pools.Answers.Alone(); int64(r.size-r.spliced) > limit {
		return op.Errorf(op.TooLarge, "the response would take more than %d bytes of memory (option max-answer-memory)", limit)
	}
	if r.size >= math.MaxInt32 {
		return op.Errorf(op.TooLarge, "the response would have 2 GiB or more, which ZooKeeper's protocol can't carry; use coord ls")
	}
	return nil
}

// count adds a lookup to the size of the response.
func (r *reading) count(l *lookup) {
	content := l.contentBytes(r.view)
	r.size += lookupFields + content
	if content >= minSplice {
		r.spliced += content
	}
	for _, a := range l.res.ACL {
		r.size += lookupFields + len(a.ID)
	}
}

// giveBack gives back the body and the view.
func (c *conn) giveBack(r *reading) {
	r.body.release(c.s.pools.Bodies)
	if r.release != nil {
		r.release()
	}
}

// endRead gives back what an answered read holds.
func (c *conn) endRead(r *reading) {
	large := r.body.n > 0
	c.giveBack(r)
	if !large && (!r.atCursor || r.overtaker == nil) { // otherwise the cursor may still look at it
		*r = reading{args: r.args[:0]}
		c.s.spareReads.Put(r)
	}
}

func (c *conn) abandonRead(r *reading) {
	if r.round != nil && r.round.abandon != nil {
		r.round.abandon()
	}
	c.giveBack(r)
}

// round is the linearizable read for which a sync waits. Later reads then see a view that is at least as new, or one that is
// frozen at a write which was submitted after the sync had arrived.
type round struct {
	abandon func() bool
	failure *reason
	done    atomic.Bool
}

func (c *conn) beginRound() *round {
	r := new(round)
	c.queue.undriven = true
	r.abandon = c.s.Member.ViewLater(op.ReadOptions{Level: op.Linearizable}, func(v *fsm.View, info op.ReadInfo, err error) {
		if err != nil {
			r.failure = notServing
		} else if s, alive := v.Session(c.id); alive && s.Epoch != c.epoch {
			r.failure = sessionMoved
		} else {
			c.s.Metrics.ReadDone(info, c.s.leads.Load())
		}
		r.done.Store(true)
		c.wake()
	})
	return r
}

// verbOf returns the name of a read in metrics and the audit log. It is that of the other front ends, if they have one.
func verbOf(o jute.Opcode) string {
	switch o {
	case jute.OpGetData:
		return op.VerbGet.String()
	case jute.OpExists:
		return op.VerbExists.String()
	case jute.OpGetChildren, jute.OpGetChildren2:
		return op.VerbChildren.String()
	case jute.OpGetACL:
		return op.VerbGetACL.String()
	}
	return o.String()
}

// lookup is a read of one node.
type lookup struct {
	opcode jute.Opcode
	path   string
	res    op.Result
	get    op.Get // which would otherwise be allocated
}

// find sets the result.
func (c *conn) find(v *fsm.View, l *lookup) {
	var o op.Op
	switch l.opcode {
	case jute.OpGetData:
		l.get, o = op.Get{Path: l.path}, &l.get
	case jute.OpGetACL:
		o = &op.GetACL{Path: l.path}
	default:
		o = &op.Exists{Path: l.path}
	}
	l.res = v.Read(o, c.who.Auth)
	if l.res.Err != nil && l.res.Err.Code == op.Denied {
		l.res = asLibrariesExpect(v.Access(), c.who.Auth, l.node(), l.opcode == jute.OpExists, l.res)
	}
	switch {
	case l.opcode == jute.OpExists && strings.Contains(l.path, "\x00"):
		l.res.Err = &op.Error{Code: op.BadPath}
	case l.res.Err != nil:
	case l.res.Stat == nil:
		l.res.Err = &op.Error{Code: op.NoNode}
	default:
		c.s.Metrics.SampleRead(o, c.who.Client)
	}
}

func (l *lookup) lists() bool {
	return l.opcode == jute.OpGetChildren || l.opcode == jute.OpGetChildren2
}

// node returns the path of the node. An empty one is the root.
func (l *lookup) node() string { return cmp.Or(l.path, op.Root) }

// lookupFields is roughly the size of a response without its content, and of an entry of an ACL without its id.
const lookupFields = 100

// contentBytes returns the size of the value or of the names in the response. A frame begins with
// its length. Counting the names for that would let a few hundred clients of a large directory
// take all processors for seconds, even if they read nothing.
func (l *lookup) contentBytes(v *fsm.View) int {
	if l.res.Err != nil || !l.lists() {
		return len(l.res.Data)
	}
	return lengthBytes*int(l.res.Stat.NumChildren) + int(v.ChildNameBytes(l.node()))
}

// appendNames is a function of its own, because a loop's variables are allocated even if it doesn't run.
func appendNames(b []byte, v *fsm.View, dir string) []byte {
	for name := range v.ChildNames(dir) {
		b = jute.AppendString(b, name)
	}
	return b
}

// append appends the result to b, which is the frame that o is getting.
func (l *lookup) append(b []byte, v *fsm.View, o *output) []byte {
	switch l.opcode {
	case jute.OpGetData:
		if data := l.res.Data; len(data) >= minSplice {
			b = jute.AppendInt(b, len(data))
			o.splice(b, splice{bytes: len(data), value: data})
		} else {
			b = jute.AppendBuffer(b, data)
		}
	case jute.OpGetACL:
		b = jute.AppendACL(b, certid.ForJava(l.res.ACL))
	case jute.OpGetAllChildrenNumber:
		u, _ := v.Usage(l.node())
		return jute.AppendInt(b, int32(u.Nodes-1))
	case jute.OpGetChildren, jute.OpGetChildren2:
		b = jute.AppendInt(b, l.res.Stat.NumChildren)
		if bytes := l.contentBytes(v); bytes >= minSplice {
			o.splice(b, splice{bytes: bytes, view: v, dir: l.node()})
		} else {
			b = appendNames(b, v, l.node())
		}
		if l.opcode == jute.OpGetChildren {
			return b
		}
	}
	return jute.AppendStat(b, l.res.Stat)
}

// watch returns the watch that the read leaves if it was asked to.
func (l *lookup) watch() kinds {
	switch err := l.res.Err; {
	case err == nil && l.lists():
		return childWatch
	case err == nil, err.Code == op.NoNode && l.opcode == jute.OpExists:
		return dataWatch
	}
	return 0
}

func (c *conn) readNode(r *reading, args *jute.Reader) {
	l := &r.lookup
	l.opcode, l.path = r.opcode, path(args)
	if r.opcode != jute.OpGetACL && r.opcode != jute.OpGetAllChildrenNumber {
		args.Bool() // r.atCursor
	}
	if args.Err() != nil {
		return
	}
	c.find(r.view, l)
	r.err = l.res.Err
	if r.atCursor && !c.s.watches.add(c, l.path, l.watch()) {
		r.fatal = tooManyWatches
	}
}

// eachOfMulti executes the reads of a multiRead while f returns true. Each has its own error, and none leaves a watch. They are
// executed once for the size and once for the response, because their results could take far more memory than the request.
func (c *conn) eachOfMulti(r *reading, f func(*lookup) bool) *op.Error {
	args, l := jute.NewReader(r.args), &r.lookup
	for o, more := nextInMulti(args); more; o, more = nextInMulti(args) {
		*l = lookup{opcode: o, path: path(args)}
		args.Bool()
		if o != jute.OpGetData && o != jute.OpGetChildren {
			return errMalformed
		}
		c.find(r.view, l)
		if !f(l) {
			break
		}
	}
	if args.Err() != nil {
		return errMalformed
	}
	return nil
}

// appendMultiRead also returns the error of a read that was denied, for the audit log.
func (c *conn) appendMultiRead(b []byte, r *reading) (_ []byte, denied *op.Error) {
	c.eachOfMulti(r, func(l *lookup) bool {
		code := codeOf(l.res.Err)
		if code == jute.OK {
			b = l.append(appendMultiHeader(b, l.opcode, jute.OK), r.view, &c.out)
		} else {
			b = appendMultiError(b, code)
		}
		if code == jute.NoAuth {
			denied = l.res.Err
		}
		return true
	})
	return appendMultiEnd(b), denied
}

func (c *conn) ephemerals(v *fsm.View, prefix string) (paths []string) {
	if trimmed := strings.TrimSpace(prefix); trimmed == "" || trimmed == op.Root {
		prefix = ""
	}
	s, _ := v.Session(c.id)
	for path := range s.Ephemerals() {
		if strings.HasPrefix(path, prefix) {
			paths = append(paths, path)
		}
	}
	return paths
}
