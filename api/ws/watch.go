package ws

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// watches is the part of a connection that has its watches and awaits. It is guarded by conn.mu.
type watches struct {
	byID       map[uint64]*subscription // nil before the first one
	bookmarked time.Duration            // when bookmarks were last queued
}

// has reports whether w is still on the connection. w may be nil.
func (x *watches) has(w *subscription) bool { return w != nil && x.byID[w.id] == w }

// bookmarksAt returns when the next bookmarks are due.
func (x *watches) bookmarksAt(interval time.Duration) time.Duration {
	if len(x.byID) == 0 {
		return forever
	}
	return x.bookmarked + interval
}

// subscription is a watch of a connection: a cursor in the history, which the sender reads when it has sent everything
// older.
type subscription struct {
	filter watch.Filter
	data   bool
	gauge  func()   // removes the watch from the metrics
	queued bool     // in queue.ready; guarded by conn.mu
	await  *request // the await that ends with the first event; nil for a normal watch

	// Used only by the sender.
	begun     bool // beginAwait was called
	postponed bool // in the backlog
	replays   bool // it is catching up; see replay.go
	inLine    bool // in batch.replays

	id     uint64
	stream *watch.Stream // nil before the watch has started
	state  *fsm.View     // the initial state, while it is being sent; otherwise nil
	unhold func()        // ends the hold of state
	after  string        // the last path of it that was sent
	pos    op.Zxid       // all matching events up to here were sent
	told   op.Zxid       // the last zxid that was sent to the client
	live   op.Zxid       // events after it are new, not replayed
	rest   []op.Event    // taken from the stream, and too much for the last message
	end    op.Zxid       // the zxid of the stream after rest
}

// ofHolder reports whether the watch may be that of a Go holder: one of a few types, without data.
func (w *subscription) ofHolder() bool {
	return !w.data && w.state == nil && w.await == nil && w.filter.Types != 0 && w.filter.Types != watch.Copy
}

// startWatch adds the watch, and waits for the state at which it starts.
func (c *conn) startWatch(r *request, f *frame.Watch) {
	w := &subscription{id: f.ID, data: f.Data}
	w.filter = watch.Filter{Path: f.Path, Scope: f.Scope, Types: f.Types, Auth: c.who().Auth}
	if err := c.reserve(w); err != nil {
		c.finishWith(r, err)
		return
	}
	r.watch = w
	o := f.Options
	if f.Start == frame.FromSince {
		o = op.ReadOptions{Level: op.Eventual, MinZxid: f.Since} // a zxid in the future is an error
	}
	c.viewLater(r, o)
}

func (c *conn) reserve(w *subscription) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := len(c.watches.byID); n >= c.s.limits.ConnWatches {
		c.s.metrics.Rejected("overload")
		return &op.Error{
			Code: op.Overloaded, Limit: int64(c.s.limits.ConnWatches), Have: int64(n) + 1,
			Detail: "too many watches on this connection; watch a subtree instead of each node, or end some",
		}
	}
	if err := c.s.frontend.Watches.TakeWith(c.who().Client, len(w.filter.Path)); err != nil {
		return err
	}
	if c.watches.byID == nil {
		c.watches.byID = make(map[uint64]*subscription)
	}
	c.watches.byID[w.id] = w
	return nil
}

// remove removes the watch and closes it, unless that was already done.
func (c *conn) remove(w *subscription) {
	c.mu.Lock()
	mine := c.takeOutLocked(w)
	c.mu.Unlock()
	if mine {
		w.close()
	}
}

// takeOutLocked removes the watch, so that its id can be used again. If it returns true, the caller must close the
// watch.
func (c *conn) takeOutLocked(w *subscription) bool {
	if !c.watches.has(w) {
		return false
	}
	delete(c.watches.byID, w.id)
	c.s.frontend.Watches.GiveWith(c.who().Client, len(w.filter.Path))
	return true
}

