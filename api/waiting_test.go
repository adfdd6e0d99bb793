package api

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/watch"
)

// awaitChildren returns when a directory has n children.
func (f *fixture) awaitChildren(dir string, n int32) {
	for {
		if s := f.m.try(&op.Exists{Path: dir}).Stat; (s == nil && n == 0) || (s != nil && s.NumChildren == n) {
			return
		}
		f.must("GET", "/livez", "")
	}
}

// awaitIdle returns when a request waits for an item of an empty queue.
func (f *fixture) awaitIdle() {
	for f.m.history.Stats().Streams[watch.Subtree] == 0 {
		f.must("GET", "/livez", "")
	}
}

// moveIntoLine makes the idle request of the queue jobs enter the replicated line: an item comes while another consumer stands there.
func (f *fixture) moveIntoLine() {
	f.awaitIdle()
	const line = "/waiting/queues/jobs"
	f.administer(&op.Create{Path: line + "/w-", Sequence: true, Parents: true})
	f.must("POST", "/v1/queues/jobs/items", "", as("ops"))
	f.awaitChildren(line, 2)
	f.must("POST", "/v1/queues/jobs/items/99-0000000000/cancel", "", as("ops"))
	f.administer(&op.Delete{Path: line + "/w-0000000000", If: op.Always})
}

// TestWaiterLosesRights: the request fails with the reason, and leaves its line.
func TestWaiterLosesRights(t *testing.T) {
	testenv.Long(t)
	readOnly := slices.Concat(only("ops"), []op.ACL{{Perms: op.Read, Scheme: "user", ID: "shop"}})
	for name, x := range map[string]struct {
		change op.Op
		want   string
	}{
		"token removed":   {&op.RemoveToken{Account: "shop", Name: "a"}, `"status":401`},
		"reduced to read": {&op.SetRule{Path: "/queues/jobs", ACL: readOnly}, `"status":403`},
	} {
		t.Run(name, func(t *testing.T) {
			f := newClosed(t)
			f.administer(&op.SetRule{Path: "/queues/jobs", ACL: slices.Concat(only("ops"), only("shop"))})
			session := f.leaseOf(as("shop"))
			ended := make(chan string)
			go func() {
				ended <- f.serveDirectly(t.Context(), "/v1/queues/jobs/receive?wait=5m", session).Body.String()
			}()
			f.moveIntoLine()
			f.administer(x.change)
			if x.want == `"status":403` { // a reader may wait, until it tries to claim
				f.must("POST", "/v1/queues/jobs/items", "", as("ops"))
			}
			if got := <-ended; !strings.Contains(got, x.want) {
				t.Errorf("the response is %q, want %s", got, x.want)
			}
			f.awaitChildren("/waiting/queues/jobs", 0)
		})
	}
}

// leaseOf opens a long lease, and returns the headers of requests in it.
func (f *fixture) leaseOf(headers ...string) []string {
	text := string(f.must("POST", "/v1/leases", `{"ttl":"1h"}`, headers...).body)
	field := func(name string) string {
		_, rest, _ := strings.Cut(text, `"`+name+`":"`)
		value, _, _ := strings.Cut(rest, `"`)
		return value
	}
	return append(headers, "Coord-Session: "+field("id"), "Coord-Session-Secret: "+field("secret"))
}

// serveDirectly serves a POST request whose client hangs up when ctx ends.
func (f *fixture) serveDirectly(ctx context.Context, target string, headers []string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(ctx, http.MethodPost, "http://localhost"+target, nil)
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	w := httptest.NewRecorder()
	f.s.Handler().ServeHTTP(w, r)
	return w
}

// hangingUp is a member at which a client hangs up while its item is being claimed.
type hangingUp struct {
	*member
	hangUp func()
}

func (m hangingUp) Do(ctx context.Context, r *op.Request) *op.Result {
	res := m.member.Do(ctx, r)
	if txn, ok := r.Op.(*op.Txn); ok && slices.ContainsFunc(txn.Then, func(o op.Op) bool { return o.Verb() == op.VerbReceive }) {
		m.hangUp()
	}
	return res
}

// TestUnsentItemCostsNoAttempt: whether the request has waited or not, and whoever has opened its lease.
func TestUnsentItemCostsNoAttempt(t *testing.T) {
	for _, x := range []struct{ waits, inLease bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		ctx, hangUp := context.WithCancel(t.Context())
		f := newFixture(t, func(c *Config) { c.Backend = hangingUp{c.Backend.(*member), hangUp} })
		var headers []string
		if x.inLease {
			headers = f.leaseOf()
		}
		if !x.waits {
			f.must("POST", "/v1/queues/jobs/items", "")
		}
		ended := make(chan *httptest.ResponseRecorder)
		go func() { ended <- f.serveDirectly(ctx, "/v1/queues/jobs/receive?wait=5m", headers) }()
		if x.waits {
			f.awaitIdle()
			f.must("POST", "/v1/queues/jobs/items", "")
		}
		<-ended
		if got := string(f.must("POST", "/v1/queues/jobs/receive?wait=1m", "").body); !strings.Contains(got, `"attempts":1,`) {
			t.Errorf("%+v: the next consumer gets %s, want the item in its first attempt", x, got)
		}
	}
}

