package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// httpClient stays with a machine until a request fails there. It makes one call at a time.
type httpClient struct {
	r       *Round
	http    *http.Client
	at      int // index of the machine
	token   string
	revoked bool // the token was removed
	ttl     time.Duration
	session struct {
		ID     op.SessionID
		Secret string
	}
}

func newHTTPClient(r *Round) *httpClient {
	transport := &http.Transport{DialContext: r.NewDialer(), TLSClientConfig: r.TLS, DisableCompression: true}
	return &httpClient{r: r, http: &http.Client{Transport: transport, Timeout: CallTime}, at: r.Rand.IntN(len(r.Machines)), token: r.someToken()}
}

// URL returns the address of a machine for clients.
func (r *Round) URL(m *Machine) string {
	if r.TLS != nil {
		return "https://" + m.IP + HTTPPort
	}
	return "http://" + m.IP + HTTPPort
}

// Put writes a node that the checkers don't follow, on a new connection to a machine. It reports whether that has succeeded.
func (r *Round) Put(at *Machine, path, value string) bool {
	c := newHTTPClient(r)
	defer c.close(false)
	c.at = slices.Index(r.Machines, at)
	r.beforeWrite(len(value))
	res, _ := c.ask(nil, "PUT", "/v1/nodes"+path, value)
	return res != nil && res.Err == nil
}

// problem is an error in JSON.
type problem struct {
	Code, Outcome, Detail string
	Zxid                  op.Zxid
}

func (p *problem) err() *op.Error {
	code, _ := op.CodeOf(p.Code)
	return &op.Error{Code: code, Outcome: map[string]op.Outcome{"decided": op.Decided, "unknown": op.Unknown}[p.Outcome], Detail: p.Detail}
}

// Send sends a request. header has names and values in turn.
func Send(ctx context.Context, c *http.Client, method, url, body string, header ...string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	return c.Do(req)
}

// ask sends a request once, and decodes a successful response into answer. The result has only the zxid and the error.
func (c *httpClient) ask(answer any, method, path, body string, header ...string) (*op.Result, http.Header) {
	return c.askUntil(context.Background(), answer, method, path, body, header...)
}

func (c *httpClient) askUntil(ctx context.Context, answer any, method, path, body string, header ...string) (*op.Result, http.Header) {
	if c.token != "" {
		header = append(header, "Authorization", "Bearer "+c.token)
	}
	resp, err := Send(ctx, c.http, method, c.r.URL(c.r.Machines[c.at])+path, body, header...)
	var content []byte
	if err == nil {
		content, err = io.ReadAll(resp.Body)
		resp.Body.Close()
	}
	if err != nil || resp.StatusCode >= 500 {
		c.at = (c.at + 1 + c.r.Rand.IntN(len(c.r.Machines)-1)) % len(c.r.Machines)
	}
	if err != nil {
		return nil, nil
	}
	res := new(op.Result)
	res.Zxid.UnmarshalText([]byte(resp.Header.Get("Coord-Zxid")))
	if resp.StatusCode >= 400 {
		var p problem
		err = json.Unmarshal(content, &p)
		res.Err = p.err()
	} else if answer != nil && len(content) > 0 {
		err = json.Unmarshal(content, answer)
	}
	if err != nil {
		c.r.Violate("%s %s was answered with %s and %q: %v", method, path, resp.Status, content, err)
		return nil, nil
	}
	if res.Err != nil && (res.Err.Code != op.Unauthenticated || !c.revoked) {
		c.r.expect(HTTP, res.Err)
	}
	return res, resp.Header
}

// works is like ask for a request in the session. It returns nil unless that has succeeded.
func (c *httpClient) works(answer any, method, path string) *op.Result {
	if res, _ := c.ask(answer, method, path, "", c.credentials()...); res != nil && res.Err == nil {
		return res
	}
	return nil
}

func (c *httpClient) credentials() []string {
	return []string{"Coord-Session", c.session.ID.String(), "Coord-Session-Secret", c.session.Secret}
}

