package coord

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/op"
)

// Request is a request of the HTTP API. Any member can answer it.
type Request struct {
	Method string
	Path   string // escaped
	Query  url.Values
	Header http.Header
	Body   []byte

	Harmless bool // a write that can be repeated without an idempotency key
}

const idempotencyKey = "Idempotency-Key"

func (r *Request) harmless() bool   { return r.Harmless || r.Method == http.MethodGet }
func (r *Request) repeatable() bool { return r.harmless() || r.Header.Get(idempotencyKey) != "" }

func (r *Request) waits() bool {
	return r.Query.Has("wait") || r.Query.Has("since") || strings.HasPrefix(r.Path, "/v1/watch")
}

// traced describes the request for a Trace. The query is left out, because it may have users' data.
func (r *Request) traced(operation string) Call {
	return Call{Operation: operation, Name: r.Path, Wait: r.waits()}
}

// hedge returns how long one member may take before the request is also sent to the next one. 0 means never: only a
// request that has the same effect when it is repeated, and that waits for nothing itself, may be sent to two members.
func (r *Request) hedge() time.Duration {
	keyed := r.repeatable() && (strings.HasPrefix(r.Path, "/v1/nodes") || r.Path == "/v1/txn")
	renews := r.Harmless && strings.HasSuffix(r.Path, "/keepalive")
	twice := r.Method == http.MethodGet || keyed || renews
	if !twice || r.waits() {
		return 0
	}
	return hedgeDelay
}

func (r *Request) url(e endpoint.Endpoint) string {
	if len(r.Query) == 0 {
		return e.URL() + r.Path
	}
	return e.URL() + r.Path + "?" + r.Query.Encode()
}

// Answer is the response to a request of the HTTP API, as the member sent it.
type Answer struct {
	Header http.Header
	Body   []byte
}

// Zxid returns the zxid of the state that the response reflects, or 0 if the response has no zxid.
func (a *Answer) Zxid() (z Zxid) {
	z.UnmarshalText([]byte(a.Header.Get("Coord-Zxid")))
	return z
}