// close closes the stream.
func (w *subscription) close() {
	if w.stream != nil {
		w.stream.Close()
		w.stream, w.rest = nil, nil
		w.dropState()
		w.gauge()
	}
}

func (w *subscription) dropState() {
	if w.unhold != nil {
		w.unhold()
	}
	w.state, w.unhold = nil, nil
}

// unwatch ends a watch for the client. Its id is free at once, for the next requests in the pipeline. The sender closes
// the stream. If the watch hasn't been answered yet, it is answered first. unwatch can also end a write without a
// sequence number, whose client has stopped waiting.
func (c *conn) unwatch(r *request, id uint64) {
	c.mu.Lock()
	w, begun := c.watches.byID[id], c.requests.pending[id]
	abandon := func() bool { return false }
	switch {
	case w == nil && begun.endable():
		c.requests.settle(begun)
		c.mu.Unlock()
		c.answerGivenUp(begun, nil)
		c.finish(r)
		return
	case w == nil && begun != nil && !begun.room.Granted():
		begun.room.Release() // doWithRoom answers
	case w == nil:
		r.err = op.Errorf(op.BadRequest, "there is no watch %d on this connection", id)
	case begun != nil:
		c.requests.settle(begun)
		if begun.parked {
			begun.start = c.s.uptime()
		}
		// The watch has no response yet. It gets an error, ahead of the response to unwatch.
		c.queueAnswerLocked(begun.withoutAnswer())
		if begun.abandon != nil {
			abandon = begun.abandon
		}
		fallthrough
	default:
		c.takeOutLocked(w)
		// Only the sender may use the stream. It closes it when it drops r.
		r.ended = w
	}
	c.mu.Unlock()
	abandon()
	c.finish(r)
}

// isOpen reports whether the watch is still on the connection.
func (c *conn) isOpen(w *subscription) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.watches.has(w)
}

// dropWatches removes all watches. The reader may still add another one afterwards, which is never started.
func (c *conn) dropWatches() {
	c.mu.Lock()
	all := slices.Collect(maps.Values(c.watches.byID))
	c.mu.Unlock()
	for _, w := range all {
		c.remove(w)
	}
}

// appendWatching starts the watch and appends the response.
func (c *conn) appendWatching(r *request, f *frame.Watch) error {
	w, err := r.watch, r.err
	switch stale, _ := c.s.frontend.Stale(); {
	case err != nil:
	case stale != nil && f.Start != frame.FromInitial: // an initial state has the consistency that the client asked for
		err = stale
	case !c.isOpen(w):
		err = op.Errorf(op.BadRequest, "unwatch ended the watch before it started")
	default:
		err = c.open(w, r.view, f)
	}
	if err != nil {
		err = handler.ReadError(err)
		if w != nil {
			c.remove(w)
		}
		c.out.buf = c.codec.appendFailed(c.out.buf, f.ID, c.explain(err))
		return err
	}
	c.show(w.pos)
	c.out.buf = c.codec.append(c.out.buf, &frame.Watching{Watch: f.ID, Pos: w.pos})
	// Events wait until deliverInitial has sent the last page.
	if w.state != nil {
		w.unhold = c.hold()
		c.again(w)
	} else {
		w.stream.OnReady(func() { c.again(w) })
	}
	return nil
}

func (c *conn) open(w *subscription, v *fsm.View, f *frame.Watch) (err error) {
	w.pos = v.Zxid()
	w.live = w.pos
	if f.Start == frame.FromSince {
		w.pos = f.Since
		w.replays = !w.ofHolder()
	}
	w.told = w.pos
	if f.Start == frame.FromInitial {
		// Only a trial, so that an error is the response to the request and not the end of a watch that has begun.
		c.s.frontend.CatchUp(handler.InitialNodes(v, &w.filter), func() { _, err = w.page(v) })
		if err != nil {
			return err
		}
		w.state = v
	}
	w.stream, err = c.s.backend.Watch(w.filter, w.pos)
	if f.Start == frame.FromSince {
		c.s.metrics.WatchResumed(err, w.pos == v.Zxid())
	}
	if err == nil {
		w.gauge = c.s.metrics.WatchBegan(w.filter.Scope)
	}
	return err
}

