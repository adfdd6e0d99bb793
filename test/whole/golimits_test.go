package whole

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/config"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/group"
	"github.com/coord-kv/coord/coord/queue"
)

// stopMember stops the only member.
func (x *team) stopMember() {
	p := x.members[0].process.Load()
	p.stopping.Store(true)
	p.stop()
	x.processes.Wait()
}

// setter is a Client or a Session.
type setter interface {
	Set(context.Context, string, []byte, ...coord.WriteOption) (*coord.Node, error)
}

// set writes a value with a timeout. The key may be empty.
func (x *team) set(via setter, timeout time.Duration, value, key string) error {
	ctx, cancel := context.WithTimeout(x.Context(), timeout)
	defer cancel()
	_, err := via.Set(ctx, "/shop", []byte(value), coord.IdempotencyKey(key))
	return err
}

// TestLimitsDelayOnlyTheirWrites: the writes that a limit doesn't count go on beside a refused one.
func TestLimitsDelayOnlyTheirWrites(t *testing.T) {
	type write struct{ value, key string }
	for name, c := range map[string]struct {
		limit          string
		refused, other write
		session        bool
	}{
		"byte rate":             {"byte_rate=1", write{largeValue, ""}, write{"", ""}, false},
		"byte rate, with keys":  {"byte_rate=1", write{largeValue, "a"}, write{"", "b"}, false},
		"byte rate, in session": {"byte_rate=1", write{largeValue, "a"}, write{"", "b"}, true},
		"results":               {"results=1", write{"", "a"}, write{"", ""}, false},
		"results, large values": {"results=1", write{largeValue, "a"}, write{largeValue, ""}, false},
	} {
		inTeam(t, func(x *team) {
			var via setter = x.goClient(coord.WithToken(x.token))
			if c.session {
				via = x.session()
			}
			count := func() (n int) {
				for began := time.Now(); time.Since(began) < 200*time.Millisecond; n++ {
					x.must(name, x.set(via, time.Minute, c.other.value, c.other.key))
				}
				return n
			}
			x.limit(c.limit)
			x.must("write", x.set(via, time.Minute, largeValue, "first"))
			alone := count()

			refused := make(chan error, 1)
			go func() { refused <- x.set(via, 10*time.Second, c.refused.value, c.refused.key) }()
			x.wait(5 * time.Second)
			if beside := count(); beside < alone/2 {
				t.Errorf("%s: %d writes passed beside a refused one, want about %d", name, beside, alone)
			}
			if err := <-refused; !strings.Contains(fmt.Sprint(err), "has reached its limit") {
				t.Errorf("%s: the refused write got %v, want the limit", name, err)
			}
		})
	}
}

func TestTimeoutNamesLimitsAfterRestart(t *testing.T) {
	inTeam(t, func(x *team) {
		c := x.goClient(coord.WithToken(x.token))
		s := need(c.Session(x.Context(), coord.TTL(2*time.Minute)))(x)
		x.must("write", x.set(c, time.Minute, "", ""))
		x.stopMember()
		x.members[0].start()
		x.wait(time.Minute)
		x.exhaustRate()

		for _, via := range []setter{c, s} {
			err := x.set(via, 5*time.Second, "", "")
			if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "is limited to") {
				t.Errorf("Set of a %T got %v, want the deadline and the rate", via, err)
			}
		}
	})
}

