package whole

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/workload"
)

// reply has the fields of all responses and events that TestContract reads, over HTTP and WebSocket.
type reply struct {
	status int // 0 without a response
	zxid   op.Zxid
	text   string

	Code, Outcome              string
	Event, Reason              string
	ID, Session, Secret, Owner string
	Token, Term                op.Zxid
	Renew, Release             string
	TTL                        string
	ExpiresIn                  string `json:"expires_in"`
	Lease, Problem             *reply
	Holders, Candidates, Items []reply
	Leader                     any
	Nodes                      []listedNode
}

type listedNode struct {
	Path string
	Stat struct{ Kind string }
}

func (r *reply) ok() bool      { return r.status/100 == 2 }
func (r *reply) unknown() bool { return r.status == 0 || r.Outcome == "unknown" }
func (r *reply) ended() bool {
	return r.Code == "not_holder" || r.Code == "session_expired" || r.Code == "no_node"
}

// failure returns the error of session.acquire.
func (r *reply) failure() error {
	switch {
	case r.unknown():
		return errUnknown
	case r.ok(), r.Code == "lock_held", r.Code == "node_exists", r.Code == "timeout" && r.Outcome == "decided",
		r.Code == "not_due", r.Code == "already_running", r.Code == "overdue":
		return errRefused
	}
	return errors.New(r.Code)
}

// lasts returns the time that a response promises, less what the members' whole milliseconds may take.
func (r *reply) lasts() time.Duration {
	d, _ := time.ParseDuration(cmp.Or(r.ExpiresIn, r.TTL))
	return d - 10*time.Millisecond
}

func zxidOf(text string) op.Zxid {
	n, _ := strconv.ParseUint(text, 10, 63)
	return op.Zxid(n)
}

func (c *contract) newHTTPClient(h *host) *http.Client {
	client := c.httpClient(h)
	client.Timeout = 0
	c.record(func() { c.clients = append(c.clients, client) })
	return client
}

// send returns the response of a random member, or nil.
func (c *contract) send(ctx context.Context, client *http.Client, method, path, body string, header ...string) *http.Response {
	resp, _ := workload.Send(ctx, client, method, c.URL(oneOf(c, c.Machines...))+path, body, header...)
	return resp
}

// call sends a request that doesn't wait.
func (c *contract) call(client *http.Client, who, method, path, body string, header ...string) *reply {
	ctx, cancel := context.WithTimeout(context.Background(), workload.CallTime)
	defer cancel()
	return c.read(c.send(ctx, client, method, path, body, header...), who+" "+method+" "+path)
}

func (c *contract) read(resp *http.Response, request string) *reply {
	r := new(reply)
	if resp != nil {
		defer resp.Body.Close()
		if text, err := io.ReadAll(resp.Body); err == nil {
			r = decode(resp.StatusCode, text)
			r.zxid = zxidOf(resp.Header.Get("Coord-Zxid"))
		}
	}
	c.note("%s: %d %.400s", request, r.status, r.text)
	if r.Code == "bad_request" || r.Code == "internal" || r.status == http.StatusMethodNotAllowed {
		c.Violate("unexpected response: %s: %s", request, r.text)
	}
	return r
}

func decode(status int, text []byte) *reply {
	r := &reply{status: status, text: strings.TrimSpace(string(text))}
	json.Unmarshal(text, r) // it skips a field that has another type in this response
	return r
}

// httpSession is a lease. If it has none, a request opens one, which the other threads then use too.
type httpSession struct {
	*tenant
	client *http.Client
	lease  atomic.Pointer[[]string] // its headers
}

func openHTTP(p *tenant) session {
	p.name += "-http"
	s := &httpSession{tenant: p, client: p.newHTTPClient(p.host)}
	if p.oneIn(2) {
		if r := p.call(s.client, p.name, "POST", "/v1/leases", fmt.Sprintf(`{"ttl":"%v"}`, p.ttl)); r.ok() {
			s.lease.Store(leaseHeaders(r.ID, r.Secret))
		}
	}
	return s
}

func leaseHeaders(id, secret string) *[]string {
	return &[]string{"Coord-Session", id, "Coord-Session-Secret", secret}
}

func (s *httpSession) offers(*thing) bool { return true }

