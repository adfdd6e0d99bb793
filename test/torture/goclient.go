//go:build linux

package main

import (
	"context"
	"errors"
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
	r       *round
	client  *coord.Client
	session *coord.Session // may be nil
	tree    interface {    // the session if there is one, otherwise the client
		Get(context.Context, string, ...coord.ReadOption) (*coord.Node, error)
		Conn() recipe.Conn
	}
	events recipe.Events
}

func newGoClient(r *round) *goClient {
	options := []coord.Option{coord.WithTLS(r.tls)}
	for _, m := range r.machines {
		options = append(options, coord.WithEndpoints(m.ip+httpPort))
	}
	c, err := coord.New(options...)
	if err != nil {
		panic(err) // the options are valid
	}
	return &goClient{r: r, client: c, tree: c}
}

func limited() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), callTime)
}

func (c *goClient) do(o op.Op, ro *op.ReadOptions) (res *op.Result, info op.ReadInfo) {
	ctx, cancel := limited()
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
	if e, ok := errors.AsType[*op.Error](err); ok {
		res = &op.Result{Zxid: e.Zxid, Err: e}
	}
	return res, info
}

func (c *goClient) open(ttl time.Duration) op.SessionID {
	ctx, cancel := limited()
	defer cancel()
	s, err := c.client.Session(ctx, coord.TTL(ttl))
	if err != nil {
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

func (c *goClient) lock() (token, at op.Zxid, unlock func() bool) {
	held, err := lock.New(c.session, lockName).Lock(c.r.ctx)
	if err != nil {
		return 0, 0, nil
	}
	return held.Token().Zxid, c.session.Zxid(), func() bool { return held.Unlock(c.r.ctx) == nil }
}

func (c *goClient) receive() (id string, claim op.Zxid, ack func() bool, ok bool) {
	item, err := queue.New(c.session, queueName).TryReceive(c.r.ctx)
	if err != nil {
		return "", 0, nil, errors.Is(err, queue.ErrEmpty)
	}
	return item.ID, item.Token, func() bool { return item.Ack(c.r.ctx) == nil }, true
}

func (c *goClient) changes(path string, from op.Zxid) (b check.WatchBatch, ok bool) {
	var err error
	if c.events == nil {
		c.events, err = c.tree.Conn().Watch(c.r.ctx, watch.Filter{Path: path, Scope: watch.Subtree}, from)
	}
	if err == nil {
		b.Events, b.At, err = c.events.Next(c.r.ctx)
	}
	return b, err == nil
}

func (c *goClient) close(abandon bool) {
	if c.session != nil && !abandon {
		ctx, cancel := limited()
		defer cancel()
		c.session.Close(ctx)
	}
	c.client.Close()
}