// TestKeepersNameLimits: the gap has begun with an outage, and goes on because of a limit.
func TestKeepersNameLimits(t *testing.T) {
	for limit, impose := range map[string]func(*team){
		"shop --sessions": func(x *team) { x.limit("sessions=1") },
		"quota_exceeded":  func(x *team) { x.administer("/v1/cluster/limits", `{"sessions":1}`) },
	} {
		inTeam(t, func(x *team) {
			service, members := x.name("services"), x.name("groups")
			boss, jobs := x.name("elections"), x.name("queues")
			keeps := map[string]func(context.Context, *coord.Keeper) error{
				"instance": func(ctx context.Context, k *coord.Keeper) error {
					return discovery.Keep(ctx, k, discovery.Instance{Service: service, Address: serviceIP, Port: 80})
				},
				"member": func(ctx context.Context, k *coord.Keeper) error { return group.Keep(ctx, k, members, "a") },
				"candidate": func(ctx context.Context, k *coord.Keeper) error {
					return election.Keep(ctx, k, boss, func(ctx context.Context, _ *election.Term) error {
						<-ctx.Done()
						return nil
					})
				},
				"worker": func(ctx context.Context, k *coord.Keeper) error {
					return queue.Keep(ctx, k, jobs, func(context.Context, *queue.Item) error { return nil })
				},
			}
			need(x.goClient(coord.WithToken(x.token)).Session(x.Context(), coord.TTL(time.Hour)))(x)
			impose(x)

			reports := map[string]chan error{}
			expect := func(want string) {
				for name, gaps := range reports {
					var got []error
					for len(gaps) > 0 {
						got = append(got, <-gaps)
					}
					if len(got) != 1 || !strings.Contains(fmt.Sprint(got[0]), want) {
						t.Errorf("the Keeper of the %s reported %v, want only %q", name, got, want)
					}
				}
			}

			x.stopMember()
			for name, keep := range keeps {
				gaps := make(chan error, 100)
				reports[name] = gaps
				k := x.goClient(coord.WithToken(x.token)).Keeper(func(gap error) { gaps <- gap })
				x.background(func(ctx context.Context) { keep(ctx, k) })
			}
			x.wait(time.Minute)
			expect("couldn't reach any member")

			x.members[0].start()
			x.wait(time.Minute)
			expect(limit)
		})
	}
}

// TestFollowersNameLimits: what waits for a first state says why it has got none.
func TestFollowersNameLimits(t *testing.T) {
	inTeam(t, func(x *team) {
		service, settings := x.name("services"), x.name("config")
		x.session()
		x.limit("connections=1")
		c := x.goClient(coord.WithToken(x.token))

		for name, follow := range map[string]func(context.Context) (any, error){
			"Cache": func(ctx context.Context) (any, error) { return c.Cache(ctx, "/shop", nil) },
			"Bind":  func(ctx context.Context) (any, error) { return config.Bind[map[string]string](ctx, c, settings) },
			"discovery.Watch": func(ctx context.Context) (any, error) {
				for instances, err := range discovery.Watch(ctx, c, service) {
					return instances, err
				}
				return nil, nil
			},
			"Balancer": func(ctx context.Context) (any, error) {
				b := discovery.NewBalancer(c, service)
				defer b.Close()
				return b.Pick(ctx)
			},
		} {
			ctx, cancel := context.WithTimeout(x.Context(), 5*time.Second)
			_, err := follow(ctx)
			if !strings.Contains(fmt.Sprint(err), "shop --connections") {
				t.Errorf("%s got %v, want the limit", name, err)
			}
			if cause := errors.Unwrap(err); name == "Balancer" && cause != ctx.Err() { //nolint:errorlint // programs may unwrap only once
				t.Errorf("the Balancer's error wraps %v, want that of the context", cause)
			}
			cancel()
		}
		if state := c.State(); !strings.Contains(fmt.Sprint(state.Err), "shop --connections") {
			t.Errorf("the state is %+v, want the limit", state)
		}
	})
}

// TestFollowersNameLimitsAfterRestart: what has lost its member says why it finds no other.
func TestFollowersNameLimitsAfterRestart(t *testing.T) {
	inTeam(t, func(x *team) {
		var late atomic.Bool // keeps the client from taking the account's only connection
		dial := x.dialerAt(x.office)
		c := x.client(x.Machines, coord.WithToken(x.token), coord.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			if late.Load() {
				return nil, errors.New("no route")
			}
			return dial(ctx, network, addr)
		}))

		reports := make(chan error, 100)
		report := func(err error) { reports <- err }
		need(c.Cache(x.Context(), "/shop", nil))(x).OnStale(report)
		value := need(config.Bind[bool](x.Context(), c, "/shop/flag", config.Default(false), config.OnError(report)))(x)
		defer value.Close()

		x.limit("connections=1")
		late.Store(true)
		x.stopMember()
		x.members[0].start()
		x.session()
		late.Store(false)
		x.wait(5 * time.Minute)

		if len(reports) != 2 {
			t.Errorf("got %d reports, want one of the cache and one of the value", len(reports))
		}
		for len(reports) > 0 {
			if err := <-reports; !strings.Contains(err.Error(), "shop --connections") {
				t.Errorf("the report is %v, want the limit", err)
			}
		}
	})
}