// again queues the watch, because it may have something to send. It is called with the history locked.
func (c *conn) again(w *subscription) {
	c.mu.Lock()
	if !w.queued {
		w.queued = true
		q := c.queueLocked()
		q.ready = append(q.ready, w)
	}
	c.mu.Unlock()
}

// page reads the next part of the initial state.
func (w *subscription) page(v *fsm.View) (*op.Result, error) {
	return handler.ReadInitial(v, &w.filter, w.after)
}

// deliverAll sends the next events of the queued watches. If they are due, it also sends bookmarks to the quiet ones.
func (c *conn) deliverAll(q *queue) error {
	for len(q.ready) > 0 {
		w := q.ready[0]
		q.ready = q.ready[1:]
		if err := c.deliverInTurn(w); err != nil {
			return err
		}
	}
	if err := c.replay(); err != nil {
		return err
	}
	if q.bookmarks {
		return c.sendBookmarks()
	}
	return nil
}

// deliver sends the next events of a watch, at most one message.
func (c *conn) deliver(w *subscription) error {
	switch {
	case w.await != nil:
		return c.deliverAwait(w)
	case w.stream == nil, c.sessionOver() != nil: // it has ended in the meantime
		return nil
	case w.state != nil:
		return c.deliverInitial(w)
	}
	events, pos, err := c.nextEvents(w)
	if err != nil {
		return c.endWatch(w, err)
	}
	// Checked again after Take: the events may be the deletions of this session's own nodes.
	if c.sessionOver() != nil {
		return nil // the client gets the end of the session instead
	}
	// Nothing matched. A bookmark tells the client of the new zxid later.
	if len(events) == 0 {
		w.pos = pos
		return nil
	}
	if err := c.appendEvents(w, events, pos); err != nil {
		return c.endWatch(w, err)
	}
	return c.appended()
}

// nextEvents returns the next events of a watch, and the zxid after them.
func (c *conn) nextEvents(w *subscription) ([]op.Event, op.Zxid, error) {
	if w.rest == nil {
		return w.stream.Take(handler.TakeEvents)
	}
	events := w.rest
	w.rest = nil
	c.again(w) // this turn may be the one that the stream has asked for
	return events, w.end, nil
}

func (c *conn) deliverInitial(w *subscription) error {
	var page *op.Result
	var err error
	// The page is read in its turn too. Otherwise each connection that waits for one would hold a page that nothing counts.
	refusal := c.appendLarge(handler.InitialNodes(w.state, &w.filter), func() int {
		if page, err = w.page(w.state); err != nil {
			return 0
		}
		return handler.ResultBytes(page)
	}, func() {
		if err == nil {
			c.out.buf = c.codec.append(c.out.buf, &frame.Initial{Watch: w.id, Pos: w.pos, Nodes: page.Nodes, More: page.More})
		}
	})
	if refusal != nil {
		err = refusal
	}
	if err != nil {
		return c.endWatch(w, err)
	}
	if page.More {
		w.after = page.Nodes[len(page.Nodes)-1].Path
		c.again(w)
	} else {
		w.dropState()
		w.stream.OnReady(func() { c.again(w) })
	}
	return c.appended()
}

