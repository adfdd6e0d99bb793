package api_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/test/testenv"
)

// Tests with real members, of what a member does for a client before, during and after an outage.

// outage is a cluster in a bubble. bad is a follower, which the test cuts off.
type outage struct {
	*testing.T
	*coordtest.Cluster
	good, bad int
	client    *http.Client
	key       string // Idempotency-Key of the next requests; may be ""

	pathHeader string // their X-Coord-Path; may be ""
}

func inOutage(t *testing.T, name string, test func(o *outage)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := coordtest.Start(t, 3, coordtest.InMemory())
			client := &http.Client{Transport: &http.Transport{DialContext: c.Dialer(), DisableKeepAlives: true}}
			test(&outage{T: t, Cluster: c, good: c.Leader(), bad: (c.Leader() + 1) % 3, client: client})
		})
	})
}

// reply has the fields of the responses that these tests need. It also identifies a session.
type reply struct {
	status                    atomic.Int32 // 0 while the request of stay waits; a test may look before the response comes
	ID                        any
	Session, Secret           string
	Token, Renew, Release     string
	Status                    any // of an instance
	Forced                    bool
	Election, Service, Leader json.RawMessage
	Ephemerals                int
	ExpiresIn                 string `json:"expires_in"`
	OK, Lease                 *reply
}

// begin sends a request such as "POST /v1/locks/x BODY", in a session unless that is nil.
func (o *outage) begin(ctx context.Context, member int, in *reply, request string) (*http.Response, error) {
	words := append(strings.SplitN(request, " ", 3), "")
	r, _ := http.NewRequestWithContext(ctx, words[0], o.Endpoints()[member]+words[1], strings.NewReader(words[2]))
	if in != nil {
		r.Header.Set("Coord-Session", in.Session)
		r.Header.Set("Coord-Session-Secret", in.Secret)
	}
	if o.key != "" {
		r.Header.Set("Idempotency-Key", o.key)
	}
	if o.pathHeader != "" {
		r.Header.Set("X-Coord-Path", o.pathHeader)
	}
	return o.client.Do(r)
}