type nodeAnswer struct {
	Path string
	Data *string
	Stat spec.Stat
}

func (n *nodeAnswer) stat() *op.Stat {
	s := &n.Stat
	stat := &op.Stat{
		Czxid: s.Czxid, Mzxid: s.Mzxid, Pzxid: s.Pzxid, Ctime: s.Ctime, Mtime: s.Mtime, Version: s.Version, Cversion: s.Cversion,
		Aversion: s.Aversion, DataLength: int32(s.DataLength), NumChildren: int32(s.NumChildren), Kind: s.Kind,
		TTL: time.Duration(s.TTL),
	}
	if s.EphemeralOwner != nil {
		stat.EphemeralOwner = *s.EphemeralOwner
	}
	return stat
}

func (c *httpClient) do(o op.Op, ro *op.ReadOptions) (res *op.Result, info op.ReadInfo) {
	var n nodeAnswer
	switch x := o.(type) {
	case *op.Get:
		return c.get(x.Path, ro)
	case *op.Set:
		res = c.set(&n, x)
	case *op.Txn: // a fenced write
		holder, set := x.If[0].(*op.Holder), x.Then[0].(*op.Set)
		*x = op.Txn{Then: []op.Op{holder, set}} // as it is in the log
		res = c.set(&n, set, "Coord-Fencing-Token", fmt.Sprint(lockName, "=", holder.Token))
		if res != nil && res.Err == nil {
			res.Results = []op.Result{{Zxid: res.Zxid}, {Zxid: res.Zxid, Stat: n.stat()}}
		}
		return res, info
	case *op.Create:
		switch {
		case x.Sequence:
			res, _ = c.ask(&n, "POST", "/v1/nodes"+op.Parent(x.Path)+"?sequence="+op.Base(x.Path), string(x.Data))
		case x.Kind == op.TTL:
			res, _ = c.ask(&n, "PUT", fmt.Sprint("/v1/nodes", x.Path, "?ttl=", x.TTL), string(x.Data), "If-None-Match", "*")
		default:
			res, _ = c.ask(&n, "PUT", "/v1/nodes"+x.Path+"?ephemeral", string(x.Data), append(c.credentials(), "If-None-Match", "*")...)
		}
		if res != nil && res.Err == nil {
			res.Path = n.Path
		}
	}
	if res != nil && res.Err == nil {
		res.Stat = n.stat()
	}
	return res, info
}

func consistency(ro *op.ReadOptions) string {
	if ro.Level == op.Bounded {
		return fmt.Sprint(ro.Level, ":", ro.Max)
	}
	return ro.Level.String()
}

func (c *httpClient) get(path string, ro *op.ReadOptions) (*op.Result, op.ReadInfo) {
	header := []string{"Coord-Consistency", consistency(ro)}
	if ro.MinZxid != 0 {
		header = append(header, "Coord-Min-Zxid", fmt.Sprint(ro.MinZxid))
	}
	var n nodeAnswer
	res, answered := c.ask(&n, "GET", "/v1/nodes"+path, "", header...)
	if res == nil || res.Err != nil {
		return res, op.ReadInfo{}
	}
	res.Stat = n.stat()
	if n.Data != nil {
		res.Data = []byte(*n.Data)
	}
	info := op.ReadInfo{Zxid: res.Zxid, Staleness: -1}
	if age, err := time.ParseDuration(answered.Get("Coord-Staleness") + "s"); err == nil {
		info.Staleness = age
	}
	return res, info
}

// set sends some writes with an idempotency key, and repeats those at other members until it has a decision.
func (c *httpClient) set(n *nodeAnswer, x *op.Set, header ...string) *op.Result {
	path := fmt.Sprint("/v1/nodes", x.Path, "?version=", x.If.Version)
	if c.r.Rand.IntN(2) == 0 {
		res, _ := c.ask(n, "PUT", path, string(x.Data), header...)
		return res
	}
	for range 4 {
		res, _ := c.ask(n, "PUT", path, string(x.Data), append(header, "Idempotency-Key", fmt.Sprintf("%.32s", x.Data))...)
		if res != nil && (res.Err == nil || res.Err.Outcome == op.Decided) {
			return res
		}
		c.r.Sleep(200 * time.Millisecond)
		if c.r.ctx.Err() != nil {
			break
		}
	}
	return nil
}

