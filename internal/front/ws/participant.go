package ws

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/internal/front/rest/bind"
	"github.com/coord-kv/coord/internal/front/rest/problem"
	"github.com/coord-kv/coord/internal/protocol/encode"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

// Message decodes a request of a recipe.
type Message func(*bind.Object) *recipeRequest

// NewMessage returns a decoder for the requests of a route, which f answers. f also returns what was acquired, or nil.
func NewMessage(i *spec.Info, newIn func() any, f func(context.Context, handler.Acquirer, any) (any, *handler.Held, error)) Message {
	fields := bind.NewBinding(i).JSON
	return func(o *bind.Object) *recipeRequest {
		in, k := newIn(), &recipeRequest{verb: i.Message, kind: i.Kind(), wait: handler.AsLongAsConnected}
		bind.Fill(in, fields, o)
		bind.Check(in, o)
		if n, ok := in.(named); ok {
			k.name, k.dir = directory(o, n)
		}
		if p, ok := in.(acquiring); ok {
			k.acquires = true
			k.owner = p.Owned()
			k.wait = p.Observing().For(handler.AsLongAsConnected)
			p.Observing().Wait = &k.wait
		}
		k.run = func(ctx context.Context, x *recipeConn, k *recipeRequest) (any, *handler.Held, error) {
			p := &participant{x.Conn, x, k}
			if i.Method != http.MethodDelete {
				p.BeginClaim(false)
			}
			form, held, err := f(ctx, p, in)
			if err == nil && x.wait.Err() == nil {
				err = p.Deliver()
			}
			if err == nil && x.wait.Err() == nil {
				return form, held, nil
			}
			withdrawn := p.Undelivered(err == nil)
			if err == nil && withdrawn { // the last frames of the connection may still reach the client
				return nil, nil, op.Errorf(op.Draining, "the connection is ending; send the request again on another one")
			}
			return form, held, err
		}
		return k
	}
}

// named is implemented by the parameters of requests about something that has a directory.
type named interface {
	Dir() (name, dir string, err error)
}

// acquiring is implemented by the parameters of requests that acquire something.
type acquiring interface {
	Observing() *spec.Patience
	Owned() string
}

// directory returns the name and directory that a request refers to.
func directory(o *bind.Object, in named) (name, dir string) {
	name, dir, err := in.Dir()
	if err != nil && len(o.Faults.Fields) == 0 {
		o.Fault("name", "%s", problem.Of(err).What.Detail)
	}
	return name, dir
}

// participant is the session of a connection, as used by one request.
type participant struct {
	handler.Conn // a copy of that in recipeConn, with the claim of the request
	*recipeConn
	k *recipeRequest
}

var (
	_ handler.Acquirer = (*participant)(nil)
	_ lock.Owner       = (*participant)(nil)
)

func (x *participant) Connected() context.Context { return x.wait }

func (x *participant) Waiting(ahead int) { x.c.moved(x.k, ahead) }

// Lease is empty: the connection keeps the session alive.
func (x *participant) Lease(string) spec.Lease { return spec.Lease{} }

// Resume also removes the session from the wait queue where no request of this connection waits. Those nodes belong to
// earlier claims, so it acts outside of the request's claim.
func (x *participant) Resume(hold func(op.Zxid) error) (bool, error) {
	if !x.resumed {
		return false, nil
	}
	// A client that reconnects repeats its request, and may have missed a grant. It gets that grant instead of waiting behind
	// itself.
	holders, waiters, err := lock.Own(x.Ctx, x, x.k.dir)
	if err != nil {
		return false, err
	}
	for _, h := range holders {
		if !x.left(&h) {
			continue
		}
		err := hold(h.Token)
		if err == nil {
			err = x.recipeConn.Adopt(x.Ctx, h.Path, true)
		}
		if !errors.Is(err, &op.Error{Code: op.NotHolder}) {
			return err == nil, err
		}
	}
	for _, w := range append(holders, waiters...) {
		if !x.left(&w) {
			continue
		}
		if err := lock.Withdraw(x.recipeConn, w); err != nil {
			return false, err
		}
	}
	return false, nil
}

// left reports whether p belongs to this session and owner, but to no request of this connection.
func (x *participant) left(p *lock.Participant) bool {
	if p.Session != x.Session() || p.Owner != cmp.Or(x.k.owner, p.Session.String()) {
		return false
	}
	x.c.mu.Lock()
	defer x.c.mu.Unlock()
	for other := range x.c.recipes.open {
		same := other != x.k && other.acquires && other.kind == x.k.kind && other.dir == x.k.dir && other.owner == x.k.owner
		if same && (other.held == nil || other.token == p.Token) {
			return false
		}
	}
	return true
}

func (x *participant) Withdraw(dir string, token op.Zxid) (op.Zxid, bool, error) {
	mine, err := x.c.recipeRequestOf(x.k.kind, dir, token)
	if mine == nil || err != nil {
		return token, false, err
	}
	// Before settle: the lock may be granted until the wait has ended.
	mine.cancelWait()
	return mine.token, !x.c.settle(mine), nil
}

func (x *participant) Drop(string) {}

// cancelWait cancels the wait of a request, and returns when it has ended.
func (k *recipeRequest) cancelWait() {
	k.cancel()
	<-k.answered
}

// settle removes a request, so that the client isn't told about a loss, and reports whether it held something.
func (c *conn) settle(k *recipeRequest) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.recipes.open, k)
	return k.held != nil
}

// appendForm appends the response of a recipe.
func appendForm(b []byte, id uint64, form any) []byte {
	b = append(appendRequestID(b, id), `,"ok":`...)
	return append(append(trimmed(b, form), '}'), '\n')
}

func appendProgress(b []byte, id uint64, ahead int) []byte {
	b = encode.AppendInt(append(appendRequestID(b, id), `,"progress":{`...), "position", int64(ahead))
	return append(b, "}}\n"...)
}

func appendLost(b []byte, k *recipeRequest, why, detail string) []byte {
	token := "token"
	if k.kind == "election" {
		token = "term"
	}
	b = append(append(append(b, `{"`...), k.kind...), `":{"name":`...)
	b = encode.AppendZxid(append(encode.AppendString(b, k.name), ','), token, k.token)
	b = encode.AppendString(append(b, `,"lost":`...), why)
	if detail != "" {
		b = encode.AppendString(append(b, `,"detail":`...), detail)
	}
	return append(b, "}}\n"...)
}
