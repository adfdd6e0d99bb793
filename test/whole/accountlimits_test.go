package whole

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/op"
)

var largeValue = strings.Repeat("x", 50_000)

func (x *team) limit(query string) {
	x.mustRequest(x.members[0], "PATCH", "/v1/accounts/shop?"+query, "")
}

// exhaustLimits sets all four limits below the use of a team that has a session.
func (x *team) exhaustLimits() {
	x.limit("byte_rate=1")
	x.must("write", x.send("PUT /v1/nodes/shop "+largeValue, "Idempotency-Key", "large"))
	x.limit("sessions=1&results=1&connections=1")
}

// send takes a method, a URL and a body, separated by spaces.
func (x *team) send(request string, header ...string) error {
	ctx, cancel := context.WithTimeout(x.Context(), 5*time.Second)
	defer cancel()
	parts := append(strings.SplitN(request, " ", 3), "")
	return x.call(ctx, nil, parts[0], parts[1], parts[2], header...)
}

func (x *team) use() *limits.AccountUse {
	var account spec.Account
	answer, _ := x.members[0].Request("GET", "/v1/accounts/shop", "")
	x.must("read the account", json.Unmarshal(answer, &account))
	return account.Limits
}

func TestAccountLimitsRefuseBeforeTheLog(t *testing.T) {
	inTeam(t, func(x *team) {
		s := x.session()
		locks, queue := "/v1/locks/"+x.name("locks"), "/v1/queues/"+x.name("queues")
		instance := "PUT /v1/services/" + x.name("services") + "/instances/a"
		refused := map[string][]string{
			"sessions": {
				"POST /v1/leases {}", "POST /v1/sessions {}", "POST " + locks + "?wait=0s",
				"POST /v1/once/" + x.name("once") + "?every=1h", instance + ` {"ttl":"1h","port":80,"address":"10.0.0.1"}`,
			},
			"connections": {
				"GET /v1/watch/shop?wait=1m", "GET " + queue + "?since=1&wait=1m", "POST " + queue + "/receive?wait=1m",
				"POST " + locks + "?wait=1m", "POST " + locks + "?hold&wait=0s",
				"GET /v1/barriers/" + x.name("barriers") + "?wait=1m", instance + `?hold {"port":80,"address":"10.0.0.1"}`,
			},
			"results":   {"PUT /v1/nodes/shop", "DELETE /v1/nodes/shop/missing", "POST " + queue + "/items a"},
			"byte-rate": {"PUT /v1/nodes/shop " + largeValue, "POST " + queue + "/items " + largeValue},
		}
		x.exhaustLimits()

		need(s.Set(x.Context(), "/shop", nil))(x)
		before := s.Zxid()
		for flag, requests := range refused {
			var header []string
			if flag == "results" {
				header = []string{"Idempotency-Key", "new"}
			}
			for _, request := range requests {
				err := x.send(request, header...)
				if !errors.Is(err, &op.Error{Code: op.RateLimited}) || !strings.HasSuffix(err.Error(), "shop --"+flag) {
					t.Errorf("%.60s got %v, want rate_limited by --%s", request, err, flag)
				}
			}
		}

		need(s.Set(x.Context(), "/shop", nil))(x)
		if writes := s.Zxid() - before - 1; writes != 0 {
			t.Errorf("the refusals took %d writes, want none", writes)
		}
	})
}

func TestAccountLimitsLetPass(t *testing.T) {
	inTeam(t, func(x *team) {
		x.session()
		var h holding
		member := "/groups/" + x.name("groups")
		x.must("join", x.call(x.Context(), &h, "PUT", "/v1"+member+"/members/a?ttl=1h", ""))
		inLease := []string{"Coord-Session", h.Session, "Coord-Session-Secret", h.Secret}
		push := "POST /v1/queues/" + x.name("queues") + "/items a"
		x.must("push", x.send(push, "Idempotency-Key", "push"))
		x.must("join", x.send("PUT /v1"+member+"/members/b", inLease...))
		x.exhaustLimits()

		x.must("repeat a key", x.send(push, "Idempotency-Key", "push"))
		x.must("write without a key", x.send("PUT /v1/nodes/shop"))
		x.must("try a lock", x.send("POST /v1/locks/"+x.name("locks")+"?wait=0s", inLease...))
		x.must("release with a key", x.send("DELETE /v1/nodes"+member+"/b", "Idempotency-Key", "b"))
		if err := x.send("PUT /v1"+member+"/members/a?hold", inLease...); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("holding again got %v, want it to last", err)
		}

		x.wait(time.Second)
		if got := x.use().Connections.Used; got != 1 {
			t.Errorf("the account has %d connections, want only that of its session", got)
		}
	})
}

