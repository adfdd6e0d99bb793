package api_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// Tests of the rules for everything that can be held, on a healthy cluster.

// grantKind says how to acquire, renew and release one kind of grant, and how it differs from the
// others. Programs rely on these differences.
type grantKind struct {
	dir            string
	acquire        string
	renew, release string // methods
	tokenless      string // the release of a program that ignores the URL; "" if there is none

	// The statuses of releases.
	sessionless   int // at the grant's URL, without a session
	repeated      int // at the grant's URL, with the key of the first one
	repeatedPlain int // without a token, with the key of the first one
	besideNext    int // the same, while the session has a later grant, which stays
	missing       int // without a token, if there is no grant
	unpermitted   int // without any permission; the grant ends in any case

	leaseStays bool // after the release of the grant for which the lease was opened
}

var grantKinds = map[string]grantKind{
	"lock":      {"/locks/x", lock, "POST", "DELETE", "DELETE /v1/locks/x", 400, 409, 409, 409, 409, 200, false},
	"semaphore": {"/locks/x", semaphore, "POST", "DELETE", "DELETE /v1/locks/x", 400, 409, 409, 409, 409, 200, false},
	"term":      {"/elections/x", election, "POST", "DELETE", "DELETE /v1/elections/x", 400, 409, 409, 409, 409, 200, false},
	"member":    {"/groups/x", joinGroup, "PUT", "DELETE", "DELETE /v1/groups/x/members/m", 200, 409, 200, 200, 404, 200, false},
	"instance":  {"/services/x", instance + address, "PUT", "DELETE", "DELETE /v1/services/x/instances/i", 200, 409, 200, 200, 404, 200, true},
	"run":       {"/once/x", "POST /v1/once/x?every=1ms", "PUT", "POST", "POST /v1/once/x/fail", 400, 409, 200, 409, 409, 403, false},
	"place":     {"/double-barriers/x", "POST /v1/barriers/x/enter?count=1", "PUT", "POST", "POST /v1/barriers/x/leave", 400, 409, 409, 409, 409, 200, false},
	"item":      {"/queues/x", "POST /v1/queues/x/receive", "PUT", "POST", "", 200, 200, 0, 0, 0, 200, true},
}

func forEachGrant(t *testing.T, test func(o *outage, k grantKind)) {
	for name, k := range grantKinds {
		inOutage(t, name, func(o *outage) {
			o.want(201, nil, "POST /v1/queues/x/items data")
			test(o, k)
		})
	}
}

// acquire waits until the period of an earlier run is over, and then acquires.
func (o *outage) acquire(in *reply, k grantKind) *reply {
	o.Helper()
	o.pass(3 * time.Second)

	request := k.acquire
	if in == nil { // a registration opens a lease only with a ttl
		request = strings.Replace(request, "{", `{"ttl":"15s",`, 1)
	}
	g := o.want(201, in, request)
	if g.Lease != nil {
		g.Secret = g.Lease.Secret
	}
	return g
}

// keyed sends a request without a body, always with the same idempotency key, and returns the status.
func (o *outage) keyed(in *reply, request string) int {
	method, target, _ := strings.Cut(request, " ")
	r, _ := http.NewRequestWithContext(o.Context(), method, o.Endpoints()[o.bad]+target, nil)
	r.Header = http.Header{"Coord-Session": {in.Session}, "Coord-Session-Secret": {in.Secret}, "Idempotency-Key": {"k"}}
	resp, err := o.client.Do(r)
	if err != nil {
		o.Fatal(err)
	}
	defer resp.Body.Close()
	io.Copy(io.Discard, resp.Body)
	return resp.StatusCode
}

// TestURLsMeanOneGrant: the URLs of a grant that has ended neither confirm nor end the next one of the same session.
func TestURLsMeanOneGrant(t *testing.T) {
	forEachGrant(t, func(o *outage, k grantKind) {
		s := o.session()
		first := o.acquire(s, k)
		o.want(200, s, k.renew+" "+first.Renew)
		o.want(200, s, k.release+" "+first.Release)
		o.want(409, s, k.renew+" "+first.Renew)
		second := o.acquire(s, k)
		o.want(409, s, k.renew+" "+first.Renew)
		o.want(409, s, k.release+" "+first.Release)
		o.want(200, s, k.renew+" "+second.Renew)
	})
}

