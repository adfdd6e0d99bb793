package workload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
	"github.com/coord-kv/coord/watch"
)

// goClient leaves retries, failover and keep-alives to package coord.
type goClient struct {
	r       *Round
	client  *coord.Client
	session *coord.Session // may be nil
	tree    interface {    // the session if there is one, otherwise the client
		Get(context.Context, string, ...coord.ReadOption) (*coord.Node, error)
		Conn() recipe.Conn
	}
	events recipe.Events
	hasty  bool // do cancels most calls early
}

func newGoClient(r *Round) *goClient {
	var options []coord.Option
	if token := r.someToken(); token != "" {
		options = append(options, coord.WithToken(token))
	}
	c := r.NewClient(r.Machines, options...)
	return &goClient{r: r, client: c, tree: c}
}

// NewClient returns a Go client with the endpoints of some machines.
func (r *Round) NewClient(machines []*Machine, options ...coord.Option) *coord.Client {
	options = append([]coord.Option{coord.WithTLS(r.TLS), coord.WithDialer(r.NewDialer())}, options...)
	scheme := "http://"
	if r.TLS != nil {
		scheme = "https://"
	}
	for _, m := range machines {
		options = append(options, coord.WithEndpoints(scheme+m.IP+HTTPPort))
	}
	c, err := coord.New(options...)
	if err != nil {
		panic(err) // the options are valid
	}
	return c
}

func limited() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), CallTime)
}

func (c *goClient) worked(err error) bool { return c.r.Worked(err) }

// Worked reports whether a call of the Go client has returned nil. It fails the run if the error is unexpected.
func (r *Round) Worked(err error) bool {
	if e, ok := errors.AsType[*op.Error](err); ok {
		r.expect(Go, e)
	} else if err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, coord.ErrClosed) {
		r.Violate("a client of Go has got an unexpected error: %v", err)
	}
	return err == nil
}

// moment returns a time between some microseconds and CallTime, so that it can end in any phase of a call.
func (c *goClient) moment() time.Duration { return c.r.UpTo(CallTime >> c.r.Rand.IntN(16)) }

func (c *goClient) do(o op.Op, ro *op.ReadOptions) (res *op.Result, info op.ReadInfo) {
	limit := CallTime
	if c.hasty {
		limit = c.moment()
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	var err error
	switch get, ok := o.(*op.Get); {
	case ro == nil:
		res, err = c.tree.Conn().Do(ctx, o)
	case !ok:
		res, err = c.tree.Conn().Read(ctx, o, *ro)
	default:
		levels := []coord.ReadOption{coord.Linearizable(), coord.Sequential(), coord.Bounded(ro.Max), coord.Eventual()}
		var n *coord.Node
		if n, err = c.tree.Get(ctx, get.Path, levels[ro.Level], coord.Info(&info)); err == nil {
			res = &op.Result{Zxid: info.Zxid, Data: n.Data, Stat: &n.Stat}
		}
	}
	c.worked(err)
	if e, ok := errors.AsType[*op.Error](err); ok {
		res = &op.Result{Zxid: e.Zxid, Err: e}
	}
	return res, info
}

func (c *goClient) open(ttl time.Duration) op.SessionID {
	ctx, cancel := limited()
	defer cancel()
	s, err := c.client.Session(ctx, coord.TTL(ttl))
	if !c.worked(err) {
		return 0
	}
	c.session, c.tree = s, s
	return s.Conn().Session()
}

func (c *goClient) keepAlive() time.Time {
	if c.session.Context().Err() != nil {
		return time.Time{}
	}
	return c.session.ValidUntil()
}

// lock sometimes begins with an attempt that it cancels. If that left its node behind, all clients would wait for ever.
func (c *goClient) lock() (token, at op.Zxid, unlock func() bool) {
	if c.r.Rand.IntN(4) == 0 {
		ctx, cancel := context.WithTimeout(c.r.ctx, c.moment())
		defer cancel()
		held, err := lock.New(c.session, lockName, lock.Owner(fmt.Sprint("hasty-", c.r.Rand.Uint64()))).Lock(ctx)
		if c.worked(err) && !c.worked(held.Unlock(c.r.ctx)) {
			return 0, 0, nil
		}
	}
	held, err := lock.New(c.session, lockName).Lock(c.r.ctx)
	if !c.worked(err) {
		return 0, 0, nil
	}
	return held.Token().Zxid, c.session.Zxid(), func() bool { return c.worked(held.Unlock(c.r.ctx)) }
}

func (c *goClient) wait(ctx context.Context) {
	_, err := lock.New(c.session, takenLock).Lock(ctx)
	c.worked(err)
}

func (c *goClient) receive() (id string, claim op.Zxid, ack func() bool, ok bool) {
	item, err := queue.New(c.session, queueName).TryReceive(c.r.ctx)
	if empty := errors.Is(err, queue.ErrEmpty); empty || !c.worked(err) {
		return "", 0, nil, empty
	}
	return item.ID, item.Token, func() bool { return c.worked(item.Ack(c.r.ctx)) }, true
}

func (c *goClient) changes(path string, from op.Zxid) (b check.WatchBatch, ok bool) {
	var err error
	if c.events == nil {
		c.events, err = c.tree.Conn().Watch(c.r.ctx, watch.Filter{Path: path, Scope: watch.Subtree}, from)
	}
	if err == nil {
		b.Events, b.At, err = c.events.Next(c.r.ctx)
	}
	return b, c.worked(err)
}

func (c *goClient) close(abandon bool) {
	if c.session != nil && !abandon {
		ctx, cancel := limited()
		defer cancel()
		c.worked(c.session.Close(ctx))
	}
	c.client.Close()
}
