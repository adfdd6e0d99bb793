package ws

import (
	"errors"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// An await is a read that is answered after a change. It combines a watch that ends with its first event and the read
// that usually follows, in one round trip. While it waits, it counts as a watch, not as a request.

// startAwait adds the watch. It starts once the state has reached since, because a zxid in the future is an error.
func (c *conn) startAwait(r *request, f *frame.Await) {
	if !f.Op.Verb().Reads() {
		c.finishWith(r, op.Errorf(op.BadRequest, "%s is not a read", f.Op.Verb()))
		return
	}
	r.op = f.Op
	w := &subscription{id: f.ID, await: r, pos: f.Since}
	w.filter = watch.Filter{Path: f.Path, Scope: f.Scope, Types: f.Types, Auth: c.who().Auth}
	if err := c.reserve(w); err != nil {
		c.finishWith(r, err)
		return
	}
	r.watch = w
	o := op.ReadOptions{Level: op.Eventual, MinZxid: f.Since}
	abandon := c.s.backend.ViewLater(o, func(_ *fsm.View, _ op.ReadInfo, err error) {
		if err != nil {
			c.finishWith(r, err)
		} else {
			c.again(w)
		}
	})
	c.mu.Lock()
	// The callback may have run already, and the sender may have parked the await. It must not get a timeout again.
	if !r.parked {
		r.abandon = abandon
	}
	c.mu.Unlock()
}

// historyGone reports whether the history no longer has the zxid, so that a change may have been missed. The await
// is then answered. Other errors are returned, because another await at the same zxid would fail as well.
func historyGone(err error) bool { return errors.Is(err, &op.Error{Code: op.HistoryGone}) }

// deliverAwait answers the await if there was a change.
func (c *conn) deliverAwait(w *subscription) error {
	switch {
	case !c.isOpen(w) || c.sessionOver() != nil: // it has ended in the meantime
		return nil
	case w.stream == nil:
		if !w.begun {
			c.beginAwait(w)
		}
		return nil
	}
	events, pos, err := w.stream.Take(1)
	switch {
	case len(events) > 0, historyGone(err):
		c.awaited(w, pos)
	case err != nil:
		c.finishWith(w.await, err)
	}
	return nil
}

// beginAwait starts the watch. The first call of OnReady's function follows at once.
func (c *conn) beginAwait(w *subscription) {
	w.begun = true
	stream, err := c.s.backend.Watch(w.filter, w.pos)
	switch {
	case historyGone(err):
		c.awaited(w, w.pos)
	case err != nil:
		c.finishWith(w.await, err)
	default:
		w.stream, w.gauge = stream, c.s.metrics.WatchBegan(w.filter.Scope)
		w.replays = true
		// From here on the await may wait for any time, so it must neither time out nor hold up the connection's other
		// requests.
		if c.park(w.await) {
			stream.OnReady(func() { c.again(w) })
		}
	}
}

// awaited reads from a state that has reached z, and answers the await. Until then it keeps its place as a watch, so
// that a client that doesn't read its responses can't cause any number of them.
func (c *conn) awaited(w *subscription, z op.Zxid) {
	// Only the stream. The watch stays in watches.byID until appendAwaited removes it.
	w.close()
	c.mu.Lock()
	wanted := c.requests.isPending(w.await)
	if wanted {
		w.await.start = c.s.uptime() // the metrics don't include the wait
	}
	c.mu.Unlock()
	if !wanted { // the request was given up
		return
	}
	if c.view(w.await, op.ReadOptions{Level: op.Eventual, MinZxid: z}) {
		c.s.backend.Drive() // events are published before the state that contains them
	}
}

// appendAwaited appends the response of an await, or its error.
func (c *conn) appendAwaited(r *request, f *frame.Await) error {
	if r.watch != nil {
		c.remove(r.watch)
	}
	if r.err == nil && r.view == nil {
		r.err = op.Errorf(op.BadRequest, "unwatch ended the await before there was a change")
	}
	return c.appendRead(r, f.Op)
}