func (c *httpClient) open(ttl time.Duration) op.SessionID {
	c.ttl = ttl
	c.ask(&c.session, "POST", "/v1/leases", fmt.Sprintf(`{"ttl":"%v"}`, ttl))
	return c.session.ID
}

func (c *httpClient) lease(method, action string) bool {
	res, _ := c.ask(nil, method, "/v1/leases/"+c.session.ID.String()+action, "", "Coord-Session-Secret", c.session.Secret)
	return res != nil && res.Err == nil
}

func (c *httpClient) keepAlive() time.Time {
	for range 2 {
		if sent := time.Now(); c.lease("PUT", "/keepalive") {
			return sent.Add(c.ttl - drift)
		}
	}
	return time.Time{}
}

// lockTime is how long a client waits for the lock. Those before it may abandon their sessions.
const lockTime = 3 * shortTTL

func (c *httpClient) lock() (token, at op.Zxid, unlock func() bool) {
	var grant struct{ Token op.Zxid }
	c.http.Timeout += lockTime
	res := c.works(&grant, "POST", fmt.Sprint("/v1/locks/", lockName, "?wait=", lockTime))
	c.http.Timeout -= lockTime
	if res == nil {
		return 0, 0, nil
	}
	return grant.Token, res.Zxid, func() bool { return c.works(nil, "DELETE", "/v1/locks/"+lockName) != nil }
}

func (c *httpClient) wait(ctx context.Context) {
	c.http.Timeout = 0
	c.askUntil(ctx, nil, "POST", "/v1/locks/"+takenLock+[]string{"?wait=5m", "?hold"}[c.r.Rand.IntN(2)], "", c.credentials()...)
	c.http.Timeout = CallTime
}

func (c *httpClient) receive() (id string, claim op.Zxid, ack func() bool, ok bool) {
	var item struct {
		ID, Ack string
		Token   op.Zxid
	}
	res, _ := c.ask(&item, "POST", "/v1/queues/"+queueName+"/receive?wait=0s", "", c.credentials()...)
	if res == nil || res.Err != nil {
		return "", 0, nil, res != nil && res.Err.Code == op.NoNode
	}
	return item.ID, item.Token, func() bool {
		res, _ := c.ask(nil, "DELETE", item.Ack, "")
		return res != nil && res.Err == nil
	}, true
}

var eventTypes = map[string]op.EventType{"created": op.Created, "changed": op.Changed, "deleted": op.Deleted}

func batchOf(events []spec.Event, at op.Zxid) check.WatchBatch {
	b := check.WatchBatch{At: at}
	for _, e := range events {
		b.Events = append(b.Events, op.Event{Zxid: e.Zxid, Type: eventTypes[e.Type], Kind: e.Kind, Path: e.Path, Version: e.Version})
	}
	return b
}

// changes is a long poll. Sometimes it goes to another member without a reason.
func (c *httpClient) changes(path string, from op.Zxid) (b check.WatchBatch, ok bool) {
	if c.r.Rand.IntN(20) == 0 {
		c.at = c.r.Rand.IntN(len(c.r.Machines))
	}
	var answer spec.Events
	res, _ := c.ask(&answer, "GET", fmt.Sprint("/v1/watch", path, "?wait=1s&since=", from), "")
	return batchOf(answer.Events, answer.Next), res != nil && res.Err == nil
}

func (c *httpClient) close(abandon bool) {
	if c.session.ID != 0 && !abandon && !c.lease("DELETE", "") {
		c.lease("DELETE", "")
	}
	c.http.CloseIdleConnections()
}
