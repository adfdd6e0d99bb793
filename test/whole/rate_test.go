package whole

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/workload"
)

// team is a cell whose clients have the account "shop". It may write only the names that it uses.
type team struct {
	*cell
	t     *testing.T
	token string
	names int
}

// inTeam has one member, because each member has its own rate.
func inTeam(t *testing.T, play func(*team)) {
	inBubble(t, func() {
		w := newWorld(scenario{setUp: func(w *world) { w.size = 1 }}, 1)
		x := &team{cell: &cell{world: w, office: w.newHost()}, t: t}
		x.web = &http.Client{Transport: x}
		err := workload.Attempt(func() {
			w.members[0].start()
			w.Settle()

			x.administer("/v1/accounts/shop", "")
			var issued struct{ Token string }
			answer, _ := w.members[0].Request("PUT", "/v1/accounts/shop/tokens/a", "")
			x.must("get a token", json.Unmarshal(answer, &issued))
			x.token = issued.Token

			x.administer("/v1/accounts/ops", "")
			x.administer("/v1/accounts/ops/tokens/a", "")
			x.allow("/", "ops", "cdrwa")
			x.allow("/shop", "shop", "cdrw")
			x.administer("/v1/nodes/shop", "")
			play(x)
		})

		w.StopClients()
		w.endClients()
		w.stopMembers()
		if err != nil || w.Broken != "" {
			t.Errorf("the run has ended early: %v %s", err, w.Broken)
		}
	})
}

func (x *team) RoundTrip(r *http.Request) (*http.Response, error) {
	r.Header.Set("Authorization", "Bearer "+x.token)
	return (&http.Transport{DialContext: x.dialerAt(x.office)}).RoundTrip(r)
}

func (x *team) administer(path, body string) { x.mustRequest(x.members[0], "PUT", path, body) }

func (x *team) allow(path, account, perms string) {
	x.administer("/v1/rules"+path, fmt.Sprintf(`{"acl":[{"scheme":"user","id":%q,"perms":%q}]}`, account, perms))
}

// name returns a new name in the directory of a recipe.
func (x *team) name(dir string) string {
	x.names++
	name := fmt.Sprint("shop-", x.names)
	x.allow("/"+dir+"/"+name, "shop", "cdrw")
	return name
}

func (x *team) session() *coord.Session {
	return need(x.goClient(coord.WithToken(x.token)).Session(x.Context()))(x)
}

func need[T any](v T, err error) func(*team) T {
	return func(x *team) T {
		x.must("prepare", err)
		return v
	}
}

// exhaustRate lasts for a quarter of an hour.
func (x *team) exhaustRate() {
	x.administer("/v1/accounts/shop?rate=1", "")
	x.spendWrites(900)
}

func (x *team) spendWrites(n int) {
	ops := strings.Repeat(`,{"op":"set","path":"/shop","data":""}`, n)[1:]
	x.must("use up the rate", x.call(x.Context(), nil, "POST", "/v1/txn", `{"ops":[`+ops+`]}`))
}

func (x *team) fillQuota() { x.administer("/v1/nodes/?quota", `{"hard_count":1,"hard_bytes":1}`) }

// TestTeamFinishes: no limit of an account keeps it from ending what it holds.
func TestTeamFinishes(t *testing.T) {
	for name, limits := range map[string][]func(*team){
		"rate": {(*team).exhaustRate}, "quota": {(*team).fillQuota}, "both": {(*team).exhaustRate, (*team).fillQuota},
		"limits": {(*team).exhaustLimits},
	} {
		t.Run(name, func(t *testing.T) {
			inTeam(t, func(x *team) {
				var ends []step
				for _, row := range teamRows {
					ends = append(ends, row.begin(x))
				}
				x.wait(time.Second) // the waiters are in line

				for _, impose := range limits {
					impose(x)
				}
				for i, end := range ends {
					ctx, cancel := context.WithTimeout(x.Context(), 8*time.Second)
					if err := errors.Join(end(ctx), ctx.Err()); err != nil {
						t.Errorf("%s: got %v, want success", teamRows[i].name, err)
					}
					cancel()
				}

				if x.request("PUT", "/v1/nodes/shop/new", "Idempotency-Key", "new")(x.Context()) == nil {
					t.Error("a new node was created at the end, want the limit to last")
				}
			})
		})
	}
}