// losing is a member that loses the result of each write with this verb that concerns a request session.
type losing struct {
	*member
	verb op.Verb
}

func (m losing) Do(ctx context.Context, r *op.Request) *op.Result {
	res := m.member.Do(ctx, r)
	if r.Op.Verb() == m.verb && r.Session != 0 {
		return &op.Result{Err: &op.Error{Code: op.OutcomeUnknown, Outcome: op.Unknown}}
	}
	return res
}

func (m losing) DoLater(r *op.Request, done func(*op.Result)) func() bool {
	done(m.Do(context.Background(), r))
	return func() bool { return false }
}

// TestUnconfirmedRequestSession: the client is told to ask again, and its first request keeps neither a place nor the lock.
func TestUnconfirmedRequestSession(t *testing.T) {
	for _, verb := range []op.Verb{op.VerbOpenSession, op.VerbCloseSession} {
		f := newFixture(t, func(c *Config) { c.Backend = losing{c.Backend.(*member), verb} })
		holder := f.leaseOf()
		f.must("POST", "/v1/locks/x", "", holder...)
		session, ended := f.leaseOf(), make(chan *httptest.ResponseRecorder)
		go func() { ended <- f.serveDirectly(t.Context(), "/v1/locks/x?wait=5m", session) }()
		left := int32(1)
		if verb == op.VerbCloseSession {
			for !strings.Contains(string(f.must("GET", "/v1/sessions", "").body), "waiting") {
				f.must("GET", "/livez", "")
			}
			f.must("DELETE", "/v1/locks/x", "", holder...)
			left = 0
		}
		if got := <-ended; got.Code != http.StatusServiceUnavailable {
			t.Errorf("after an unknown outcome of %s, the response is %d %s; want 503", verb, got.Code, got.Body)
		}
		f.awaitChildren("/locks/x", left)
	}
}

// slowMember takes a second for each write and linearizable read, and fails like a real member if its caller gives up.
type slowMember struct{ *member }

func (m slowMember) roundTrip(ctx context.Context) *op.Error {
	select {
	case <-time.After(time.Second):
		return nil
	case <-ctx.Done():
		return op.Errorf(op.NoQuorum, "not in time")
	}
}

func (m slowMember) View(ctx context.Context, o op.ReadOptions) (*fsm.View, op.ReadInfo, error) {
	if o.Level == op.Linearizable {
		if err := m.roundTrip(ctx); err != nil {
			return nil, op.ReadInfo{}, err
		}
	}
	return m.member.View(ctx, o)
}

func (m slowMember) Do(ctx context.Context, r *op.Request) *op.Result {
	if err := m.roundTrip(ctx); err != nil {
		return &op.Result{Err: err}
	}
	return m.member.Do(ctx, r)
}

// TestWaitEndsDuringStep: whenever a wait ends, the response is that of a wait that has ended.
func TestWaitEndsDuringStep(t *testing.T) {
	for _, test := range []struct{ before, target, want string }{
		{"", "/v1/queues/q/receive?", "204 "},
		{"/v1/locks/l?ttl=1m", "/v1/locks/l?", `409 {"type":"urn:coord:error:lock_held"`},
		{"/v1/elections/e?ttl=1m", "/v1/elections/e?", `409 {"type":"urn:coord:error:lock_held"`},
		{"", "/v1/barriers/b/enter?count=2&", "2 were not there in time"},
	} {
		for wait := 500 * time.Millisecond; wait < 6*time.Second; wait += time.Second {
			synctest.Test(t, func(t *testing.T) {
				s, err := New(Config{Backend: slowMember{newMember()}, Name: "n1", Logger: slog.New(slog.DiscardHandler)})
				if err != nil {
					t.Fatal(err)
				}
				f := &fixture{s: s}
				if test.before != "" {
					f.serveDirectly(t.Context(), test.before, nil)
				}
				w := f.serveDirectly(t.Context(), fmt.Sprint(test.target, "wait=", wait), nil)
				if got := fmt.Sprint(w.Code, " ", w.Body); !strings.Contains(got, test.want) {
					t.Errorf("POST %swait=%s: got %s, want %s", test.target, wait, got, test.want)
				}
			})
		}
	}
}