// TestKindsDiffer: each kind of grant keeps the results that programs rely on.
func TestKindsDiffer(t *testing.T) {
	forEachGrant(t, func(o *outage, k grantKind) {
		s := o.session()
		g := o.acquire(s, k)
		for _, want := range []int{200, k.repeated} {
			if got := o.keyed(s, k.release+" "+g.Release); got != want {
				o.Errorf("the release with a key and a token got %d, want %d", got, want)
			}
		}

		g = o.acquire(nil, k)
		o.want(200, g, k.release+" "+g.Release)
		o.want(map[bool]int{true: 200, false: 404}[k.leaseStays], nil, "GET /v1/sessions/"+g.Session)

		o.want(k.sessionless, nil, k.release+" "+o.acquire(s, k).Release)
	})
}

// TestKeyPinsRelease: a release without a token means the same grant whenever it is repeated with
// its key, also if that was none.
func TestKeyPinsRelease(t *testing.T) {
	testenv.Long(t)
	forEachGrant(t, func(o *outage, k grantKind) {
		if k.tokenless == "" {
			return
		}
		release := func(s *reply, which string, want int) {
			if got := o.keyed(s, k.tokenless); got != want {
				o.Errorf("%s got %d, want %d", which, got, want)
			}
		}

		held, empty := o.session(), o.session()
		release(empty, "the release of nothing", k.missing)
		g := o.acquire(empty, k)
		release(empty, "its repetition", k.missing)
		o.want(200, empty, k.release+" "+g.Release)

		o.acquire(held, k)
		release(held, "the release of a grant", 200)
		release(held, "its repetition", k.repeatedPlain)
		g = o.acquire(held, k)
		release(held, "its repetition beside the next grant", k.besideNext)
		o.want(200, held, k.renew+" "+g.Renew)
	})
}

// TestOneKeyForAJob: a program may send one key with its other requests and with each release.
func TestOneKeyForAJob(t *testing.T) {
	forEachGrant(t, func(o *outage, k grantKind) {
		if k.tokenless == "" {
			return
		}
		const push, other = "POST /v1/queues/mails/items", "DELETE /v1/locks/other"

		for _, requests := range [][]string{{push, k.tokenless, other}, {other, k.tokenless, push}} {
			s := o.session()
			o.acquire(s, k)
			o.want(201, s, "POST /v1/locks/other")
			for _, request := range requests {
				if got := o.keyed(s, request); got/100 != 2 {
					o.Errorf("%s got %d among %q", request, got, requests)
				}
			}
			o.wantNodes(s, false)
		}
	})
}

// TestLeaseEndsWithLastGrant: a lease that was opened for a request outlasts that grant if it has another one.
func TestLeaseEndsWithLastGrant(t *testing.T) {
	forEachGrant(t, func(o *outage, k grantKind) {
		first := o.acquire(nil, k)
		other := o.want(201, first, "POST /v1/locks/other")
		o.want(204, first, "POST /v1/queues/empty/receive")
		o.want(200, first, k.release+" "+first.Release)
		o.want(200, first, "POST "+other.Renew)
		o.want(200, first, "DELETE "+other.Release)
		o.want(map[bool]int{true: 200, false: 404}[k.leaseStays], nil, "GET /v1/sessions/"+first.Session)
	})
	for _, query := range []string{"", "&delay=5s"} {
		inOutage(t, "hold"+query, func(o *outage) {
			first, hangUp := o.stay(nil, lock+"?hold"+query)
			other := o.want(201, first, "POST /v1/locks/other")
			hangUp()
			if query != "" {
				o.want(409, nil, lock+"?wait=4s")
			}
			o.want(201, nil, lock+"?wait=2s")
			o.want(200, first, "POST "+other.Renew)
		})
	}
}

