package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/base/memnet"
	"github.com/coord-kv/coord/op"
)

const commitTime = 100 * time.Millisecond

// slowLog is a member whose reads overtake its writes. A write takes effect even if its caller
// gives up.
type slowLog struct{ *member }

func (m slowLog) Do(ctx context.Context, r *op.Request) *op.Result {
	time.Sleep(commitTime)
	res := m.member.Do(ctx, r)
	if ctx.Err() != nil {
		return &op.Result{Err: &op.Error{Code: op.OutcomeUnknown, Outcome: op.Unknown}}
	}
	return res
}

func withSlowLog(t *testing.T, name string, test func(*fixture)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			m := newMember()
			s, err := New(Config{Backend: slowLog{m}, Name: "n1"})
			if err != nil {
				t.Fatal(err)
			}

			f := &fixture{t: t, m: m, s: s}
			pipes := memnet.Listen(&net.UnixAddr{Name: "pipe"})
			f.serve(pipes)
			f.connect = pipes.Dial
			test(f)
		})
	})
}

// hangUpDuring sends a POST request, and hangs up in the middle of its nth write.
func (f *fixture) hangUpDuring(n int, target string, headers []string) {
	ctx, hangUp := context.WithCancel(f.t.Context())
	defer hangUp()

	go f.serveDirectly(ctx, target, headers)
	time.Sleep(time.Duration(n)*commitTime - commitTime/2)
}

// wantUnused fails unless a request gets its grant after the member has cleaned up.
func (f *fixture) wantUnused(target string) {
	f.t.Helper()
	time.Sleep(time.Second)

	got := f.serveDirectly(f.t.Context(), target, nil)
	if got.Code != http.StatusCreated || strings.Contains(got.Body.String(), `"attempts":2`) {
		f.t.Errorf("POST %s: %d %s; want the grant, as if nobody had asked before", target, got.Code, got.Body)
	}
}

// TestUndeliveredGrantIsUndone: otherwise nobody would run the job in this period.
func TestUndeliveredGrantIsUndone(t *testing.T) {
	for _, test := range []struct {
		name, target string
		writes       int
	}{
		{"item", "/v1/queues/x/receive", 1},
		{"run", "/v1/once/x?every=1h", 1},
		{"run at most once", "/v1/once/x?every=1h&at_most_once", 1},
		{"minimum hold", "/v1/locks/x?at_least=1h&wait=0s", 3},
	} {
		withSlowLog(t, test.name+" in a lease", func(f *fixture) {
			f.must("POST", "/v1/queues/x/items", "")
			f.hangUpDuring(test.writes, test.target, f.leaseOf())
			f.wantUnused(test.target)
		})
		withSlowLog(t, test.name+" without a lease", func(f *fixture) {
			f.must("POST", "/v1/queues/x/items", "")
			f.hangUpDuring(1+test.writes, test.target, nil)
			f.wantUnused(test.target)
		})
	}

	withSlowLog(t, "minimum hold over WebSocket", func(f *fixture) {
		conn, err := f.connect()
		if err != nil {
			f.t.Fatal(err)
		}
		ws, err := wsOver(conn, wsJSON)
		if err != nil {
			f.t.Fatal(err)
		}

		c := &jsonConn{f.t, ws}
		c.ask(sessionHello)
		c.send(`{"id":2,"op":"lock","name":"x","at_least":"1h"}`)
		time.Sleep(3*commitTime - commitTime/2)
		ws.Close()
		f.wantUnused("/v1/locks/x?wait=0s")
	})
}

// TestLeaseClosesAfterHangUp has the steps by which a worker stops while its claim may be
// committing. Without the first write, it would miss the claim, and closing would count the attempt.
func TestLeaseClosesAfterHangUp(t *testing.T) {
	withSlowLog(t, "item", func(f *fixture) {
		f.must("POST", "/v1/queues/x/items", "")
		headers := f.leaseOf()
		path := "/v1/leases/" + strings.TrimPrefix(headers[0], "Coord-Session: ")
		f.hangUpDuring(1, "/v1/queues/x/receive", headers)

		f.must("PATCH", path, `{"ttl":"1h"}`, headers...)
		var lease struct{ Nodes []string }
		if err := json.Unmarshal(f.must("GET", path, "", headers...).body, &lease); err != nil {
			f.t.Fatal(err)
		}
		for _, claim := range lease.Nodes {
			token := f.m.try(&op.Exists{Path: claim}).Stat.Mzxid
			release := fmt.Sprintf("/v1/queues/x/items/%s/release?token=%d", op.Base(claim), token)
			f.serveDirectly(f.t.Context(), release, headers) // the member may be first
		}

		f.must("DELETE", path, "", headers...)
		f.wantUnused("/v1/queues/x/receive")
	})
}
