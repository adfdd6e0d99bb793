package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/op"
)

// read returns the headers for --consistency and --min-zxid.
func (g *globals) read() http.Header { return g.readFrom(0) }

// readFrom is read for a state that is at least as new as z.
func (g *globals) readFrom(z op.Zxid) http.Header {
	h := http.Header{}
	if g.consistency != "" {
		h.Set("Coord-Consistency", g.consistency)
	}
	if z = max(z, op.Zxid(g.minZxid)); z != 0 {
		h.Set("Coord-Min-Zxid", decimal(z))
	}
	return h
}

// writeOptions are what writes send as headers.
type writeOptions struct {
	Key     string // Idempotency-Key; "" for a new one
	Fence   string // Coord-Fencing-Token
	Session string
	Secret  string // of the session
	IfMatch string // an ETag, without quotes
	Absent  bool   // only create
}

func (w writeOptions) header() http.Header {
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

// sendJSON sends a write whose body the user has written, so that the member reports the mistakes in it.
func (a *invocation) sendJSON(ctx context.Context, r *spec.Info, body []byte, w writeOptions) (*coord.Answer, error) {
	w.Key = cmp.Or(w.Key, rand.Text())
	return a.Client.Do(ctx, &coord.Request{Method: r.Method, Path: r.Path, Header: w.header(), Body: body})
}

// readNode reads a node. Without headers, the read is linearizable.
func (a *invocation) readNode(ctx context.Context, path string, h ...http.Header) (*spec.Node, *coord.Answer, error) {
	return coord.Ask(ctx, a.Client, spec.ReadNode, &spec.NodeRead{NodePath: spec.NodePath{Path: path}}, h...)
}

// askMember sends a request once, to one endpoint. It doesn't fail over, because the caller examines that member.
func askMember[In, Out any](ctx context.Context, g *globals, endpoint string, r spec.Route[In, Out], in *In) (*Out, error) {
	cl, err := coord.New(append(g.options(), coord.WithEndpoints(endpoint), coord.WithSingleAttempt())...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	out, _, err := coord.Ask(ctx, cl, r, in)
	return out, err
}