// TestGoClientWaitsForAccountLimits: a call waits at each limit, and succeeds once there is room.
func TestGoClientWaitsForAccountLimits(t *testing.T) {
	open := func(ctx context.Context, c *coord.Client) (any, error) { return c.Session(ctx) }
	for limit, call := range map[string]func(context.Context, *coord.Client) (any, error){
		"sessions": open, "connections": open,
		"results": func(ctx context.Context, c *coord.Client) (any, error) {
			return c.Set(ctx, "/shop", nil, coord.IdempotencyKey("new"))
		},
		"byte_rate": func(ctx context.Context, c *coord.Client) (any, error) {
			return c.Set(ctx, "/shop", []byte(largeValue))
		},
	} {
		inTeam(t, func(x *team) {
			x.session()
			x.limit(limit + "=1")
			x.must("write", x.send("PUT /v1/nodes/shop "+largeValue, "Idempotency-Key", "large"))

			c := x.goClient(coord.WithToken(x.token))
			ctx, cancel := context.WithTimeout(x.Context(), 5*time.Second)
			defer cancel()
			if _, err := call(ctx, c); !strings.Contains(fmt.Sprint(err), "the account shop") {
				t.Errorf("%s: a call with a deadline got %v, want the name of the account", limit, err)
			}

			done := make(chan error, 1)
			x.background(func(ctx context.Context) { _, err := call(ctx, c); done <- err })
			x.wait(time.Minute)
			if len(done) > 0 {
				t.Errorf("%s: the call has ended, want it to wait", limit)
			}

			x.limit(limit + "=0")
			x.must(limit+": the call", <-done)
		})
	}
}

func TestByteRatePacesPipeline(t *testing.T) {
	inTeam(t, func(x *team) {
		x.limit("byte_rate=100000")
		s, began := x.session(), time.Now()

		var writers sync.WaitGroup
		for range 20 {
			writers.Go(func() {
				if _, err := s.Set(x.Context(), "/shop", []byte(largeValue)); err != nil {
					t.Errorf("Set got %v, want success", err)
				}
			})
		}
		writers.Wait()

		if took := time.Since(began); took < 8*time.Second || took > 25*time.Second {
			t.Errorf("the bytes of 10 s took %s of virtual time", took)
		}
	})
}

// A write behind a refused number can't take effect, so it must leave the byte rate to the retry.
func TestByteRateServesRefusedWriteFirst(t *testing.T) {
	inTeam(t, func(x *team) {
		x.limit("byte_rate=25000")
		s := x.socket()
		write := func(seq int) error {
			return tell(s, message{"op": "set", "path": "/shop", "data": largeValue, "seq": seq})
		}

		x.must("the first write", write(1))
		for _, seq := range []int{2, 3} {
			if err := write(seq); !strings.Contains(fmt.Sprint(err), "--byte-rate") {
				t.Errorf("write %d wasn't refused by the byte rate", seq)
			}
			x.wait(2 * time.Second) // the bucket is empty again
		}

		x.must("the retry", write(2))
		x.wait(2 * time.Second)
		x.must("the write behind it", write(3))
	})
}

func TestHoldersAboveLimitsSurviveRestart(t *testing.T) {
	inTeam(t, func(x *team) {
		var unlocks []step
		for range 5 {
			unlocks = append(unlocks, need(lock.New(x.session(), x.name("locks")).Lock(x.Context()))(x).Unlock)
		}
		x.exhaustLimits()

		x.stopMember()
		x.members[0].start()
		x.wait(time.Minute)

		want := limits.Gauge{Used: 5, Limit: 1}
		if use := x.use(); use.Sessions != want || use.Connections != want {
			t.Errorf("the use is %+v, want %+v for sessions and connections", use, want)
		}
		x.must("Unlock", inOrder(unlocks...)(x.Context()))
	})
}