func (s *httpSession) close() {
	if lease := s.lease.Load(); lease != nil && s.oneIn(2) {
		s.call(s.client, s.name, "DELETE", "/v1/leases/"+(*lease)[1], "", (*lease)[2:]...)
	}
}

// request returns the request for an attempt.
func (s *httpSession) request(a *attempt, opens, hold bool) (method, path, body string) {
	q := url.Values{}
	method, path = "POST", a.url
	switch a.kind {
	case mutex, readWrite, semaphore:
		q = url.Values{"owner": {a.owner}, "wait": {a.wait.String()}, "shared": {fmt.Sprint(a.shared)}}
		if a.kind == semaphore {
			q.Set("limit", fmt.Sprint(a.limit))
		}
		if a.delay > 0 && (opens || !hold) {
			q.Set("delay", a.delay.String())
		}
		if a.atLeast > 0 {
			q.Set("at_least", a.atLeast.String())
		}
	case term:
		q = url.Values{"candidate": {a.owner}, "wait": {max(a.wait, time.Second).String()}, "priority": {fmt.Sprint(s.Rand.IntN(2))}}
	case groupSeat:
		method, path = "PUT", a.url+"/members/"+soleID
	case instance:
		method, path = "PUT", a.url+"/instances/"+soleID
		// With the same port, it would count as the same instance.
		body = fmt.Sprintf(`{"address":%q,"port":%d}`, serviceIP, 1000+s.ports.Add(1))
	case item:
		path, q = a.url+"/receive", url.Values{"wait": {a.wait.String()}}
	case onceRun:
		q.Set("every", "1ms")
	case place:
		path, q = a.url+"/enter", url.Values{"wait": {max(a.wait, time.Second).String()}, "count": {"1"}}
	}
	if opens && a.kind == instance {
		body = fmt.Sprintf(`{"ttl":"%v",%s`, s.ttl, body[1:])
	} else if opens {
		q.Set("ttl", s.ttl.String())
	}
	if hold {
		q.Set("hold", "true")
	}
	if a.owner == "" {
		q.Del("owner")
		q.Del("candidate")
	}
	return method, path + "?" + q.Encode(), body
}

func (s *httpSession) acquire(a *attempt) (*grant, error) {
	lease := s.lease.Load()
	var header []string
	if lease != nil {
		header = *lease
	}
	hold := a.hold && a.kind != item && a.kind != onceRun
	method, path, body := s.request(a, lease == nil, hold)
	client := s.client
	if hold {
		a.client += "-hold"
		client = s.observer // the end of this connection would end the grant before its holder can stop
	}
	ctx, hangUp := context.WithCancel(context.Background())
	impatience := time.AfterFunc(cmp.Or(a.giveUp, a.wait+workload.CallTime), hangUp)
	sent := time.Now()
	resp := s.send(ctx, client, method, path, body, header...)
	var r *reply
	var events *bufio.Scanner
	if hold && resp != nil && resp.StatusCode == http.StatusOK {
		events = bufio.NewScanner(resp.Body)
		r = s.nextEvent(a, events)
	} else {
		r = s.read(resp, fmt.Sprint(a.client, " ", method, " ", path, " ", header))
	}
	if !impatience.Stop() {
		return nil, errUnknown
	}
	if !hold && !a.alone && s.oneIn(10) { // a copy of the request arrives late, and nobody reads its response
		twin := &attempt{thing: a.thing}
		s.record(func() { s.busy[twin] = true })
		s.later(func() {
			if sent, r := time.Now(), s.call(client, a.client+" (late)", method, path, body, header...); r.ok() || r.unknown() {
				s.mayHold(a.thing, sent)
			} else {
				s.finish(twin, true)
			}
		})
	}
	if r.Code == "session_expired" {
		s.lease.CompareAndSwap(lease, nil)
	}
	if r.status != http.StatusCreated && !(r.ok() && a.kind == instance) {
		hangUp()
		return nil, r.failure()
	}
	if r.Lease != nil {
		r.Secret, r.TTL = r.Lease.Secret, r.Lease.TTL
	}
	if lease == nil {
		lease = leaseHeaders(r.Session, r.Secret)
		s.lease.CompareAndSwap(nil, lease)
	}
	g := s.newGrant(a, r, sent, *lease)
	if hold {
		s.holdBy(a, g, events, hangUp)
	} else {
		hangUp()
	}
	return g, nil
}

