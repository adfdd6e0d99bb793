package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// TestOneClientBlocksNobody: while one client uses as much as it can of every resource, another client is served, and
// its session stays alive. With -v, the test prints how much longer the other client waits.
func TestOneClientBlocksNobody(t *testing.T) {
	testenv.Long(t)
	testenv.NeedLoopbackRange(t)
	for name, limit := range map[string]string{
		"CONNECTIONS": "400", "REQUESTS": "50", "WATCHES": "100", "BODY_MEMORY": "2MiB",
	} {
		t.Setenv("COORD_MAX_"+name, limit)
	}
	t.Setenv("COORD_BODY_TIMEOUT", slowest.String())
	p := startSteadyCluster(t, 1).members[0]
	other := newOrdinary(t, p)
	const rounds = 200
	before := other.work(rounds)

	g := newGreedy(t, p)
	const head = " HTTP/1.1\r\nHost: localhost\r\n"
	for _, part := range []struct {
		resource, request string
		conns             int
	}{
		{"body_bytes", "PUT /v1/nodes/greedy" + head + "Content-Length: 1000000\r\n\r\n" + strings.Repeat("x", 900_000), 5},
		{"uploads", "PUT /v1/nodes/greedy" + head + "Content-Length: 100\r\n\r\n", 60},
		{"polls", "GET /v1/watch/quiet?wait=5m" + head + "\r\n", 110},
		{"connections", "GET /v1/nod", 300},
	} {
		for range part.conns {
			g.all.Go(func() { g.hold(part.request) })
		}
		for !g.isRefused(part.resource) {
			other.work(1)
		}
	}
	after := other.work(rounds)
	g.stop()
	for _, part := range []int{50, 99} {
		a, b := before[len(before)*part/100], after[len(after)*part/100]
		t.Logf("p%d of an ordinary client: %v alone, %v next to the greedy one: %.1f times as long", part, a, b, float64(b)/float64(a))
	}
}

// ordinary is a client with a session that writes and reads.
type ordinary struct {
	t       *testing.T
	p       *process
	session struct{ ID, Secret string }
}

func newOrdinary(t *testing.T, p *process) *ordinary {
	o := &ordinary{t: t, p: p}
	text := o.must("POST", "/v1/sessions", `{"ttl":"20s"}`)
	if err := json.Unmarshal([]byte(text), &o.session); err != nil {
		t.Fatal(err)
	}
	return o
}

func (o *ordinary) must(method, path, body string) string {
	o.t.Helper()
	secret := map[string]string{"Coord-Session-Secret": o.session.Secret}
	if !strings.HasSuffix(path, "/keepalive") {
		secret = nil
	}
	code, text, _ := o.p.do(o.t.Context(), method, path, body, secret)
	if code < 200 || code > 299 {
		o.t.Fatalf("%s %s: %d %s", method, path, code, text)
	}
	return text
}

// work writes, reads and sends keep-alives, and returns the sorted durations of the writes and reads.
func (o *ordinary) work(rounds int) (took []time.Duration) {
	o.t.Helper()
	for i := range rounds {
		start := time.Now()
		o.must("PUT", "/v1/nodes/ordinary", fmt.Sprint(i))
		o.must("GET", "/v1/nodes/ordinary", "")
		took = append(took, time.Since(start))
		if i%20 == 0 { // not in each round, because the response comes with the next tick
			o.must("PUT", "/v1/sessions/"+o.session.ID+"/keepalive", "")
		}
	}
	slices.Sort(took)
	return took
}

// greedy is a client at another address that uses as much as it can of every resource.
type greedy struct {
	t      *testing.T
	p      *process
	ctx    context.Context
	cancel context.CancelFunc
	all    sync.WaitGroup
}

// newGreedy returns a greedy client that opens sessions and writes large nodes as fast as it can.
func newGreedy(t *testing.T, p *process) *greedy {
	g := &greedy{t: t, p: p}
	g.ctx, g.cancel = context.WithCancel(t.Context())
	t.Cleanup(g.stop)
	large := strings.Repeat("x", 1<<20)
	for range 2 {
		g.all.Go(func() { g.repeat("POST", "/v1/sessions", `{"ttl":"10s"}`) })
		g.all.Go(func() { g.repeat("PUT", "/v1/nodes/greedy", large) })
	}
	return g
}

func (g *greedy) stop() {
	g.cancel()
	g.all.Wait()
}

func (g *greedy) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}).DialContext(ctx, "tcp", g.p.http)
}

// repeat sends a request again and again, whatever the response is.
func (g *greedy) repeat(method, path, body string) {
	client := &http.Client{Transport: &http.Transport{DialContext: g.dial}}
	defer client.CloseIdleConnections()
	for g.ctx.Err() == nil {
		req, err := http.NewRequestWithContext(g.ctx, method, "http://"+g.p.http+path, strings.NewReader(body))
		if err != nil {
			panic(err)
		}
		if resp, err := client.Do(req); err == nil {
			io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
		}
	}
}

// hold opens a connection, sends a part of a request, and keeps the connection open. If the member closes it, hold
// starts again.
func (g *greedy) hold(piece string) {
	for g.ctx.Err() == nil {
		conn, err := g.dial(g.ctx, "", "")
		if err != nil {
			continue
		}
		stop := context.AfterFunc(g.ctx, func() { conn.Close() })
		io.WriteString(conn, piece)
		io.Copy(io.Discard, conn)
		stop()
		conn.Close()
	}
}

// isRefused reports whether the client has used up its share of a resource.
func (g *greedy) isRefused(resource string) bool {
	g.t.Helper()
	code, text, _ := g.p.do(g.t.Context(), "GET", "/metrics", "", nil)
	if code != 200 {
		g.t.Fatalf("the metrics: %d %s", code, text)
	}
	return !strings.Contains(text, fmt.Sprintf("coord_capacity_refusals_total{reason=\"share\",resource=%q} 0\n", resource))
}