func (o *outage) oldLease() *reply {
	s := o.want(201, nil, `POST /v1/leases {"ttl":"15s"}`)
	s.Session = fmt.Sprint(s.ID)
	o.pass(11 * time.Second)
	return s
}

// TestRetryWithKey: a client whose first response was lost can rely on the second.
func TestRetryWithKey(t *testing.T) {
	inOutage(t, "a registration renews its lease", func(o *outage) {
		const instance = "/v1/services/x/instances/a"
		o.key = "k"
		for range 2 {
			o.want(201, nil, "PUT "+instance+` {"address":"10.0.0.1","port":80,"ttl":"15s","secret":"AAAAAAAAAAAAAAAAAAAAAA"}`)
			o.pass(12 * time.Second)
		}
		o.key = ""
		o.want(200, nil, "GET "+instance)
	})
	inOutage(t, "the end of a run succeeds again", func(o *outage) {
		s := o.session()
		o.want(201, s, "POST /v1/once/x?every=1h")
		o.key = "k"
		o.want(200, s, "POST /v1/once/x/end")
		o.want(200, s, "POST /v1/once/x/end")
	})
}

// TestTimeCountsFromGrant: a grant lasts for the time that it reports, however old its lease is, and however long it has waited.
func TestTimeCountsFromGrant(t *testing.T) {
	testenv.Long(t)
	forEachGrant(t, func(o *outage, k grantKind) {
		s := o.oldLease()
		g := o.want(201, s, k.acquire)
		o.pass(14900 * time.Millisecond)
		o.want(200, s, k.renew+" "+g.Renew)
	})
	inOutage(t, "after a wait", func(o *outage) {
		o.want(201, nil, lock+"?ttl=4s")
		g := o.want(201, nil, lock+"?ttl=24s&wait=1m")
		o.pass(23900 * time.Millisecond)
		o.want(200, g, "POST "+g.Renew)
	})
	inOutage(t, "short waits", func(o *outage) {
		o.want(201, nil, lock+"?ttl=5m")
		s := o.oldLease()
		for range 10 {
			o.want(409, s, lock+"?wait=4s")
		}
	})
	inOutage(t, "a barrier's leave", func(o *outage) {
		s := o.oldLease()
		o.stay(o.session(), "POST /v1/barriers/x/enter?count=2")
		g := o.want(201, s, "POST /v1/barriers/x/enter?count=2")
		o.pass(13 * time.Second)
		o.want(409, s, "POST "+g.Release+"&wait=30s")
		o.want(200, nil, "GET /v1/sessions/"+s.Session)
	})
	inOutage(t, "a hold in a shortened lease", func(o *outage) {
		s := o.session()
		o.stay(s, lock+"?hold")
		o.want(200, s, "PATCH /v1/leases/"+s.Session+` {"ttl":"4s"}`)
		o.want(200, s, "PUT /v1/leases/"+s.Session+"/keepalive")
		o.want(409, nil, lock+"?wait=30s")
	})
}

// TestGrantNeedsNoTick: the keep-alive of a grant doesn't wait for the leader's tick. Only waiting passes virtual time.
func TestGrantNeedsNoTick(t *testing.T) {
	inOutage(t, "follower", func(o *outage) {
		s := o.session()
		o.good = o.bad
		began := time.Now()
		for i := range 20 {
			o.want(201, s, fmt.Sprint(lock, i))
		}
		if waited := time.Since(began); waited >= 10*50*time.Millisecond {
			o.Errorf("20 grants waited for %s", waited)
		}
	})
}

// TestAmbiguousRequest: if a session has two grants, a release needs a token, and a renewal
// doesn't.
func TestAmbiguousRequest(t *testing.T) {
	inOutage(t, "semaphore", func(o *outage) {
		s := o.session()
		one := o.want(201, s, lock+"?limit=2&owner=1")
		o.want(201, s, lock+"?limit=2&owner=2")
		o.want(400, s, "DELETE /v1/locks/x")
		o.want(200, s, "POST /v1/locks/x/renew")
		o.want(200, s, "DELETE "+one.Release)
		o.want(200, s, "DELETE /v1/locks/x")
	})
}