// httpClient returns an HTTP client for Ask. It doesn't copy http.DefaultTransport, which a program may have replaced, and
// whose settings the WebSocket wouldn't have.
func (c *config) httpClient(
	dial func(ctx context.Context, network, addr string) (net.Conn, error), proxy func(*http.Request) (*url.URL, error),
) *http.Client {
	t := &http.Transport{
		DialContext: dial, Proxy: proxy, DisableCompression: true, ForceAttemptHTTP2: true,
		TLSHandshakeTimeout: 10 * time.Second, IdleConnTimeout: 90 * time.Second,
		TLSClientConfig: c.tls.Clone(), // the transport adds HTTP/2 to it, which a WebSocket can't use
	}
	// A member never redirects. If a redirect were followed, a write could change another node.
	return &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// send sends a request to one endpoint. If the endpoint answers with an error, it is or wraps an *Error.
func (c *config) send(ctx context.Context, e endpoint.Endpoint, r *Request) (*Answer, error) {
	var replayed atomic.Bool
	if r.repeatable() && !r.harmless() { // net/http repeats other writes only if they weren't processed
		ctx = traceReplays(ctx, &replayed)
	}

	start := time.Now()
	before := c.authorization()
	a, err := c.exchange(ctx, e, r)
	if errors.Is(err, ErrUnauthenticated) && r.repeatable() && c.authorization() != before { // replaced during a long poll
		a, err = c.exchange(ctx, e, r)
	}
	if replayed.Load() {
		err = markSentTwice(r, err)
	}

	member := ""
	if a != nil {
		member = a.Header.Get("Coord-Served-By")
	}
	c.log.Debug("request", "method", r.Method, "url", r.url(e), "member", member, "error", err, "took", time.Since(start))
	return a, err
}

// fragile matches a URL path that a proxy may change: one with a character that RFC 3986 doesn't call unreserved, or with a segment
// that is empty, "." or "..". Other paths go without spec.PathHeader, which would halve the longest path that a proxy accepts.
var fragile = lazy.Regexp(`[^\w.~/-]|//|/\.\.?(/|$)`)

// begin sends a request, and waits for the header of the response.
//
// Only the response shows that a member is too old, because asking first would cost every command a round trip. A write may
// have taken effect by then, so its caller gets the true response, and the error goes to the log.
func (c *config) begin(ctx context.Context, e endpoint.Endpoint, r *Request) (*http.Response, error) {
	resp, err := c.transmit(ctx, e, r)
	if err != nil {
		return nil, err
	}
	noEffect := r.Method == http.MethodGet || resp.StatusCode/100 == 4
	switch tooOld := checkRelease(resp.Header); {
	case tooOld == nil:
	case noEffect:
		resp.Body.Close()
		return nil, tooOld
	default:
		c.log.Error("a write went to an unsupported member", "error", tooOld)
	}

	// A response outside of the API, such as that of a probe, says nothing about the credentials.
	inAPI, status := strings.HasPrefix(r.Path, "/v1/"), resp.StatusCode
	isPage := strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html")
	switch {
	case !inAPI:
	case servedBy(resp) != "" && (status < 400 || status == http.StatusNotFound):
		c.accepted()
	case status < 300 && isPage && c.passing(resp):
		resp.Body.Close()
		return nil, c.foreignError(e, resp)
	}
	return resp, nil
}

// transmit is begin without the check of the member's release.
func (c *config) transmit(ctx context.Context, e endpoint.Endpoint, r *Request) (*http.Response, error) {
	body := bytes.Clone(r.Body) // net/http may still read it after the call has returned
	req, err := http.NewRequestWithContext(ctx, r.Method, r.url(e), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	for name, v := range r.Header {
		req.Header[name] = slices.Clone(v)
	}
	if a := c.authorization(); a != "" {
		req.Header.Set("Authorization", a)
	}
	if fragile().MatchString(r.Path) {
		req.Header.Set(spec.PathHeader, r.Path)
	}
	req.Header.Set("User-Agent", clientName)
	return c.sendPooled(e, r, req)
}

// servedBy returns the name of the member that has sent a response, or "".
func servedBy(resp *http.Response) string { return resp.Header.Get("Coord-Served-By") }

func (c *config) exchange(ctx context.Context, e endpoint.Endpoint, r *Request) (*Answer, error) {
	resp, err := c.begin(ctx, e, r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxMessage+1))
	switch {
	case err != nil:
		return nil, err
	case len(body) > maxMessage:
		return nil, &Error{
			Code: op.TooLarge, Outcome: Unknown, Limit: maxMessage,
			Detail: fmt.Sprintf("the response has more than the %d bytes that this client reads; ask for a smaller part", maxMessage),
		}
	case resp.StatusCode >= 300:
		err = c.answerError(e, resp, body)
	}
	return &Answer{resp.Header, body}, err
}

// roundTrip is like http.Client.Do, but returns errNoConnection if the context ended before there was a connection.
func roundTrip(client *http.Client, req *http.Request) (*http.Response, error) {
	var waits, connected atomic.Bool
	trace := &httptrace.ClientTrace{
		GetConn: func(string) { waits.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	}
	resp, err := client.Do(req.WithContext(httptrace.WithClientTrace(req.Context(), trace)))
	if err != nil && req.Context().Err() != nil && waits.Load() && !connected.Load() {
		return nil, errNoConnection
	}
	if errors.Is(err, context.Canceled) && deadlinePassed(req.Context()) { // HTTP/2 drops the cause
		return nil, context.DeadlineExceeded
	}
	return resp, err
}

// answerError returns the error that the response of an endpoint contains.
func (c *config) answerError(at endpoint.Endpoint, resp *http.Response, body []byte) *Error {
	if expectsTLS(resp, body) {
		e := &Error{Code: op.Unsupported, Detail: at.Authority() + " expects https, not http"}
		return e.WithCause(endpoint.NeedsTLS)
	}
	if resp.StatusCode == http.StatusServiceUnavailable && bytes.HasSuffix(body, []byte("\nreadyz failed\n")) {
		return op.Errorf(op.NoQuorum, "%s: %s", at, failedChecks(string(body)))
	}
	p := struct {
		Code, Outcome, Path, Detail, Operation, Hint string
		Zxid, Oldest                                 Zxid
		Limit, Have                                  int64
		Fields                                       []struct{ Name, Reason string } `json:"field_errors"`
	}{}
	kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	if kind != "application/problem+json" || json.Unmarshal(body, &p) != nil || p.Code == "" {
		return c.foreignError(at, resp)
	}
	e := &Error{Code: op.Internal, Path: p.Path, Zxid: p.Zxid, Oldest: p.Oldest, Limit: p.Limit, Have: p.Have, Detail: p.Detail}
	if code, ok := op.CodeOf(p.Code); ok {
		e.Code = code
	} else {
		e.Detail = p.Code + ": " + e.Detail // this release doesn't have the code
	}
	for _, o := range []Outcome{Decided, Unknown} {
		if p.Outcome == o.String() {
			e.Outcome = o
		}
	}
	for _, f := range p.Fields {
		if !strings.Contains(e.Detail, f.Reason) {
			e.Detail += "; " + f.Name + " " + f.Reason
		}
	}
	if resp.StatusCode == http.StatusMisdirectedRequest && p.Hint != "" { // the hint for the code is about permissions
		e.Detail += ". " + strings.TrimSuffix(p.Hint, ".")
		e.WithCause(endpoint.HostName)
	}
	if p.Operation != "" {
		e.Detail += " (" + p.Operation + ")"
	}
	if member := servedBy(resp); member != "" && resp.StatusCode >= 500 {
		e.Detail += ", says " + member
	}
	return e
}

// failedChecks returns the failures and conditions in the response of a probe, which is plain text.
func failedChecks(body string) string {
	var failed []string
	for line := range strings.Lines(body) {
		if mark, text, _ := strings.Cut(strings.TrimSpace(line), " "); mark == "[-]" || mark == "[!]" {
			failed = append(failed, text)
		}
	}
	return strings.Join(failed, "; ")
}

// errBlocked is the cause of an error if a proxy may have refused the request on purpose.
var errBlocked = fmt.Errorf("blocked: %w", endpoint.Foreign)

// foreignError returns an error for a response that isn't from a member. It may be from a proxy.
func (c *config) foreignError(at endpoint.Endpoint, resp *http.Response) *Error {
	e := op.Errorf(op.Unsupported, "%s answered %q, which is no response of coord's%s", at, resp.Status, c.proxy(at))
	switch status := resp.StatusCode; {
	case status == http.StatusTooManyRequests:
		e.Code = op.RateLimited
		e.WithCause(errBlocked)
	case c.passing(resp):
		e.Code = op.NoQuorum
		e.WithCause(endpoint.Foreign)
		if status < 500 {
			e.WithCause(errBlocked)
		}
		if status != http.StatusRequestTimeout { // a proxy may have lost or replaced the member's response
			e.Outcome = Unknown
		}
	case status == http.StatusBadRequest && resp.Request.Header.Get(spec.PathHeader) != "":
		e.Detail += "; a proxy that decodes URLs can't pass this name on: see " + manual.Ref("docs/operate/proxies.md")
	case status == http.StatusUnauthorized:
		e.Code = op.Unauthenticated
		e.WithCause(endpoint.ErrProxyRefusal)
	case status == http.StatusForbidden:
		e.Code = op.Denied
		e.WithCause(endpoint.ErrProxyRefusal)
	case status == http.StatusNotFound:
		e.Code = op.NoMember
		e.WithCause(endpoint.Foreign)
	case status == http.StatusRequestEntityTooLarge:
		e.Code = op.TooLarge
		e.Detail += "; raise the proxy's limit for a request's body"
	case status == http.StatusRequestURITooLong || status == http.StatusRequestHeaderFieldsTooLarge:
		e.Code = op.TooLarge
		e.Detail += "; the URL or header is too long for a proxy, or for the member's option max-header-size"
	case status >= 500:
		e.Code, e.Outcome = op.Internal, Unknown
	}
	return e
}

// passing reports whether a response that isn't coord's is temporary. Once a member was reached,
// the address is right, and a proxy's page only means that its routes are changing.
func (c *config) passing(resp *http.Response) bool {
	switch resp.StatusCode {
	case http.StatusRequestTimeout, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong, http.StatusRequestHeaderFieldsTooLarge:
		return false
	case http.StatusUnauthorized, http.StatusForbidden: // on purpose
		return false
	}

	return c.reached.Load() && servedBy(resp) == "" && !c.once
}

// proxy returns a note about the proxy of an endpoint for an error message, or "" if there is no proxy. Without the
// note, an error of the proxy could be mistaken for one of the member.
func (c *config) proxy(at endpoint.Endpoint) string {
	t, ok := c.http.Transport.(*http.Transport)
	u := &url.URL{Scheme: "http", Host: at.Authority()}
	if at.Secure {
		u.Scheme = "https"
	}
	if !ok || t.Proxy == nil || at.Socket != "" {
		return ""
	}
	proxy, err := t.Proxy(&http.Request{URL: u, Header: http.Header{}})
	if err != nil || proxy == nil {
		return ""
	}
	if c.ownProxy {
		return fmt.Sprintf(" (through the proxy %s)", proxy.Redacted())
	}
	return fmt.Sprintf(" (through the proxy %s; NO_PROXY=%s goes around it)", proxy.Redacted(), at.Host)
}
