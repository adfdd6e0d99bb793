package whole

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/once"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/coord/shard"
	"github.com/coord-kv/coord/test/holders"
	"github.com/coord-kv/coord/test/workload"
)

// row is a program of TestHolders. It does what the manual asks of a holder, and no more.
type row struct {
	name  string
	kinds []kind // all that its interface offers
	hold  func(*worker)
}

const (
	goRow      = "Go"
	keeperRow  = "Go with a Keeper and a token file"
	shardRow   = "Go with a shard"
	renewalRow = "HTTP with renewals"
	holdRow    = "HTTP with hold"
	socketRow  = "WebSocket"
)

var rows = []row{
	{goRow, []kind{mutex, term, onceRun, item}, (*worker).holdInGo},
	{keeperRow, []kind{mutex, term, onceRun, item}, (*worker).holdWithKeeper},
	{shardRow, []kind{term}, (*worker).holdShard},
	{renewalRow, []kind{mutex, term, onceRun, item}, (*worker).holdByRenewals},
	{holdRow, []kind{mutex, term}, (*worker).holdByConnection},
	{socketRow, []kind{mutex, term}, (*worker).holdOnSocket},
}

// pipelined is the number of parallel calls that fill a slow link for about seven seconds.
const pipelined = 70

func (h *worker) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if m := h.onlyMember.Load(); m != nil && !strings.HasPrefix(addr, m.IP+":") {
		return nil, syscall.ECONNREFUSED
	}
	return h.process.dial(ctx, network, addr)
}

// do calls f while a session of the Go client has the thing.
func (t *thing) do(ctx context.Context, s *coord.Session, owner string, f func(context.Context) error) error {
	switch t.kind {
	case term:
		lead := func(ctx context.Context, _ *election.Term) error { return f(ctx) }
		return election.New(s, t.name, election.Candidate(owner)).Run(ctx, lead)
	case onceRun:
		return once.New(s, t.name, time.Millisecond).Do(ctx, f)
	case item:
		return queue.New(s, t.name).Do(ctx, func(ctx context.Context, _ *queue.Item) error { return f(ctx) })
	}
	return lock.New(s, t.name).Do(ctx, func(ctx context.Context, _ coord.Token) error { return f(ctx) })
}

func (h *worker) holdInGo() {
	client := h.NewClient(h.Machines, coord.WithDialer(h.dial), coord.WithToken(h.token))
	defer client.Shutdown(context.Background())

	if s, err := client.Session(h.ctx); err == nil {
		h.holdInSession(h.ctx, client, s)
	}
}

func (h *worker) holdWithKeeper() {
	client := h.NewClient(h.Machines, coord.WithDialer(h.dial), coord.WithTokenFile(h.tokenFile))
	defer client.Shutdown(context.Background())

	client.Keeper(nil).Run(h.ctx, func(ctx context.Context, s *coord.Session, _ func()) error {
		return h.holdInSession(ctx, client, s)
	})
}

const shardSet = "orders"

// asOnlyShard makes an election that of the only shard of shardSet.
func (t *thing) asOnlyShard() {
	t.name = "/shards/" + shardSet + "/owners/0"
	t.dir, t.url = t.name, "/v1/elections/"+url.PathEscape(t.name)
}

func (h *worker) holdShard() {
	client := h.NewClient(h.Machines, coord.WithDialer(h.dial), coord.WithTokenFile(h.tokenFile))
	defer client.Shutdown(context.Background())

	shard.Keep(h.ctx, client.Keeper(nil), shardSet, 1, func(held context.Context, t *shard.Term) error {
		return h.workInSession(held, client, t.Session())
	}, shard.Worker("first"))
}

func (h *worker) holdInSession(ctx context.Context, client *coord.Client, s *coord.Session) error {
	return h.thing.do(ctx, s, "first", func(held context.Context) error { return h.workInSession(held, client, s) })
}

func (h *worker) workInSession(held context.Context, client *coord.Client, s *coord.Session) error {
	defer h.cancel() // or the program would ask again

	h.work(held, controls{
		session: s.ID(), callers: pipelined,
		shutDown: func() { client.Shutdown(h.ctx) },
		upload:   func(path string) { s.Set(held, path, []byte(bulkValue)) },
		download: func(path string) { s.Get(held, path) },
	})
	return errors.New("the successor must go on")
}

// webHolder sends the HTTP requests of a holder.
type webHolder struct {
	*worker
	web    *http.Client
	header []string
	at     atomic.Int32 // the index of its member, which rises after a temporary failure
}