// TestRateStillLimits: what only resembles a release waits for the rate.
func TestRateStillLimits(t *testing.T) {
	inTeam(t, func(x *team) {
		s, name := x.session(), x.name("locks")
		dir := "/locks/" + name
		need(s.Create(x.Context(), "/shop/plain", nil))(x)
		need(lock.New(s, name).Lock(x.Context()))(x)
		nodes := need(s.Conn().Read(x.Context(), &op.Children{Path: dir}, op.ReadOptions{}))(x).Nodes
		own := &op.Delete{Path: nodes[0].Path, If: op.Always}

		k, service := x.socket(), x.name("services")
		register := message{"op": "register", "service": service, "instance": "a", "address": serviceIP, "port": 80}
		x.must("register", tell(k, register))
		x.exhaustRate()

		write := func(o op.Op) error {
			ctx, cancel := context.WithTimeout(x.Context(), 200*time.Millisecond)
			defer cancel()
			_, err := s.Conn().Do(ctx, o)
			return err
		}
		with := func(ops ...op.Op) op.Op { return &op.Txn{Then: append(ops, own)} }
		record := func(dir string, size int) op.Op {
			return &op.Create{Path: "/history" + dir + "/t-", Kind: op.TTL, TTL: time.Hour, Sequence: true, Data: make([]byte, size)}
		}
		set, plain := &op.Set{Path: "/shop", If: op.Always}, &op.Delete{Path: "/shop/plain", If: op.Always}
		for what, o := range map[string]op.Op{
			"a lasting marker":              &op.Create{Path: "/shop/a.waits"},
			"many markers":                  with(slices.Repeat([]op.Op{&op.Create{Path: "/shop/attempts/a.waits", Kind: op.Ephemeral}}, 10)...),
			"a plain deletion":              plain,
			"a release and a deletion":      with(plain),
			"a release and a change":        with(set),
			"a release and a new node":      with(&op.Create{Path: "/shop/new"}),
			"a release and an acquisition":  with(&op.Create{Path: dir + "/x", Kind: op.Ephemeral}),
			"a release and a large record":  with(record(dir, 20_000)),
			"a release and many records":    with(slices.Repeat([]op.Op{record(dir, 1)}, 10)...),
			"a release in the other branch": &op.Txn{If: []op.Op{&op.Check{Path: dir, If: op.Always}}, Then: []op.Op{set}, Else: []op.Op{own}},
		} {
			if err := write(o); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%s got %v, want it to wait", what, err)
			}
		}

		instance := "/v1/services/" + service + "/instances/a"
		for what, err := range map[string]error{
			"an update over WebSocket": tell(k, register),
			"a lock over WebSocket":    tell(k, message{"op": "lock", "name": name}),
			"an update":                x.call(x.Context(), nil, "PATCH", instance, `{"status":"warning"}`),
			"a lock":                   x.call(x.Context(), nil, "POST", "/v1"+dir, ""),
			"a deletion":               x.call(x.Context(), nil, "DELETE", "/v1/nodes/shop/plain", ""),
			"a transaction":            x.call(x.Context(), nil, "POST", "/v1/txn", `{"ops":[{"op":"set","path":"/shop","data":""}]}`),
		} {
			if !strings.Contains(fmt.Sprint(err), "is limited to") {
				t.Errorf("%s got %v, want rate_limited", what, err)
			}
		}

		ack := x.request("DELETE", "/v1/queues/"+x.name("queues")+"/items/49-0000000001?token=5")
		for what, fail := range map[string]step{
			"HTTP": ack, "Go": func(context.Context) error { return write(&op.Delete{Path: own.Path, If: op.Cond{Version: 7}}) },
		} {
			began := time.Now()
			for range 40 {
				fail(x.Context())
			}
			if took := time.Since(began); took < time.Second {
				t.Errorf("%s: 40 failing releases took %v, want at least a second", what, took)
			}
		}

		x.wait(time.Second)
		if err := write(with(record(dir, 1))); err != nil {
			t.Errorf("the release got %v, want success", err)
		}
	})
}