// nextEvent returns the next event that changes something, as if it were a response.
func (s *httpSession) nextEvent(a *attempt, events *bufio.Scanner) *reply {
	for events.Scan() {
		r := decode(http.StatusCreated, events.Bytes())
		if r.Event == "waiting" || r.Event == "alive" {
			continue
		}
		s.note("%s with hold on %s: %.400s", a.client, a.dir, r.text)
		if r.Event == "failed" {
			r, r.Problem.status = r.Problem, http.StatusConflict
		}
		return r
	}
	return &reply{text: "the stream has ended"}
}

func (s *httpSession) newGrant(a *attempt, r *reply, sent time.Time, lease []string) *grant {
	held, lose := context.WithCancelCause(context.Background())
	g := &grant{token: cmp.Or(r.Term, r.Token), session: lease[1], held: held, confirmed: sent, valid: sent.Add(r.lasts()), abandon: func() {}}
	if !s.disturbed() { // the time counts from the grant, which a healthy cluster reports at once
		g.valid = time.Now().Add(r.lasts() - 100*time.Millisecond)
	}
	renewMethod := "PUT"
	if a.isLock() || a.kind == term {
		renewMethod = "POST"
	}
	renew := func(who string) *reply { return s.call(s.client, who, renewMethod, r.Renew, "", lease...) }
	g.renew = func() {
		switch sent, r := time.Now(), renew(a.client); {
		case r.ok():
			g.confirmed, g.valid = sent, sent.Add(r.lasts())
		case r.ended():
			lose(errors.New(r.Code))
		}
	}
	g.release = func() bool {
		method, path := a.plainRelease(r)
		keyed := true
		if !a.alone || s.disturbed() || s.oneIn(2) {
			path, keyed = r.Release, s.oneIn(2)
		}
		if a.kind == place {
			path = withParameter(path, "wait", "1s")
		}
		header := lease
		if keyed {
			header = append([]string{"Idempotency-Key", a.client}, lease...)
		}
		release := func(who string) *reply { return s.call(s.client, who, method, path, "", header...) }
		for range 3 {
			if r := release(a.client); r.ok() || r.ended() {
				if s.oneIn(3) {
					s.later(func() { oneOf(s.contract, release, release, renew)(a.client + " (late)") })
				}
				return true
			}
		}
		return false
	}
	return g
}

func withParameter(path, name, value string) string {
	u, _ := url.Parse(path)
	q := u.Query()
	q.Set(name, value)
	u.RawQuery = q.Encode()
	return u.String()
}

// plainRelease returns the release of a program that doesn't know the URL in the grant. Only that of an item names its grant.
func (t *thing) plainRelease(granted *reply) (method, path string) {
	switch t.kind {
	case groupSeat:
		return "DELETE", t.url + "/members/" + soleID
	case instance:
		return "DELETE", t.url + "/instances/" + soleID
	case item:
		return "POST", fmt.Sprintf("%s/items/%s/release?token=%d", t.url, granted.ID, granted.Token)
	case onceRun:
		return "POST", t.url + "/fail"
	case place:
		return "POST", t.url + "/leave"
	}
	return "DELETE", t.url
}

// holdBy changes a grant into one that lasts as long as its stream of events.
func (s *httpSession) holdBy(a *attempt, g *grant, events *bufio.Scanner, hangUp func()) {
	held, lose := context.WithCancelCause(context.Background())
	go func() {
		r := s.nextEvent(a, events)
		if s.restarts && (r.Reason == "draining" || r.status == 0) {
			lose(errInterrupted)
		} else {
			lose(errors.New(r.text))
		}
	}()

	g.held, g.valid = held, time.Now().Add(never)
	g.resume = g.renew
	g.renew, g.abandon = nil, nil
	if s.faults && !s.restarts { // the member may notice the end of the connection first
		g.valid = time.Now()
	}

	byRequest := g.release
	g.release = func() bool {
		gone := s.oneIn(2) && byRequest()
		hangUp()
		if !gone && a.alone {
			time.Sleep(time.Second) // until the member has noticed, a new request of the session means this grant
		}
		return gone || !s.faults
	}
}
