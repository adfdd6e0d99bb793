package coord

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"time"
	"unicode/utf8"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
)

// Ask sends a request of the HTTP API to any member. Package spec describes the routes with their parameters and
// answers. Ask returns the response decoded, and as the member sent it. headers must be headers of the route, such as
// Coord-Consistency.
//
// If a member can't be reached or can't serve the request now, Ask tries the next one, until ctx ends. If ctx has a
// deadline and no endpoint accepts connections, Ask returns ErrUnreachable after half a second. A write takes effect at
// most once: all attempts use the same idempotency key, and without one Ask doesn't repeat what may have taken effect.
func Ask[In, Out any](ctx context.Context, c *Client, r spec.Route[In, Out], in *In, headers ...http.Header) (*Out, *Answer, error) {
	out := new(Out)
	a, err := c.ask(ctx, r.Info, in, out, headers)
	if err != nil {
		return nil, nil, err
	}
	return out, a, nil
}

// ask is the part of Ask that Go needn't compile for each route.
func (c *Client) ask(ctx context.Context, r *spec.Info, in, out any, headers []http.Header) (_ *Answer, err error) {
	q := newRequest(r, reflect.ValueOf(in).Elem())
	for _, h := range headers {
		maps.Copy(q.Header, h)
	}
	if r.Headers.HasKey() && !r.ManualKey && q.Header.Get(idempotencyKey) == "" {
		q.Header.Set(idempotencyKey, rand.Text())
	}

	ctx, end := c.cfg.trace.begin(ctx, q.traced(r.Method+" "+r.Path))
	defer func() { end(err) }()
	a, err := c.do(ctx, q)
	if _, notJSON := out.(*spec.None); err != nil || notJSON {
		return a, err
	}
	if err := json.Unmarshal(a.Body, out); err != nil {
		return nil, &Error{Code: op.Unsupported, Outcome: Unknown, Detail: fmt.Sprintf("the response is not one of coord: %v", err)}
	}
	if a.Header.Get("Coord-Served-By") == "" && saysNothing(a.Body, out) {
		detail := fmt.Sprintf("the response is not one of coord, but perhaps of a proxy: %.80q", a.Body)
		return nil, &Error{Code: op.Unsupported, Outcome: Unknown, Detail: detail}
	}
	return a, nil
}

// saysNothing reports whether a body that was decoded into out has none of its fields, like a
// proxy's page in JSON. Such a page would look like a grant with the token 0.
func saysNothing(body []byte, out any) bool {
	if !reflect.ValueOf(out).Elem().IsZero() {
		return false
	}
	zero, _ := json.Marshal(out) // can't fail: it has just been decoded
	return !bytes.Equal(bytes.TrimSpace(body), zero)
}

// newRequest returns the request for a route with the parameters of the structure in.
func newRequest(i *spec.Info, in reflect.Value) *Request {
	var args []string
	var body []spec.Field
	q := url.Values{}
	if i.Switch != "" {
		q.Set(i.Switch, "")
	}
	for _, f := range i.In {
		v := in.FieldByIndex(f.Index)
		switch {
		case f.Arg > 0:
			args = append(args, v.String())
		case f.Tag.Get("in") == "body":
			body = append(body, f)
		case isSent(&f, v):
			q[f.Name] = texts(v)
		}
	}
	r := &Request{Method: i.Method, Path: i.URL(args...), Query: q, Header: http.Header{}, Harmless: i.Headers.Repeatable}
	if x, ok := in.Addr().Interface().(interface{ Body() *[]byte }); ok {
		r.Body = *x.Body()
	} else if len(body) > 0 {
		r.Body, _ = json.Marshal(jsonObject(body, in)) // can't fail: the values are plain
	}
	return r
}

// isSent reports whether a request has a parameter with this value.
func isSent(f *spec.Field, v reflect.Value) bool {
	return !v.IsZero() || (f.Required && v.Kind() != reflect.Pointer)
}

// jsonObject returns parameters of the structure in as a JSON object.
func jsonObject(fields []spec.Field, in reflect.Value) map[string]any {
	object := map[string]any{}
	for _, f := range fields {
		if v := in.FieldByIndex(f.Index); isSent(&f, v) {
			name, value := member(f.Name, v.Interface())
			object[name] = value
		}
	}
	return object
}

// member returns the name and value of a parameter in a JSON body.
func member(name string, v any) (string, any) {
	switch x := v.(type) {
	case time.Duration:
		return name, x.String()
	case []spec.Operation:
		list := make([]map[string]any, len(x))
		for i, o := range x {
			in := reflect.ValueOf(o).Elem()
			list[i] = jsonObject(spec.Fields(in.Type()), in)
			list[i]["op"] = spec.Verb(o)
		}
		return name, list
	case []byte:
		if !utf8.Valid(x) {
			return name + "_base64", x
		}
		return name, string(x)
	}
	return name, v
}

// texts returns the values of a parameter in a query.
func texts(v reflect.Value) []string {
	if v.Kind() == reflect.Pointer {
		v = v.Elem()
	}
	switch x := v.Interface().(type) {
	case []string:
		return x
	case bool:
		if x {
			return []string{""}
		}
	}
	return []string{fmt.Sprint(v.Interface())}
}