// TestRateKeepsOrder: a release doesn't overtake a write that the lock may protect.
func TestRateKeepsOrder(t *testing.T) {
	inTeam(t, func(x *team) {
		s := x.session()
		held := need(lock.New(s, x.name("locks")).Lock(x.Context()))(x)
		x.exhaustRate()
		x.background(func(ctx context.Context) { s.Set(ctx, "/shop", nil) })
		x.wait(time.Second)

		ctx, cancel := context.WithTimeout(x.Context(), 5*time.Second)
		defer cancel()
		if err := held.Unlock(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Unlock got %v, want it to wait for the Set", err)
		}
	})
}

// TestRateIsFair: a client's new writes don't take the rate from those that were refused.
func TestRateIsFair(t *testing.T) {
	inTeam(t, func(x *team) {
		x.administer("/v1/accounts/shop?rate=20", "")
		c := x.goClient(coord.WithToken(x.token))

		var callers sync.WaitGroup
		var done atomic.Int64
		others := make([]int64, 60) // the most writes that were served during one call
		for i := range others {
			callers.Go(func() {
				for range 15 {
					before := done.Load()
					if _, err := c.Set(x.Context(), "/shop", nil); err != nil {
						t.Errorf("Set got %v, want success", err)
					}
					others[i] = max(others[i], done.Add(1)-before)
					time.Sleep(time.Duration(i) * 30 * time.Millisecond)
				}
			})
		}
		callers.Wait()

		if most := slices.Max(others); most > 100 {
			t.Errorf("one of 60 callers has waited for %d writes, want at most 100", most)
		}
	})
}

// A Lock enters the line twice if the holder has another naming scheme. The rate refuses the second
// write here.
func TestRateLeavesNoWaiter(t *testing.T) {
	inTeam(t, func(x *team) {
		name, waiter := x.name("locks"), x.session()
		need(lock.New(x.session(), name, lock.Scheme("kazoo")).Lock(x.Context()))(x)
		x.administer("/v1/accounts/shop?rate=1", "")
		x.wait(time.Second)

		ctx, cancel := context.WithTimeout(x.Context(), 100*time.Millisecond)
		defer cancel()
		_, err := lock.New(waiter, name).Lock(ctx)

		x.wait(10 * time.Second)
		line := need(waiter.Conn().Read(x.Context(), &op.Children{Path: "/locks/" + name}, op.ReadOptions{}))(x).Nodes
		if !errors.Is(err, context.DeadlineExceeded) || len(line) != 1 {
			t.Errorf("Lock got %v and left %d nodes, want the deadline and only the holder's node", err, len(line))
		}
	})
}

// A short deadline is about other holders, so a short pause for the rate doesn't cost a free lock.
func TestRateSparesShortDeadlines(t *testing.T) {
	inTeam(t, func(x *team) {
		s, name := x.session(), x.name("locks")
		x.administer("/v1/accounts/shop?rate=100", "")

		// The rate allows the next write in 10 ms. The client's pauses are random, and grow with each
		// refusal, so in a longer shortage one of them could outlast the grace period.
		x.spendWrites(100)

		ctx, cancel := context.WithTimeout(x.Context(), time.Millisecond)
		defer cancel()
		if _, err := lock.New(s, name).Lock(ctx); err != nil {
			t.Errorf("Lock got %v, want the free lock", err)
		}
	})
}

func TestFailedReleasesLeaveRate(t *testing.T) {
	inTeam(t, func(x *team) {
		release := x.request("DELETE", "/v1/queues/"+x.name("queues")+"/items/49-0000000001?token=5")
		x.administer("/v1/accounts/shop?rate=1", "")
		x.wait(time.Second)

		if release(x.Context()) == nil {
			t.Fatal("acknowledging a missing item succeeded")
		}
		x.must("the next write", x.call(x.Context(), nil, "PUT", "/v1/nodes/shop", ""))
	})
}
