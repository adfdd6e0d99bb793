package command

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/http"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/op"
)

// ReadHeader returns the headers for --consistency and --min-zxid.
func (g *Globals) ReadHeader() http.Header { return g.ReadHeaderFrom(0) }

// ReadHeaderFrom is ReadHeader for a state that is at least as new as z.
func (g *Globals) ReadHeaderFrom(z op.Zxid) http.Header {
	h := http.Header{}
	if g.Consistency != "" {
		h.Set("Coord-Consistency", g.Consistency)
	}
	z = max(z, op.Zxid(g.minZxid))
	if z != 0 {
		h.Set("Coord-Min-Zxid", Decimal(z))
	}
	return h
}

// WriteOptions are what writes send as headers.
type WriteOptions struct {
	Key     string // Idempotency-Key; "" for a new one
	Fence   string // Coord-Fencing-Token
	Session string
	Secret  string // of the session
	IfMatch string // an ETag, without quotes
	Absent  bool   // only create

	chosenBy *WriteFlags // that have chosen Key because the user gave none; may be nil
}

// Header returns the headers of the options that are set.
func (w WriteOptions) Header() http.Header {
	h := http.Header{}
	if w.Key != "" {
		h.Set("Idempotency-Key", w.Key)
	}
	if w.Fence != "" {
		h.Set("Coord-Fencing-Token", w.Fence)
	}
	if w.Session != "" {
		h.Set("Coord-Session", w.Session)
	}
	if w.Secret != "" {
		h.Set("Coord-Session-Secret", w.Secret)
	}
	if w.IfMatch != "" {
		h.Set("If-Match", `"`+w.IfMatch+`"`)
	}
	if w.Absent {
		h.Set("If-None-Match", "*")
	}
	return h
}

// SendJSON sends a write whose body the user has written, so that the member reports the mistakes in it.
func (a *Invocation) SendJSON(ctx context.Context, r *spec.Info, body []byte, w WriteOptions) (*coord.Answer, error) {
	w.Key = cmp.Or(w.Key, rand.Text())
	return a.Client.Do(ctx, &coord.Request{Method: r.Method, Path: r.Path, Header: w.Header(), Body: body})
}

// ReadNode reads a node. Without headers, the read is linearizable.
func (a *Invocation) ReadNode(ctx context.Context, path string, h ...http.Header) (*spec.Node, *coord.Answer, error) {
	return coord.Ask(ctx, a.Client, spec.ReadNode, &spec.NodeRead{Path: path}, h...)
}

// Ask sends a request, and waits for its response for at most --timeout. It is for commands whose number of requests grows
// with the data.
func Ask[In, Out any](ctx context.Context, a *Invocation, r spec.Route[In, Out], in *In, h ...http.Header) (*Out, *coord.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	return coord.Ask(ctx, a.Client, r, in, h...)
}

// AskToDelete is Ask for a cleanup, which must also work if there is no room for an idempotency
// key. It then goes without a key, unless the user has chosen one, and a lost response is an error.
//
// Repeating a deletion without a key isn't safe: the first attempt could arrive after the command
// has succeeded, and delete new nodes.
func AskToDelete[In, Out any](ctx context.Context, a *Invocation, r spec.Route[In, Out], in *In, w WriteOptions) (*Out, *coord.Answer, error) {
	out, answer, err := Ask(ctx, a, r, in, w.Header())
	full := errors.Is(err, &op.Error{Code: op.WindowFull}) || errors.Is(err, &op.Error{Code: op.NoSpace})
	if full && w.chosenBy != nil {
		w.Key, w.chosenBy.key = "", "" // an error must not advise a retry with this key
	}
	if !full || w.Key != "" {
		return out, answer, err
	}

	return Ask(ctx, a, WithoutKey(r), in, w.Header())
}

// WithoutKey returns a copy of a route, to whose requests Ask adds no idempotency key.
func WithoutKey[In, Out any](r spec.Route[In, Out]) spec.Route[In, Out] {
	info := *r.Info
	info.ManualKey = true
	return spec.Route[In, Out]{Info: &info}
}

// AskMember sends a request once, to one endpoint. It doesn't fail over, because the caller examines that member.
func AskMember[In, Out any](ctx context.Context, g *Globals, endpoint string, r spec.Route[In, Out], in *In) (*Out, error) {
	cl, err := coord.New(append(g.ClientOptions(), coord.WithEndpoints(endpoint), coord.WithSingleAttempt())...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	out, _, err := coord.Ask(ctx, cl, r, in)
	return out, err
}
