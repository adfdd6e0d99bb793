package recipe

import (
	"context"
	"errors"
	"log/slog"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Conn is the connection of one session to the service. Several recipes may use it at the same time. Its methods are
// safe for concurrent use, but those of one Events aren't.
type Conn interface {
	// Session returns the session to which everything belongs. It never changes.
	Session() op.SessionID
	// Do executes o at most once, in the name of the session, even if connections break. Every result except success is
	// an *op.Error: refused, rejected, or unknown if ctx ended before the response arrived. After success, a Read with
	// this Conn includes the effect.
	Do(ctx context.Context, o op.Op) (*op.Result, error)
	// Read executes a read operation on one state that is as fresh as ro requires.
	Read(ctx context.Context, o op.Op, ro op.ReadOptions) (*op.Result, error)
	// Watch returns the changes after from that match f, also if connections break. The Conn sets f.Auth.
	Watch(ctx context.Context, f watch.Filter, from op.Zxid) (Events, error)
	// Context ends when the session is lost or can no longer be confirmed. Its cause is the reason.
	Context() context.Context
}

// Logger is a Conn with a log, for failures that no call can return.
type Logger interface{ Log() *slog.Logger }

// Log returns the log of c, which discards everything unless c is a Logger.
func Log(c Conn) *slog.Logger {
	if l, ok := c.(Logger); ok {
		return l.Log()
	}
	return slog.New(slog.DiscardHandler)
}

// CleanupFailed logs the error of giving something up, for which no caller waits. It logs nothing if err is nil, or if
// nothing is left because the thing is gone or the session has ended, or if the attempt continues in the background.
func CleanupFailed(c Conn, err error) {
	is := func(code op.Code) bool { return errors.Is(err, &op.Error{Code: code}) }
	harmless := is(op.NotHolder) || is(op.NoNode) || is(op.SessionExpired) || is(op.Superseded) || is(op.OutcomeUnknown)
	if err != nil && c.Context().Err() == nil && !harmless {
		Log(c).Error("couldn't clean up; the session may keep a lock, item or place until it ends", "session", c.Session(), "error", err)
	}
}

// DeleteOwn deletes ephemeral nodes of the session, and ignores those that are gone. That needs
// no rights. It is for a waiter that may no longer send the transaction by which it leaves.
func DeleteOwn(c Conn, paths ...string) error {
	for _, path := range paths {
		_, err := c.Do(Finishing(c.Context()), &op.Delete{Path: path, If: op.Always})
		if err != nil && !errors.Is(err, &op.Error{Code: op.NoNode}) {
			return err
		}
	}
	return nil
}

// Forfeiter is a Conn whose session can end as if it had expired.
type Forfeiter interface {
	// Forfeit makes the session's close count as a loss, so that the delays of its locks begin.
	Forfeit()
}

// Identifier is a Conn that knows its cluster.
type Identifier interface {
	// ClusterID returns the ID of the cluster at the last connection, or 0 before the first one.
	ClusterID() uint64
}

// Keyer is a Conn that can send idempotency keys.
type Keyer interface {
	// DoOnce is like Do, but returns the first result if the key was used before.
	DoOnce(ctx context.Context, o op.Op, key string) (*op.Result, error)
}

// Endurer is a Conn that can keep its session through an outage. Otherwise it gives up a session that it can't confirm in time.
type Endurer interface {
	// Endure waits until ctx ends, which must include the end of Context. Meanwhile the session ends only when the cluster
	// says so. It is for a session that excludes nobody, and whose nodes should outlast an outage.
	Endure(ctx context.Context)
}

// Awaiter is a Conn that can wait for a change and read in one request.
type Awaiter interface {
	// Await executes the read operation o on a state that includes a change after from that matches f, and waits for
	// that change. It may return without a change, but never with an older state. The Conn sets f.Auth.
	Await(ctx context.Context, f watch.Filter, from op.Zxid, o op.Op) (*op.Result, error)
}

// Await works like Awaiter.Await with any Conn. If c isn't an Awaiter, it watches first and then reads.
func Await(ctx context.Context, c Conn, f watch.Filter, from op.Zxid, o op.Op) (*op.Result, error) {
	if a, ok := c.(Awaiter); ok {
		return a.Await(ctx, f, from, o)
	}
	at := from
	events, err := c.Watch(ctx, f, from)
	if err == nil {
		_, at, err = events.Next(ctx)
		events.Close()
	}
	if IgnoreGap(err) != nil {
		return nil, err
	}
	return c.Read(ctx, o, op.ReadOptions{Level: op.Eventual, MinZxid: max(at, from)})
}

// IgnoreGap ignores history_gone, for callers that read the state again afterwards.
func IgnoreGap(err error) error { return Unless(err, op.HistoryGone) }

// Unless returns err, or nil if it has this code.
func Unless(err error, code op.Code) error {
	if errors.Is(err, &op.Error{Code: code}) {
		return nil
	}
	return err
}

// Events returns the changes of a watch in order, without gaps. Only one goroutine at a time may use it.
type Events interface {
	// Next waits for changes and returns them, always complete transactions, with the new position. The error is that
	// of ctx or an *op.Error. After history_gone, changes may have been missed.
	Next(ctx context.Context) ([]op.Event, op.Zxid, error)
	Close()
}