// endWatch ends a watch that can't continue, but not the connection. If the reason is that there wasn't enough memory
// for the next events, the client can start the watch again at the same zxid. Events for slow clients thus stay in
// the history, and not in a buffer.
func (c *conn) endWatch(w *subscription, err error) error {
	e := problem.Of(err).What
	switch {
	case handler.PositionLost(err):
		c.s.metrics.SlowConsumer()
	case e.Code != op.Overloaded && e.Code != op.Denied:
		c.s.log.Warn("watch ended with an error", "connection", c.who().Request.String(), "error", err)
	}
	c.remove(w)
	c.out.buf = c.codec.append(c.out.buf, &frame.Ended{Watch: w.id, Pos: w.pos, Err: c.s.guard.Explain(c.who(), e)})
	return c.appended()
}

// appendEvents appends the transactions up to pos that fit into one message, and keeps the others for the watch's next turn. An event
// includes the node's data unless the node has changed again.
func (c *conn) appendEvents(w *subscription, events []op.Event, pos op.Zxid) error {
	var v *fsm.View
	if w.data {
		var err error
		if v, err = c.viewAt(events[len(events)-1].Zxid); err != nil {
			return err
		}
	}
	f := &c.out.news
	*f = frame.Events{Watch: w.id, Pos: pos}
	defer func() { f.Events = nil }() // the batch goes back to its pool, and must not keep the data
	err := c.appendLarge(len(events), func() (bytes int) {
		f.Events = handler.WithDataUpTo(bulkBytes, v, w.filter.Auth, events)
		if n := len(f.Events); n < len(events) {
			f.Pos = events[n-1].Zxid
		}
		for i := range f.Events {
			bytes += len(f.Events[i].Data)
		}
		return bytes
	}, func() {
		c.out.buf = c.codec.append(c.out.buf, f)
	})
	if err != nil {
		return err
	}
	if n := len(f.Events); n < len(events) {
		w.rest, w.end = events[n:], pos
		events, pos = events[:n], f.Pos
		c.again(w)
	}
	for i := range events {
		c.s.metrics.EventSent(events[i].Type)
	}
	// Only after success: otherwise endWatch reports the old zxid, from which the client gets these events again.
	w.pos, w.told = pos, pos
	c.show(pos)
	if first := events[0].Zxid; first > w.live {
		c.out.events = append(c.out.events, first)
	}
	return nil
}

// viewAt returns a state that has reached z. It may have to wait for a moment, because events are published before the state that
// contains them.
func (c *conn) viewAt(z op.Zxid) (*fsm.View, error) {
	o := op.ReadOptions{Level: op.Eventual, MinZxid: z}
	if v, _, err, ok := c.s.backend.ViewNow(o); ok {
		return v, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.s.limits.RequestTimeout)
	defer cancel()
	v, _, err := c.s.backend.View(ctx, o)
	return v, handler.ReadError(err)
}

// appendUnwatched appends the response of unwatch.
func (c *conn) appendUnwatched(r *request) error {
	res := &op.Result{}
	if r.err != nil {
		res.Err = problem.Of(r.err).What
	}
	c.out.buf = c.codec.appendReply(c.out.buf, nil, &frame.Reply{ID: requestID(r.frame), Result: res})
	return r.err
}

// sendBookmarks sends the current zxid of quiet watches, so that they can resume there. Otherwise the history might
// no longer have their last zxid.
func (c *conn) sendBookmarks() error {
	c.mu.Lock()
	var quiet []*subscription
	for _, w := range c.watches.byID {
		if !w.queued {
			quiet = append(quiet, w)
		}
	}
	c.mu.Unlock()
	for _, w := range quiet {
		if w.stream == nil || w.state != nil {
			continue
		}
		// A bookmark says that all events up to it were sent. This sends any that are left, and advances w.pos.
		if err := c.deliverInTurn(w); err != nil {
			return err
		}
		if w.stream == nil || w.await != nil || w.pos <= w.told {
			continue
		}
		w.told = w.pos
		c.show(w.pos)
		c.out.buf = c.codec.append(c.out.buf, &frame.Bookmark{Watch: w.id, Pos: w.pos})
		if err := c.appended(); err != nil {
			return err
		}
	}
	return nil
}