// ask acquires the thing, and returns the grant with the rest of the response.
func (h *worker) ask(ctx context.Context, hold bool) (*webHolder, *reply, *bufio.Scanner) {
	x := &webHolder{worker: h, web: h.newHTTPClient(nil), header: []string{"Authorization", "Bearer " + h.token}}
	x.web.Transport = &http.Transport{DialContext: h.dial}
	x.at.Store(int32(slices.Index(h.members, h.member)))

	s := &httpSession{tenant: &tenant{contract: h.contract}}
	method, path, body := s.request(&attempt{thing: h.thing}, true, hold)
	resp, err := workload.Send(ctx, x.web, method, h.URL(h.member.Machine)+path, body, x.header...)
	workload.Must(err)
	context.AfterFunc(ctx, func() { resp.Body.Close() })

	events := bufio.NewScanner(resp.Body)
	events.Scan()
	granted := decode(resp.StatusCode, events.Bytes())
	x.header = append(x.header, *leaseHeaders(granted.Session, granted.Secret)...)
	return x, granted, events
}

// request returns nil after a temporary failure.
func (x *webHolder) request(method, path, body string) *reply {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()

	at := x.at.Load()
	resp, _ := workload.Send(ctx, x.web, method, x.URL(x.Machines[int(at)%x.size])+path, body, x.header...)
	r := x.read(resp, x.row+" "+method+" "+path)
	if r.status == 0 || r.status >= 500 {
		x.at.CompareAndSwap(at, at+1)
		return nil
	}
	return r
}

func (x *webHolder) workAndRelease(held context.Context, granted *reply, release func()) {
	x.work(held, controls{
		session: granted.Session, release: release, callers: 4,
		upload:   func(path string) { x.request("PUT", "/v1/nodes"+path, bulkValue) },
		download: func(path string) { x.request("GET", "/v1/nodes"+path, "") },
	})
	release()
}

// keepDeadline renews every second, and calls stop when no renewal was confirmed in time.
func keepDeadline(held context.Context, stop func(), renew func() (confirmed bool)) {
	const lasts = holders.TTL * 8 / 10
	deadline := time.AfterFunc(lasts, stop)
	defer deadline.Stop()

	for pause := time.Second; sleep(held, pause); {
		pause = 100 * time.Millisecond
		if sent := time.Now(); renew() {
			deadline.Reset(lasts - time.Since(sent))
			pause = time.Second
		}
	}
}

func (h *worker) holdByRenewals() {
	held, stop := context.WithCancel(h.ctx)
	defer stop()
	x, granted, _ := h.ask(held, false)

	renewal, release := "POST", "DELETE"
	if h.thing.kind == onceRun || h.thing.kind == item {
		renewal, release = "PUT", "POST"
	}
	go keepDeadline(held, stop, func() bool {
		r := x.request(renewal, granted.Renew, "")
		if r != nil && !r.ok() {
			stop()
		}
		return r != nil
	})

	x.workAndRelease(held, granted, func() {
		for try := 0; try < 3 && x.request(release, granted.Release, "") == nil; try++ {
		}
	})
}

func (h *worker) holdByConnection() {
	connected, hangUp := context.WithCancel(context.Background())
	x, granted, events := h.ask(connected, true)

	held, stop := context.WithCancel(h.ctx)
	go func() {
		defer stop()
		const patience = holders.TTL * 2 / 3
		silence := time.AfterFunc(patience, stop)
		defer silence.Stop()

		for events.Scan() && decode(http.StatusOK, events.Bytes()).Event == "alive" {
			silence.Reset(patience)
		}
	}()

	x.workAndRelease(held, granted, hangUp)
}

func (h *worker) holdOnSocket() {
	s := &wsSession{tenant: &tenant{contract: h.contract, name: h.row}, dial: h.dial, credentials: h.token}
	for s.connect() == nil && sleep(h.Context(), time.Millisecond) {
	}
	request, release, token := s.messages(&attempt{thing: h.thing})
	first, granted := s.ask(request, 0)
	number := cmp.Or(granted.Term, granted.Token)
	request[token], release[token] = number, number

	held, stop := context.WithCancel(h.ctx)
	context.AfterFunc(first.lossOf(number), stop)
	renewing := make(chan struct{})
	go func() {
		defer close(renewing)
		listening := first
		keepDeadline(held, stop, func() bool {
			k := s.connect()
			if k != nil && k != listening { // only the repeated request brings "lost" here
				if r := k.call(h.world, request, 0); r.ok() {
					listening = k
					context.AfterFunc(k.lossOf(number), stop)
				} else if r.ended() {
					stop()
				}
			}
			return k == listening && k.call(h.world, message{"op": "ping"}, 0).ok()
		})
	}()

	h.work(held, controls{
		session: s.sessionID(), callers: pipelined / 2,
		release: func() { s.ask(release, 0) },
		upload: func(path string) {
			first.call(h.world, message{"op": "set", "path": path, "data": bulkValue}, holders.TTL)
		},
		download: func(path string) { first.call(h.world, message{"op": "get", "path": path}, holders.TTL) },
	})
	stop()
	s.ask(release, 0)
	<-renewing
	s.close()
}
