// Package follow keeps values up to date with a part of the tree. A [Mirror] applies changes to a copy of many nodes, so a
// change costs the same however many they are. A [Follower] repeats one small read after each change.
//
// Neither returns an older value than before, and both return the latest one in the end. They may skip values in
// between. If you need every change in order, use a watch.
package follow

import (
	"cmp"
	"context"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Reader reads a value that is as fresh as o requires. It also returns a zxid: the value includes all changes up to
// there. If it reads several states, this is the zxid of the oldest.
type Reader[T any] func(ctx context.Context, o op.ReadOptions) (value T, at op.Zxid, err error)

// Follower follows a value in the tree. Only one goroutine at a time may use it.
type Follower[T any] struct {
	conn   recipe.Conn
	filter watch.Filter
	read   Reader[T]
	bound  bool          // return an error if another cluster replaces the one of the first value
	seen   op.Zxid       // all changes up to here were returned
	events recipe.Events // at seen or somewhat earlier; nil before the first value
}

// New returns a Follower of the value that read returns. The filter must match every change of it.
func New[T any](c recipe.Conn, f watch.Filter, read Reader[T]) *Follower[T] {
	return &Follower[T]{conn: c, filter: f, read: read}
}

// Since sets the position up to which the caller already knows the value. The first value is then returned after the
// next change. Call it before Next.
func (f *Follower[T]) Since(at op.Zxid) *Follower[T] {
	f.seen = at
	return f
}

// Next returns the current value, and each later call waits for a change and returns the new one. The position can be
// passed to Since. If changes may have been missed, because the history is gone, the caller's rights have changed or
// the endpoint belongs to another cluster now, the current value is returned at once. The error is that of ctx or of the
// reader, denied if the caller may no longer read the value, or session_expired if the connection's session has ended.
func (f *Follower[T]) Next(ctx context.Context) (value T, at op.Zxid, err error) {
	ctx, cancel := During(ctx, f.conn)
	defer cancel()
	value, at, err = f.next(ctx)
	if lost := Lost(f.conn); err != nil && lost != nil {
		err = lost
	}
	return value, at, err
}

func (f *Follower[T]) next(ctx context.Context) (value T, at op.Zxid, err error) {
	if f.events == nil && f.seen == 0 {
		return f.begin(ctx)
	}
	pos, err := f.changed(ctx)
	if err == nil {
		value, at, err = f.read(ctx, op.ReadOptions{Level: op.Eventual, MinZxid: pos})
	}
	switch {
	case err == nil:
		f.seen = at
	case is(err, op.HistoryGone), is(err, op.ClusterChanged) && !f.bound:
		return f.begin(ctx)
	}
	return value, at, err
}

// begin reads the value and starts to watch at its position, so no change in between is missed.
func (f *Follower[T]) begin(ctx context.Context) (value T, at op.Zxid, err error) {
	f.Close()
	if value, at, err = f.read(ctx, op.ReadOptions{Level: op.Linearizable}); err != nil {
		return value, 0, err
	}
	f.seen = at
	f.events, err = f.conn.Watch(ctx, f.filter, at)
	return value, at, err
}

// changed waits for a change that the last value doesn't include. The watch can be behind the value, because that may
// be newer than the change for which it was read.
func (f *Follower[T]) changed(ctx context.Context) (op.Zxid, error) {
	if f.events == nil {
		var err error
		if f.events, err = f.conn.Watch(ctx, f.filter, f.seen); err != nil {
			f.events = nil
			return 0, err
		}
	}
	for {
		events, pos, err := f.events.Next(ctx)
		if err != nil {
			return 0, err
		}
		if n := len(events); n > 0 && events[n-1].Zxid > f.seen {
			return pos, nil
		}
	}
}

// Close ends the watch. If the Follower is used again, Next starts with the current value.
func (f *Follower[T]) Close() {
	if f.events != nil {
		f.events.Close()
	}
	f.events, f.seen = nil, 0
}

// Until follows the value until done returns true, and returns that value. If another cluster replaces the first one,
// that is an error, because the expected change may never happen there.
func Until[T any](ctx context.Context, c recipe.Conn, filter watch.Filter, read Reader[T], done func(T) bool) (T, error) {
	f := New(c, filter, read)
	f.bound = true
	defer f.Close()
	for {
		value, _, err := f.Next(ctx)
		if err != nil || done(value) {
			return value, err
		}
	}
}

// UntilDeleted waits until the node that was created at czxid no longer exists.
func UntilDeleted(ctx context.Context, c recipe.Conn, path string, czxid op.Zxid) error {
	read := func(ctx context.Context, o op.ReadOptions) (gone bool, at op.Zxid, err error) {
		if o.MinZxid != 0 { // the deletion's event has come, and a read would only delay the news
			return true, o.MinZxid, nil
		}

		res, err := c.Read(ctx, &op.Exists{Path: path}, o)
		if err != nil {
			return false, 0, err
		}
		return res.Stat == nil || res.Stat.Czxid != czxid, res.Zxid, nil
	}
	_, err := Until(ctx, c, watch.Filter{Path: path, Types: watch.TypesOf(op.Deleted)}, read, func(gone bool) bool { return gone })
	return cmp.Or(err, Lost(c)) // the end of the session deletes its nodes too
}

// During returns a context that ends with ctx or the connection's session.
func During(ctx context.Context, c recipe.Conn) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(c.Context(), cancel)
	return ctx, func() { stop(); cancel() }
}

// Lost returns session_expired if the connection's session is lost or can't be confirmed, otherwise nil.
func Lost(c recipe.Conn) error {
	if c.Context().Err() == nil {
		return nil
	}
	return &op.Error{
		Code: op.SessionExpired, Outcome: op.Decided,
		Detail: "the session has ended or can't be confirmed: " + context.Cause(c.Context()).Error(),
	}
}