// TestHolderWithoutPermissions: a holder can keep and give up what it has, although it may no
// longer write there, or even read.
func TestHolderWithoutPermissions(t *testing.T) {
	testenv.Long(t)
	for _, perms := range []string{"r", "a"} {
		forEachGrant(t, func(o *outage, k grantKind) {
			s := o.session()
			g := o.acquire(s, k)
			o.allow(k.dir, perms)

			o.want(200, s, k.renew+" "+g.Renew)
			if perms == "a" && k.dir == grantKinds["place"].dir { // it leaves, but can't wait for the others
				k.unpermitted = 403
			}
			o.want(k.unpermitted, s, k.release+" "+g.Release)
			o.wantNodes(s, false)
		})
	}
}

// TestResumeFindsOwnGrant: after a reconnect, each request gets the grant that it means, or none.
func TestResumeFindsOwnGrant(t *testing.T) {
	inOutage(t, "readers and a writer", func(o *outage) {
		const read = `{"id":2,"op":"lock","name":"x","shared":true%s}`
		o.want(201, nil, lock+"?shared&ttl=5m")
		ws, s := o.dial(o.bad, `{"ttl":"1m"}`)
		one, two := ws.ask(fmt.Sprintf(read, "")).OK, ws.ask(fmt.Sprintf(read, "")).OK
		ws.Close()
		ws = o.resume(s)
		if got := ws.ask(`{"id":3,"op":"lock","name":"x","wait":"0s"}`); got.OK != nil {
			o.Errorf("a writer got the token %s beside readers", got.OK.Token)
		}
		if got := ws.ask(fmt.Sprintf(read, `,"token":"1"`)); got.OK != nil {
			o.Errorf("the request for a grant that has ended got the token %s", got.OK.Token)
		}
		if got := ws.ask(fmt.Sprintf(read, `,"token":"`+two.Token+`"`)).OK; got == nil || got.Token != two.Token {
			o.Errorf("the request for the token %s got %+v", two.Token, got)
		}
		if got := ws.ask(fmt.Sprintf(read, "")).OK; got == nil || got.Token != one.Token {
			o.Errorf("the request for the token %s got %+v", one.Token, got)
		}
	})
}

// TestInstanceOnSocket: a client is told once that its instance was removed, and not if it has removed the instance itself.
func TestInstanceOnSocket(t *testing.T) {
	inOutage(t, "removed", func(o *outage) {
		register := func(ws *socket, id any) *reply {
			return ws.ask(fmt.Sprintf(`{"id":2,"op":"register","service":"x","instance":"%v","address":"10.0.0.1","port":1}`, id)).OK
		}
		ws, _ := o.dial(o.good, `{"ttl":"1m"}`)
		for i := range 300 { // more than the limit of lock requests
			if register(ws, i) == nil {
				o.Fatalf("instance %d was refused", i)
			}
		}
		ws.ask(`{"id":3,"op":"deregister","service":"x","instance":"0"}`)
		token := register(ws, 1).Token
		o.want(200, nil, "DELETE /v1/services/x/instances/1")
		o.pass(time.Second)
		var lost struct{ Instance, Token, Lost string }
		if len(ws.replies) != 1 {
			o.Fatalf("%d messages, want one", len(ws.replies))
		}
		json.Unmarshal((<-ws.replies).Service, &lost)
		if lost.Instance != "1" || lost.Token != token || lost.Lost != "broken" {
			o.Errorf("got %+v, want the loss of instance 1 with the token %s", lost, token)
		}
	})
}

// TestElectionErrorHasNoLeader: a client that reads the field leader must not get the name of a member.
func TestElectionErrorHasNoLeader(t *testing.T) {
	inOutage(t, "no election", func(o *outage) {
		if leader := o.want(404, nil, "GET /v1/elections/x").Leader; leader != nil {
			o.Errorf("the error has the leader %s", leader)
		}
	})
}
