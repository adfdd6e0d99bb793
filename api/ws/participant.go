package ws

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/iolock"
	"github.com/coord-kv/coord/internal/protocol/opjson"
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
		if r, ok := in.(*spec.Registration); ok {
			k.registers = true
			k.name, k.instance = r.Service, r.Instance
			k.dir = handler.InstancePath(&r.InstanceName)
		}
		if p, ok := in.(acquiring); ok {
			k.acquires = true
			k.owner = p.Owned()
			k.wait = p.Observing().For(handler.AsLongAsConnected)
			p.Observing().Wait = &k.wait
		}
		k.run = func(ctx context.Context, x *recipeConn, k *recipeRequest) (any, *handler.Held, error) {
			p := &participant{Conn: x.Conn, recipeConn: x, k: k}
			if i.Method != http.MethodDelete {
				p.BeginClaim(false)
			}
			form, held, err := f(ctx, p, in)
			if err == nil && x.wait.Err() == nil {
				return form, held, nil
			}
			withdrawn := p.Undelivered(p.granted)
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
	k       *recipeRequest
	granted bool // the recipe has succeeded
}

var (
	_ handler.Acquirer = (*participant)(nil)
	_ lock.Owner       = (*participant)(nil)
)

func (x *participant) Connected() context.Context { return x.wait }

func (x *participant) Waiting(ahead int) { x.c.moved(x.k, ahead) }

func (x *participant) TTL() time.Duration {
	x.c.mu.Lock()
	defer x.c.mu.Unlock()
	return x.c.session.Timeout()
}

// Grant returns an empty lease: the connection keeps the session alive.
func (x *participant) Grant(handler.URLs) (spec.Lease, error) {
	x.granted = true
	if x.wait.Err() != nil {
		return spec.Lease{}, nil
	}
	return spec.Lease{}, x.Deliver()
}

// Resume gives a request one of the grants that the session had before this connection. A client that reconnects repeats its
// request, and may have missed the grant. It must not wait behind itself.
//
// Resume also removes such waiters of the session from the wait queue. Those nodes belong to earlier claims, so it acts outside of the
// request's claim.
func (x *participant) Resume(fits func(*lock.Participant) bool, hold func(op.Zxid) error) (bool, error) {
	old := x.inherited
	if old == nil {
		return false, nil
	}
	old.mu.Lock()
	defer old.mu.Unlock()
	holders, waiters, err := lock.Own(x.Ctx, x, x.k.dir)
	if err != nil {
		return false, err
	}
	other := func(p lock.Participant) bool {
		return p.Token > old.until || old.taken[p.Path] || p.Owner != cmp.Or(x.k.owner, p.Session.String()) || !fits(&p)
	}
	left := slices.DeleteFunc(waiters, other)
	for _, h := range slices.DeleteFunc(holders, other) {
		err := hold(h.Token)
		if err == nil {
			err = x.recipeConn.Adopt(x.Ctx, h.Path, true)
		}
		switch {
		case err == nil:
			old.taken[h.Path] = true
			return true, nil
		case errors.Is(err, lock.ErrHandover): // the leader may still be stopping
		case errors.Is(err, &op.Error{Code: op.NotHolder}):
			left = append(left, h)
		default:
			return false, err
		}
	}
	for _, w := range left {
		if err := lock.Withdraw(x.recipeConn, w); err != nil {
			return false, err
		}
	}
	return false, nil
}

// inheritance says which nodes of a resumed session are from its earlier connections.
type inheritance struct {
	until op.Zxid // the zxid of the attachment

	mu    iolock.Mutex    // held during Resume, so that two requests never get the same grant
	taken map[string]bool // paths of the nodes that a request of this connection has got
}

func (x *participant) CancelWait(dir string, token op.Zxid) (op.Zxid, bool, error) {
	mine, err := x.c.recipeRequestOf(x.k.kind, dir, token)
	if mine == nil || err != nil {
		return token, false, err
	}
	// Before settle: the lock may be granted until the wait has ended.
	mine.cancelWait()
	return mine.token, !x.c.settle(mine), nil
}

// CloseLeaseIfEmpty does nothing, because no request of a WebSocket opens a lease.
func (x *participant) CloseLeaseIfEmpty(op.SessionID, string) {}

// ForgetKey and SeparateKey do nothing, because these requests have no keys.
func (x *participant) ForgetKey()   {}
func (x *participant) SeparateKey() {}

// cancelWait cancels the wait of a request, and returns when it has ended.
func (k *recipeRequest) cancelWait() {
	k.cancel()
	<-k.answered
}

// settle removes a request, so that the client isn't told about a loss, and reports whether it held something.
func (c *conn) settle(k *recipeRequest) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgetLocked(k)
	return k.held != nil
}

// appendForm appends the response of a recipe.
func appendForm(b []byte, id uint64, form any) []byte {
	b = append(appendRequestID(b, id), `,"ok":`...)
	return append(append(trimmed(b, form), '}'), '\n')
}

func appendProgress(b []byte, id uint64, ahead int) []byte {
	b = opjson.AppendInt(append(appendRequestID(b, id), `,"progress":{`...), "position", int64(ahead))
	return append(b, "}}\n"...)
}

func appendLost(b []byte, k *recipeRequest, why, detail string) []byte {
	token := "token"
	if k.kind == "election" {
		token = "term"
	}
	b = append(append(append(b, `{"`...), k.kind...), `":{"name":`...)
	b = opjson.AppendString(b, k.name)
	if k.registers {
		b = opjson.AppendString(append(b, `,"instance":`...), k.instance)
	}
	b = opjson.AppendZxid(append(b, ','), token, k.token)
	b = opjson.AppendString(append(b, `,"lost":`...), why)
	if detail != "" {
		b = opjson.AppendString(append(b, `,"detail":`...), detail)
	}
	return append(b, "}}\n"...)
}