// want sends a request to the good member.
func (o *outage) want(status int, in *reply, request string) *reply {
	o.Helper()
	resp, err := o.begin(o.Context(), o.good, in, request)
	if err != nil {
		o.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	if resp.StatusCode != status {
		o.Fatalf("%s: %s, not %d: %s", request, resp.Status, status, body)
	}
	r := new(reply)
	json.Unmarshal(body, r)
	return r
}

// stay sends a request to the bad member, and stays connected until hangUp. first has the first line of the response.
func (o *outage) stay(in *reply, request string) (first *reply, hangUp func()) {
	ctx, cancel := context.WithCancel(o.Context())
	first = new(reply)
	go func() {
		resp, err := o.begin(ctx, o.bad, in, request)
		if err != nil {
			return
		}
		defer resp.Body.Close()
		body := bufio.NewReader(resp.Body)
		line, _ := body.ReadBytes('\n')
		json.Unmarshal(line, first)
		first.status.Store(int32(resp.StatusCode))
		io.Copy(io.Discard, body)
	}()
	o.pass(time.Second)
	return first, func() { cancel(); synctest.Wait() }
}

func (o *outage) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// recover ends the outage, and lets the member clean up.
func (o *outage) recover() {
	o.Heal()
	o.pass(4 * time.Second)
}

func (o *outage) session() *reply {
	s := o.want(201, nil, `POST /v1/leases {"ttl":"10m"}`)
	s.Session = fmt.Sprint(s.ID)
	return s
}

// keepAlive lets time pass in which a session lives on, but renews no grant.
func (o *outage) keepAlive(s *reply, d time.Duration) {
	for range d / time.Second {
		o.want(200, s, "PUT /v1/leases/"+s.Session+"/keepalive")
		o.pass(time.Second)
	}
}

func (o *outage) wantNodes(s *reply, want bool) {
	o.Helper()
	if n := o.want(200, nil, "GET /v1/sessions/"+s.Session).Ephemerals; n > 0 != want {
		o.Fatalf("the session has %d nodes", n)
	}
}

// socket is a WebSocket with JSON.
type socket struct {
	*websocket.Conn
	replies chan *reply
}

func (o *outage) dial(member int, session string) (*socket, *reply) {
	d := websocket.Dialer{NetDialContext: o.Dialer()}
	conn, _, err := d.Dial("ws"+strings.TrimPrefix(o.Endpoints()[member], "http")+"/v1/ws", nil)
	if err != nil {
		o.Fatal(err)
	}
	o.Cleanup(func() { conn.Close() })
	s := &socket{conn, make(chan *reply, 100)}
	go func() {
		defer close(s.replies)
		for r := new(reply); conn.ReadJSON(r) == nil; r = new(reply) {
			s.replies <- r
		}
	}()
	return s, s.ask(`{"id":1,"op":"hello","session":` + session + `}`).OK
}

func (o *outage) resume(s *reply) *socket {
	ws, _ := o.dial(o.good, fmt.Sprintf(`{"resume":%q,"secret":%q}`, s.Session, s.Secret))
	return ws
}

func (s *socket) ask(message string) *reply {
	s.WriteMessage(websocket.TextMessage, []byte(message))
	return <-s.replies
}

const (
	lock      = "POST /v1/locks/x"
	semaphore = "POST /v1/locks/x?limit=1"
	election  = "POST /v1/elections/x"
	instance  = "PUT /v1/services/x/instances/i"
	address   = ` {"address":"10.0.0.1","port":1}`
	joinGroup = "PUT /v1/groups/x/members/m"
)

// A client that hangs up or is sent away during an outage has no nodes afterwards. A holder that
// was sent away first has one ttl to stop.
func TestOutageLeavesNothing(t *testing.T) {
	testenv.Long(t)
	for name, c := range map[string]struct{ holder, request string }{
		"lock":          {lock, lock + "?wait=9m"},
		"semaphore":     {semaphore, semaphore + "&wait=9m"},
		"election":      {election, election + "?wait=9m"},
		"barrier":       {"", "POST /v1/barriers/x/enter?count=2&wait=9m"},
		"held lock":     {"", lock + "?hold"},
		"held group":    {"", joinGroup + "?hold"},
		"held instance": {"", instance + "?hold" + address},
	} {
		inOutage(t, name, func(o *outage) {
			if c.holder != "" {
				o.want(201, o.session(), c.holder)
			}
			for _, hangsUp := range []bool{true, false} {
				s := o.session()
				o.want(200, s, "PATCH /v1/leases/"+s.Session+` {"ttl":"30s"}`)
				_, hangUp := o.stay(s, c.request)
				o.wantNodes(s, true)
				o.Partition(o.bad)
				o.pass(2 * time.Second)
				if hangsUp {
					hangUp()
				}
				o.pass(12 * time.Second)
				o.recover()
				if !hangsUp && strings.Contains(c.request, "?hold") {
					o.wantNodes(s, true)
					o.keepAlive(s, 30*time.Second)
				}
				o.wantNodes(s, false)
			}
		})
	}
}

// The same applies to a session that was opened for the request.
func TestOutageClosesSession(t *testing.T) {
	inOutage(t, "holder and waiter", func(o *outage) {
		o.stay(nil, lock+"?hold")
		waiter, _ := o.stay(nil, lock+"?wait=9m&ttl=10m")
		o.Partition(o.bad)
		o.pass(7 * time.Second)
		if waiter.status.Load() != 503 {
			o.Errorf("the waiter wasn't sent away: %+v", waiter)
		}
		o.pass(15 * time.Second)
		o.recover()
		o.want(201, nil, lock)
	})
}

// A client gets at another member what it has waited for or held. The first member doesn't take it back, whether its removal is
// on its way (a short outage) or still to be sent.
func TestMovedClientKeepsGrant(t *testing.T) {
	testenv.Long(t)
	for _, length := range []time.Duration{0, 12 * time.Second} {
		for verb, request := range map[string]string{"lock": lock, "campaign": election} {
			release := strings.Replace(request, "POST", "DELETE", 1)
			inOutage(t, fmt.Sprint("WebSocket ", verb, " ", length), func(o *outage) {
				holder, message := o.session(), `{"id":2,"op":"`+verb+`","name":"x"}`
				o.want(201, holder, request)
				first, s := o.dial(o.bad, `{"ttl":"10m"}`)
				first.ask(message)
				o.Partition(o.bad)
				first.Close()
				o.want(200, holder, release)
				o.pass(length)
				if r := o.resume(s).ask(message); r.OK == nil {
					o.Fatalf("got %+v", r)
				}
				o.recover()
				o.want(409, nil, request+"?wait=1s")
			})
			inOutage(t, fmt.Sprint("HTTP asks again ", verb, " ", length), func(o *outage) {
				holder, s := o.session(), o.session()
				o.want(201, holder, request)
				_, hangUp := o.stay(s, request+"?wait=9m")
				o.Partition(o.bad)
				hangUp()
				o.want(200, holder, release)
				o.pass(length)
				if length > 0 { // the first request has lost its place
					o.want(201, s, request+"?wait=1m")
				} else {
					o.want(409, s, request+"?wait=1m")
				}
				o.recover()
				if request == lock || length > 0 { // the response has said that the session holds it
					o.want(200, s, request+"/renew")
				} else {
					o.want(201, s, request)
				}
				o.want(409, nil, request+"?wait=1s")
			})
			inOutage(t, fmt.Sprint("HTTP renews ", verb, " ", length), func(o *outage) {
				s, hangUp := o.stay(nil, request+"?hold&ttl=10m")
				o.Partition(o.bad)
				hangUp()
				o.pass(length)
				o.want(200, s, request+"/renew")
				o.recover()
				o.want(200, s, request+"/renew")
			})
		}
		for request, body := range map[string]string{joinGroup: "", instance: address} {
			inOutage(t, fmt.Sprint(request, " ", length), func(o *outage) {
				s := o.session()
				_, hangUp := o.stay(s, request+"?hold"+body)
				o.Partition(o.bad)
				hangUp()
				o.pass(length)
				o.want(map[string]int{joinGroup: 201, instance: 200}[request], s, request+body)
				o.recover()
				o.wantNodes(s, true)
			})
		}
	}
}

// A write that waits at a member has no effect after the session has moved. A waiter leaves although its session has moved.
func TestMovedSession(t *testing.T) {
	inOutage(t, "write", func(o *outage) {
		first, s := o.dial(o.bad, `{"ttl":"10m"}`)
		o.Partition(o.bad)
		first.WriteMessage(websocket.TextMessage, []byte(`{"id":2,"op":"create","path":"/late","kind":"ephemeral"}`))
		o.resume(s)
		o.recover()
		o.wantNodes(s, false)
	})
	inOutage(t, "lock", func(o *outage) {
		first, s := o.dial(o.bad, `{"ttl":"10m"}`)
		o.Partition(o.bad)
		first.WriteMessage(websocket.TextMessage, []byte(`{"id":2,"op":"lock","name":"x"}`))
		synctest.Wait()
		o.resume(s)
		o.recover()
		o.want(404, nil, "GET /v1/locks/x") // it has no history either
	})
	inOutage(t, "release", func(o *outage) {
		first, s := o.dial(o.bad, `{"ttl":"10m"}`)
		first.ask(`{"id":2,"op":"lock","name":"x"}`)
		o.Partition(o.bad)
		first.WriteMessage(websocket.TextMessage, []byte(`{"id":3,"op":"unlock","name":"x"}`))
		if r := o.resume(s).ask(`{"id":2,"op":"lock","name":"x"}`); r.OK == nil {
			o.Fatalf("got %+v", r)
		}
		o.recover()
		o.wantNodes(s, true)
	})
	inOutage(t, "waiter", func(o *outage) {
		o.want(201, o.session(), lock)
		first, s := o.dial(o.bad, `{"ttl":"10m"}`)
		first.ask(`{"id":2,"op":"lock","name":"x"}`)
		o.wantNodes(s, true)
		o.resume(s)
		o.pass(time.Second)
		o.wantNodes(s, false)
	})
}

// What a connection holds ends with it, also if the client has renewed it meanwhile. Only a renewal after the connection has
// ended takes it over.
func TestRenewedHold(t *testing.T) {
	testenv.Long(t)
	for _, c := range []struct {
		hold, renew string
		status      int
	}{
		{lock + "?hold", lock + "/renew", 200},
		{election + "?hold", election + "/renew", 200},
		{joinGroup + "?hold", joinGroup, 201},
		{instance + "?hold" + address, instance + address, 200},
	} {
		inOutage(t, c.hold, func(o *outage) {
			for _, f := range []struct {
				outage    time.Duration // after the hang-up; negative for none
				takenOver bool
			}{{-1, false}, {0, false}, {12 * time.Second, false}, {0, true}, {12 * time.Second, true}} {
				s := o.session()
				_, hangUp := o.stay(s, c.hold)
				o.want(c.status, s, c.renew)
				o.want(c.status, s, c.renew)
				o.pass(time.Second)
				if f.outage >= 0 {
					o.Partition(o.bad)
				}
				hangUp()
				o.pass(max(0, f.outage))
				if f.takenOver {
					o.want(c.status, s, c.renew)
				}
				o.recover()
				o.wantNodes(s, f.takenOver)
				o.want(200, s, "DELETE /v1/sessions/"+s.Session)
			}
		})
	}
	inOutage(t, "at the URL of the grant", func(o *outage) {
		for _, k := range []grantKind{grantKinds["member"], grantKinds["instance"], grantKinds["place"]} {
			s := o.session()
			g, hangUp := o.stay(s, withHold(k.acquire))
			o.want(200, s, k.renew+" "+g.Renew)
			o.pass(time.Second)
			hangUp()
			o.pass(time.Second)
			o.wantNodes(s, false)
		}
	})
	inOutage(t, "delay", func(o *outage) {
		s, hangUp := o.stay(nil, lock+"?hold&delay=1s&ttl=10m")
		o.want(200, s, lock+"/renew")
		o.pass(time.Second)
		hangUp()
		o.want(201, nil, lock+"?wait=5s")
	})
	inOutage(t, "second connection", func(o *outage) {
		s := o.session()
		_, first := o.stay(s, joinGroup+"?hold")
		_, second := o.stay(s, joinGroup+"?hold")
		first()
		o.wantNodes(s, true)
		second()
		o.pass(time.Second)
		o.wantNodes(s, false)
	})
}

// A client doesn't wait behind its own earlier request, whose member may never come back.
func TestAskAgainWithoutFormerMember(t *testing.T) {
	for _, request := range []string{lock, election} {
		inOutage(t, request, func(o *outage) {
			holder, s := o.session(), o.session()
			release := strings.Replace(request, "POST", "DELETE", 1)
			o.want(201, holder, request)
			o.stay(s, request+"?wait=9m")
			o.Partition(o.bad) // or it could still remove the waiter
			o.Kill(o.bad)
			o.want(200, holder, release)
			began := time.Now()
			o.want(409, s, request+"?wait=1m")
			if time.Since(began) >= time.Minute {
				o.Error("the request has waited")
			}
			if request == lock {
				o.want(200, s, lock+"/renew")
				o.want(200, s, release)
				o.want(201, s, lock)
			}
		})
	}
}

// The end of a connection that holds a lock with a delay ends no lease that the client still uses.
func TestDelayEndsOnlyItsLock(t *testing.T) {
	inOutage(t, "its member has missed another grant", func(o *outage) {
		first, hangUp := o.stay(nil, lock+"?hold&delay=5s&ttl=1m")
		o.Partition(o.bad)
		other := o.want(201, first, "POST /v1/locks/other")
		hangUp()
		o.pass(13 * time.Second)
		o.recover()

		o.want(200, first, "POST "+other.Renew)
		o.want(201, nil, lock+"?wait=5s")
	})
	inOutage(t, "its owner passes the delay after an outage", func(o *outage) {
		_, hangUp := o.stay(nil, lock+"?hold&delay=1h&owner=a")
		o.Partition(o.bad)
		o.pass(20 * time.Second) // its lease expires
		hangUp()
		o.recover()

		o.want(409, nil, lock+"?owner=b")
		o.want(201, nil, lock+"?owner=a")
	})
}

// withHold adds the parameter hold to a request.
func withHold(request string) string {
	words := append(strings.SplitN(request, " ", 3), "")
	separator := "?"
	if strings.Contains(words[1], "?") {
		separator = "&"
	}
	return words[0] + " " + words[1] + separator + "hold " + words[2]
}

// A lock with a delay, in a lease that lives on, outlasts an outage by its ttl and its delay.
func TestDelayFollowsTimeToStop(t *testing.T) {
	inOutage(t, "stale member", func(o *outage) {
		s, _ := o.stay(nil, lock+"?hold&delay=5s")
		o.Partition(o.bad)
		o.keepAlive(s, 8*time.Second)
		o.Heal()

		o.keepAlive(s, 13*time.Second)
		o.want(409, nil, lock)
		o.keepAlive(s, 12*time.Second)
		o.want(201, nil, lock)
	})
}

// A hang-up ends an instance or a member also if its member hasn't seen the last renewal yet.
func TestHangUpAtLaggingMember(t *testing.T) {
	for _, name := range []string{"instance", "member"} {
		inOutage(t, name, func(o *outage) {
			k, s := grantKinds[name], o.session()
			g, hangUp := o.stay(s, withHold(k.acquire))
			o.Partition(o.bad)
			o.want(200, s, k.renew+" "+g.Renew)
			hangUp()

			o.recover()
			o.wantNodes(s, false)
		})
	}
}

// An instance whose hold a member has ended gives way to the same request, and to no other.
func TestInstanceRegistersAgain(t *testing.T) {
	inOutage(t, "in a new lease", func(o *outage) {
		request := instance + "?hold" + address
		o.stay(o.session(), request)
		o.want(409, nil, request)

		o.Partition(o.bad)
		o.pass(7 * time.Second)
		o.recover()
		o.want(409, nil, instance+`?hold {"address":"10.0.0.1","port":2}`)
		if again, _ := o.stay(nil, request); again.status.Load() != 200 {
			o.Errorf("the same request got %d, want 200", again.status.Load())
		}
	})
}

// With a long ttl, "alive" still comes three times before a member gives up a silent connection.
func TestAliveWithLongTTL(t *testing.T) {
	inOutage(t, "lock", func(o *outage) {
		ctx, cancel := context.WithTimeout(o.Context(), 31*time.Second)
		defer cancel()
		resp, err := o.begin(ctx, o.good, nil, lock+"?hold&ttl=10m")
		if err != nil {
			o.Fatal(err)
		}
		defer resp.Body.Close()

		if events, _ := io.ReadAll(resp.Body); strings.Count(string(events), `"alive"`) != 3 {
			o.Errorf("got %s, want alive three times", events)
		}
	})
}
