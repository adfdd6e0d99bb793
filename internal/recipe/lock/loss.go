package lock

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// How a holder learns of its loss. The event is enough to stop it. No read may come first, because
// on a congested link each one takes seconds, in which the next holder may begin.

const (
	// reasonTime limits the read of the reason for a loss. A program may log that before it stops.
	reasonTime = 500 * time.Millisecond
	// asideTime limits other reads without which a recipe can do, such as those that word an error.
	asideTime = 2 * time.Second
)

// loss is a not_holder whose reason is read only when somebody asks for its text or its *op.Error.
// errors.Is never waits for that.
type loss struct {
	bare      *op.Error
	explained func() *op.Error
}

func (e *loss) Error() string      { return e.explained().Error() }
func (e *loss) As(target any) bool { return errors.As(e.explained(), target) }
func (e *loss) Unwrap() error      { return e.bare }

// Explained returns an error of Lost as a plain *op.Error, for which it may have to read.
func Explained(err error) error {
	if e, ok := err.(*loss); ok {
		return e.explained()
	}
	return err
}

// ExplainAside starts to read the reason of an error of Lost, and returns an error that only waits
// for that read. The wait has its own limit, because a program may hold any mutex while it logs.
func ExplainAside(err error) error {
	e, ok := err.(*loss)
	if !ok {
		return err
	}

	reading, done := context.WithTimeout(context.Background(), reasonTime+reasonTime/10)
	go func() {
		defer done()
		e.explained()
	}()
	return &loss{e.bare, func() *op.Error {
		<-reading.Done()
		if reading.Err() == context.DeadlineExceeded {
			return e.bare
		}
		return e.explained()
	}}
}

// newLoss returns a loss whose detail describe reads. cause may be nil.
func (l *waitQueue) newLoss(cause error, describe func(context.Context) string) error {
	with := func(detail string) *op.Error {
		return (&op.Error{Code: op.NotHolder, Outcome: op.Decided, Path: l.dir, Detail: detail}).WithCause(cause)
	}

	return &loss{with(""), sync.OnceValue(func() *op.Error {
		ctx, cancel := context.WithTimeout(l.conn.Context(), reasonTime)
		defer cancel()
		return with(describe(ctx))
	})}
}

// aside returns the context for reads without which the recipe can do.
func (l *waitQueue) aside() (context.Context, context.CancelFunc) {
	return context.WithTimeout(l.conn.Context(), asideTime)
}

// asOf reads a state that includes a zxid. The member that has sent its event needs no leader.
func asOf(at op.Zxid) op.ReadOptions { return op.ReadOptions{Level: op.Eventual, MinZxid: at} }

// notHeld returns the loss of a grant whose node is gone, with the reason if that was recorded.
func (l *waitQueue) notHeld(token op.Zxid, record string, fresh op.ReadOptions) error {
	return l.newLoss(nil, func(ctx context.Context) string {
		how := "released, expired or broken"
		if record != "" {
			if res, err := l.conn.Read(ctx, &op.Get{Path: record}, fresh); err == nil {
				t := pastHolderOf(op.Node{Data: res.Data, Stat: *res.Stat})
				how = t.end()
			}
		}
		return fmt.Sprintf("token %d no longer holds the lock: %s", token, how)
	})
}

// askedToResign returns the loss of a term that a transfer up to this zxid has asked to end.
func (l *waitQueue) askedToResign(term, at op.Zxid) error {
	return l.newLoss(ErrHandover, func(ctx context.Context) string {
		who := "another client"
		if h, _ := timerOf(ctx, l.conn, l.dir, asOf(at)); h.Token == term && h.By != "" {
			who = h.By
		}
		return fmt.Sprintf("%s has transferred the leadership of term %d; the next leader begins when this one has stopped and resigned", who, term)
	})
}

// waitUntilLost waits until the node of p is deleted, or if p leads, until it is asked to resign.
// token is the fencing token of the grant.
func (l *waitQueue) waitUntilLost(ctx context.Context, p *queuePosition, token op.Zxid, record string) error {
	within, end := l.during(ctx)
	defer end()

	for {
		gone, changed, err := l.awaitLoss(within, p)
		if err == nil && !gone && !changed { // the watch may have missed events
			gone, changed, err = l.readLoss(within, p, token)
		}

		switch {
		case gone:
			return l.lost(l.notHeld(token, record, asOf(p.zxid)))
		case changed && p.leads:
			return l.askedToResign(token, p.zxid)
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			return l.lost(err)
		}
	}
}

// awaitLoss waits until the holder's node is deleted, that of a leader is changed, or events may
// have been missed.
func (l *waitQueue) awaitLoss(ctx context.Context, p *queuePosition) (gone, changed bool, err error) {
	f := watch.Filter{Path: p.path, Types: watch.TypesOf(op.Deleted)}
	if p.leads { // a watch of the node alone wouldn't end when the directory's ACL hides transfers
		f = watch.Filter{Path: l.dir, Scope: watch.Children, Types: watch.TypesOf(op.Deleted, op.Changed)}
	}

	err = l.awaitEvents(ctx, p, f, func(list []op.Event) bool {
		for _, ev := range list {
			changed = changed || (ev.Path == p.path && ev.Type == op.Changed)
			gone = gone || (ev.Path == p.path && deleted(ev))
		}
		return gone || changed
	})
	return gone, changed, err
}

// readLoss reports whether the node of p is gone, or was changed after token. p.zxid advances.
func (l *waitQueue) readLoss(ctx context.Context, p *queuePosition, token op.Zxid) (gone, changed bool, _ error) {
	res, err := l.conn.Read(ctx, &op.Exists{Path: p.path}, linearizable)
	if err != nil {
		return false, false, err
	}

	p.zxid = res.Zxid
	return res.Stat == nil, res.Stat != nil && res.Stat.Mzxid > token, nil
}
