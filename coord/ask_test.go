package coord

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/op"
)

// fakeEndpoint is a server with scripted answers. It repeats the last one.
type fakeEndpoint struct {
	*httptest.Server
	mu      sync.Mutex
	answers []http.HandlerFunc
	seen    []*http.Request
}

func newEndpoint(t *testing.T, answers ...http.HandlerFunc) *fakeEndpoint {
	e := &fakeEndpoint{answers: answers}
	e.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		e.mu.Lock()
		answer := e.answers[0]
		if len(e.answers) > 1 {
			e.answers = e.answers[1:]
		}
		e.seen = append(e.seen, r)
		e.mu.Unlock()
		answer(w, r)
	}))
	t.Cleanup(e.Close)
	return e
}

func (e *fakeEndpoint) requests() []*http.Request {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.seen)
}

func good(body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, body) }
}

func trouble(status int, code op.Code, outcome op.Outcome) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.Header().Set("Coord-Served-By", "n1")
		w.Header().Set("Coord-Max-State-Version", "100")
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"code":%q,"outcome":%q,"detail":"so it is"}`, code, outcome)
	}
}

// hangUp takes the request and closes the connection: the response is lost.
func hangUp(w http.ResponseWriter, _ *http.Request) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err == nil {
		conn.Close()
	}
}

// nobody returns an endpoint where nobody listens.
func nobody(t *testing.T) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ln.Close()
	return "http://" + ln.Addr().String()
}

func newClient(t *testing.T, endpoints ...string) *Client {
	c, err := New(WithEndpoints(endpoints...))
	if err != nil {
		t.Fatal(err)
	}
	c.cfg.finder.names = nil // the names of these tests must not reach DNS
	c.cfg.comparison = nil   // its requests would use up the scripted responses
	t.Cleanup(func() { c.Close() })
	return c
}

// over returns a client with another transport, for tests in which time matters: it has no network, and runs on virtual time.
func over(t *testing.T, transport http.RoundTripper, endpoints ...string) *Client {
	c := newClient(t, endpoints...)
	c.cfg.http.Transport = transport
	return c
}

func readRequest() *Request { return &Request{Method: "GET", Path: "/v1/nodes/x"} }

func writeRequest(key string) *Request {
	return &Request{Method: "PUT", Path: "/v1/nodes/x", Header: http.Header{"Idempotency-Key": {key}}}
}

func isCode(err error, code op.Code) bool { return errors.Is(err, &op.Error{Code: code}) }

// TestFailover: endpoints that are unreachable or can't serve are skipped. The endpoint that answered is tried first next time.
func TestFailover(t *testing.T) {
	starting := newEndpoint(t, trouble(503, op.Starting, op.Refused))
	serving := newEndpoint(t, good(`{"path":"/x","data":"1"}`))
	c := newClient(t, nobody(t), starting.URL, serving.URL)
	for range 3 {
		a, err := c.Do(t.Context(), readRequest())
		if err != nil || string(a.Body) != `{"path":"/x","data":"1"}` {
			t.Fatalf("got %+v, %v", a, err)
		}
	}
	if n := len(starting.requests()); n != 1 {
		t.Errorf("the endpoint that can't serve was asked %d times, want once", n)
	}
}

// TestAgain: a request is retried until an endpoint has a leader.
func TestAgain(t *testing.T) {
	e := newEndpoint(t, trouble(503, op.NoLeader, op.Refused), trouble(503, op.NoLeader, op.Refused), good(`{}`))
	if _, err := newClient(t, e.URL).Do(t.Context(), writeRequest("k")); err != nil {
		t.Fatal(err)
	}
}

// TestSameKey: a write whose answer is lost is sent again with the same key. The next write has another key.
func TestSameKey(t *testing.T) {
	added := good(`{"counter":"x"}`)
	lost, e := newEndpoint(t, added, hangUp), newEndpoint(t, trouble(504, op.OutcomeUnknown, op.Unknown), added)
	c := newClient(t, lost.URL, e.URL)
	add := func() {
		if _, _, err := Ask(t.Context(), c, spec.AddToCounter, &spec.Addition{Name: "x", Add: 1}); err != nil {
			t.Fatal(err)
		}
	}
	keys := func() map[string]bool {
		keys := map[string]bool{}
		for _, r := range append(lost.requests(), e.requests()...) {
			if r.Method == "POST" {
				keys[r.Header.Get("Idempotency-Key")] = true
			}
		}
		return keys
	}
	add()
	if len(keys()) != 1 || keys()[""] {
		t.Errorf("keys of one write: %v", keys())
	}
	add()
	if len(keys()) != 2 {
		t.Errorf("keys of two writes: %v", keys())
	}
}

// TestPlainOnce: a write without a key isn't sent again once it may have been done, whatever the reason given.
func TestPlainOnce(t *testing.T) {
	e := newEndpoint(t, trouble(503, op.Draining, op.Unknown), good(`{}`))
	_, err := newClient(t, e.URL).Do(t.Context(), &Request{Method: http.MethodPost, Path: "/v1/txn"})
	if n := len(e.requests()); n != 1 || !isCode(err, op.OutcomeUnknown) {
		t.Errorf("sent %d times, %v", n, err)
	}
}

// TestOutcomes: the outcome of a write follows from the responses to all its attempts.
func TestOutcomes(t *testing.T) {
	for _, test := range []struct {
		name    string
		answers []http.HandlerFunc
		code    op.Code
		outcome op.Outcome
	}{
		{"refused", []http.HandlerFunc{trouble(403, op.Denied, op.Refused)}, op.Denied, op.Refused},
		{"decided", []http.HandlerFunc{trouble(412, op.BadVersion, op.Decided)}, op.BadVersion, op.Decided},
		{"lost, then decided", []http.HandlerFunc{hangUp, trouble(412, op.BadVersion, op.Decided)}, op.BadVersion, op.Decided},
		{"no room for the key", []http.HandlerFunc{trouble(429, op.WindowFull, op.Decided)}, op.WindowFull, op.Decided},
		{"lost, then no room", []http.HandlerFunc{hangUp, trouble(429, op.WindowFull, op.Decided)}, op.OutcomeUnknown, op.Unknown},
		{"lost, then refused", []http.HandlerFunc{hangUp, trouble(403, op.Denied, op.Refused)}, op.OutcomeUnknown, op.Unknown},
		{"unknown, then refused", []http.HandlerFunc{
			trouble(504, op.OutcomeUnknown, op.Unknown), trouble(503, op.Draining, op.Refused),
			trouble(403, op.Denied, op.Refused),
		}, op.OutcomeUnknown, op.Unknown},
		{"internal", []http.HandlerFunc{trouble(500, op.Internal, op.Unknown)}, op.OutcomeUnknown, op.Unknown},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newClient(t, newEndpoint(t, test.answers...).URL)
			_, err := c.Do(t.Context(), writeRequest("k"))
			e, ok := errors.AsType[*Error](err)
			if !ok || !isCode(err, test.code) || e.Outcome != test.outcome {
				t.Fatalf("got %+v, want %s, %s", err, test.code, test.outcome)
			}
		})
	}
}

// TestReadIsNeverUnknown: a read that gets no response has done nothing.
func TestReadIsNeverUnknown(t *testing.T) {
	c := newClient(t, newEndpoint(t, hangUp, trouble(403, op.Denied, op.Refused)).URL)
	if _, err := c.Do(t.Context(), readRequest()); !isCode(err, op.Denied) {
		t.Error(err)
	}
}

// TestNotCoord: a response that isn't from coord names the endpoint, and a redirect isn't followed.
func TestNotCoord(t *testing.T) {
	for _, answer := range []http.HandlerFunc{
		http.NotFound,
		good("<html>hello"),
		func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
		},
	} {
		e := newEndpoint(t, answer)
		_, _, err := Ask(t.Context(), newClient(t, e.URL), spec.ReadCounter, &spec.PollNamed{Name: "x"})
		if _, ok := errors.AsType[*Error](err); !ok || !strings.Contains(err.Error(), "coord") {
			t.Errorf("got %v", err)
		}
		if n := len(e.requests()); n != 1 {
			t.Errorf("%d requests", n)
		}
	}
}

// network is a transport without a network, for tests in which time matters: it runs on the bubble's clock.
type network func(r *http.Request) (*http.Response, error)

func (n network) RoundTrip(r *http.Request) (*http.Response, error) { return n(r) }

func responseOf(body io.ReadCloser) *http.Response {
	return &http.Response{Status: "200 OK", StatusCode: 200, Header: http.Header{}, Body: body}
}

// TestHungEndpoint: an endpoint that takes connections and never answers holds nothing up, whether a request can be sent to
// two endpoints or not.
func TestHungEndpoint(t *testing.T) {
	for _, r := range []*Request{
		writeRequest("k"),
		{Method: "POST", Path: "/v1/counters/x", Header: http.Header{"Idempotency-Key": {"k"}}},
		{Method: "POST", Path: "/v1/locks/x"},
		{Method: "GET", Path: "/v1/locks/x", Query: url.Values{"wait": {"1m"}}},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := over(t, network(
				func(r *http.Request) (*http.Response, error) {
					if r.URL.Host == "hung:7070" {
						<-r.Context().Done()
						return nil, r.Context().Err()
					}
					return responseOf(io.NopCloser(strings.NewReader(`{}`))), nil
				}), "http://hung", "http://good")
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			start := time.Now()
			if _, err := c.Do(ctx, r); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(start); took != hedgeDelay {
				t.Errorf("%s %s took %s, want %s", r.Method, r.Path, took, hedgeDelay)
			}
		})
	}
}

// TestHungMember: a member that accepts connections and never answers doesn't delay the connection to another one either.
func TestHungMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, hung := newService(1), atomic.Bool{}
		c := s.client()
		defer c.Close()
		other, _ := endpoint.Parse("other", false)
		c.cfg.finder.configured = append(c.cfg.finder.configured, other)
		c.cfg.dial = func(ctx context.Context, to target, alive func(int)) (transport, error) {
			if !hung.Swap(true) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return s.dial(ctx, to, alive)
		}
		start := time.Now()
		if err := c.e.join(t.Context()); err != nil || time.Since(start) != hedgeDelay {
			t.Errorf("it took %s, want %s: %v", time.Since(start), hedgeDelay, err)
		}
	})
}

// TestDeadline: a request is tried until its context ends, and the error says what was wrong.
func TestDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts := 0
		c := over(t, network(
			func(*http.Request) (*http.Response, error) {
				attempts++
				resp := responseOf(io.NopCloser(strings.NewReader(`{"code":"no_leader","outcome":"refused"}`)))
				resp.StatusCode = 503
				resp.Header.Set("Content-Type", "application/problem+json")
				return resp, nil
			}), "http://a", "http://b")
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if _, err := c.Do(ctx, writeRequest("k")); !isCode(err, op.NoLeader) {
			t.Error(err)
		}
		if attempts < 20 || attempts > 100 {
			t.Errorf("%d attempts in 10 s", attempts)
		}
	})
}

// TestRefusedEverywhere: where nobody listens at any endpoint, a request is given up soon.
func TestRefusedEverywhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := over(t, network(
			func(*http.Request) (*http.Response, error) {
				return nil, &net.OpError{Op: "dial", Err: errors.New("connect: connection refused")}
			}), "http://a", "http://b")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		start := time.Now()
		_, err := c.Do(ctx, writeRequest("k"))
		if want := "http://a:7070: connection refused; http://b:7070: connection refused"; err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
		if took := time.Since(start); took > 2*time.Second {
			t.Errorf("it took %s", took)
		}
	})
}

// TestTimeOver: if the deadline passes before there is a connection, nothing was sent, and the error is that of an earlier
// attempt. If it passes later, the outcome of a write is unknown.
func TestTimeOver(t *testing.T) {
	refused := func() (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Err: errors.New("connect: connection refused")}
	}
	var end chan struct{} // when the test is
	lost := func() (net.Conn, error) { <-end; return refused() }
	silent := func() (net.Conn, error) {
		conn, other := net.Pipe()
		go io.Copy(io.Discard, other)
		return conn, nil
	}
	for want, dial := range map[string]func(attempt int) (net.Conn, error){
		"http://a:7070: no connection in time": func(int) (net.Conn, error) { return lost() },
		"http://a:7070: connection refused": func(attempt int) (net.Conn, error) {
			if attempt == 1 {
				return refused()
			}
			return lost()
		},
		"outcome_unknown: it was sent, and the response was lost; in the end: http://a:7070: no response in time": func(
			int) (net.Conn, error) {
			return silent()
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			var attempts atomic.Int32
			end = make(chan struct{})
			defer close(end)
			c := newClient(t, "http://a")
			c.cfg.http.Transport = &http.Transport{
				DialContext: func(context.Context, string, string) (net.Conn, error) { return dial(int(attempts.Add(1))) },
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err := c.Do(ctx, writeRequest("k"))
			if err == nil || err.Error() != want {
				t.Errorf("got %v, want %s", err, want)
			}
			if errors.Is(err, ErrUnreachable) == isCode(err, op.OutcomeUnknown) {
				t.Errorf("%v: it must say either that nothing was sent, or that the outcome is unknown", err)
			}
			if _, err = c.Do(ctx, writeRequest("k")); err == nil || err.Error() != "http://a:7070: no connection in time" {
				t.Errorf("when the time is over: %v", err)
			}
		})
	}
}

// lateContext ends after its deadline, like a context whose timer waits for a processor.
type lateContext struct {
	context.Context
	deadline time.Time
}

func (c lateContext) Deadline() (time.Time, bool) { return c.deadline, true }

// TestErrorOfALateContext: a request that runs out of time returns the error of its context, even if that ends late.
func TestErrorOfALateContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClient(t, "http://a")
		c.cfg.http.Transport = &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
			conn, other := net.Pipe()
			go io.Copy(io.Discard, other)
			return conn, nil
		}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second+time.Millisecond)
		defer cancel()
		_, err := c.Do(lateContext{ctx, time.Now().Add(time.Second)}, &Request{Method: "GET", Path: "/livez"})
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the error isn't that of the context: %v", err)
		}
	})
}

// TestProxyIsNamed: an error of a proxy names the proxy.
func TestProxyIsNamed(t *testing.T) {
	closed := nobody(t)
	for _, test := range []struct{ proxy, want string }{
		{closed, "connection refused (through the proxy " + closed},
		{newEndpoint(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(503) }).URL, "503 Service Unavailable"},
	} {
		c := newClient(t, "http://build7.example")
		// net/http reads the environment once in a process, so the proxy is set here.
		proxy, _ := url.Parse(test.proxy)
		c.cfg.http.Transport.(*http.Transport).Proxy = http.ProxyURL(proxy)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		_, err := c.Do(ctx, &Request{Method: "POST", Path: "/v1/txn"})
		cancel()
		if err == nil || !strings.Contains(err.Error(), test.want) || !strings.Contains(err.Error(), "through the proxy "+test.proxy) {
			t.Errorf("with the proxy %s: %v", test.proxy, err)
		}
	}
}

// A proxy may strip a member's headers, but its own page in JSON is no grant.
func TestPageInJSONIsNoGrant(t *testing.T) {
	for body, granted := range map[string]bool{`{"message":"maintenance"}`: false, `{}`: false, `{"lock":"a","token":"7"}`: true} {
		c, err := New(WithEndpoints(newEndpoint(t, good(body)).URL))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()

		_, _, err = Ask(t.Context(), c, spec.AcquireLock, new(spec.Acquire))
		if e, ok := errors.AsType[*Error](err); (err == nil) != granted || (ok && e.Outcome != Unknown) {
			t.Errorf("after the response %s, the error is %v", body, err)
		}
	}
}
