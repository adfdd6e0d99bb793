package coord_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/barrier"
	"github.com/coord-kv/coord/coord/config"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/once"
	"github.com/coord-kv/coord/coord/queue"
)

// spanLog records finished calls as their ancestors and themselves: "caller > wait lock x > txn".
type spanLog struct {
	mu    sync.Mutex
	open  int
	spans []string
}

type spanKey struct{}

func inSpan(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, spanKey{}, name)
}

func (l *spanLog) trace(ctx context.Context, call coord.Call) (context.Context, func(error)) {
	name := strings.TrimSpace(call.Operation + " " + call.Name)
	if call.Wait {
		name = "wait " + name
	}
	parent, _ := ctx.Value(spanKey{}).(string)
	span := parent + " > " + name

	l.mu.Lock()
	defer l.mu.Unlock()
	l.open++
	return inSpan(ctx, span), func(err error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.open--
		if err != nil {
			span += " failed"
		}
		l.spans = append(l.spans, span)
	}
}

// take returns the spans since its last call.
func (l *spanLog) take(t testing.TB) []string {
	time.Sleep(100 * time.Millisecond) // virtual; for requests in the background
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open != 0 {
		t.Errorf("%d calls haven't ended", l.open)
	}
	spans := l.spans
	l.spans = nil
	return spans
}

// hasNoCaller reports whether a span is that of a request by which a Cache or Balancer keeps
// current.
func hasNoCaller(span string) bool { return strings.HasPrefix(span, " > ") }

func TestTraceOfRequests(t *testing.T) {
	clustertest.Run(t, 3, func(w *clustertest.World) {
		var log spanLog
		c := w.Cluster.Client(w, coord.WithTrace(log.trace))
		ctx := inSpan(w.Context(), "caller")

		s := ok(c.Session(ctx))(w)
		ok(s.Create(ctx, "/a", nil))(w)
		c.Get(ctx, "/b")
		ok(c.Txn().Set("/a", nil).Commit(ctx))(w)
		ok(c.Cache(ctx, "/a", nil))(w).Close()
		c.Do(ctx, &coord.Request{Method: "POST", Path: "/v1/none"}) // it probes the members first
		coord.Ask(ctx, c, spec.ListConfigs, &spec.None{})
		ok(c.Download(ctx, &coord.Request{Method: "GET", Path: "/v1/nodes/a"}))(w).Close()
		c.Do(ctx, &coord.Request{Method: "GET", Path: "/v1/nodes/a", Query: map[string][]string{"since": {"1"}, "wait": {"1s"}}})
		s.Close(ctx)

		want := []string{
			"open_session", "create /a", "get /b failed", "txn", "wait cache /a", "POST /v1/none failed",
			"GET " + spec.ListConfigs.Path + " " + spec.ListConfigs.Path, "GET /v1/nodes/a", "wait GET /v1/nodes/a failed", "close_session",
		}
		for i := range want {
			want[i] = "caller > " + want[i]
		}
		if got := slices.DeleteFunc(log.take(w), hasNoCaller); !slices.Equal(got, want) {
			w.Errorf("the spans are\n%q; want\n%q", got, want)
		}
	})
}

// TestTraceOfWaits: each request of a wait is its child, also those that leave a line after a
// timeout.
func TestTraceOfWaits(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		var log spanLog
		c := w.Cluster.Client(w, coord.WithTrace(log.trace))
		s := ok(c.Session(inSpan(w.Context(), "opener")))(w)

		other := w.Session()
		ok(lock.New(other, "x").Lock(w.Context()))(w)
		ok(lock.NewSemaphore(other, "s", 1).Lock(w.Context()))(w)
		ok(election.New(other, "x").Campaign(w.Context()))(w)
		ok(once.New(other, "x", time.Hour).Begin(w.Context()))(w)
		ok(0, barrier.New(other, "x").Close(w.Context()))(w)
		ok(other.Create(w.Context(), "/setting", nil))(w)
		balancer := discovery.NewBalancer(c, "x")
		defer balancer.Close()
		log.take(w)

		for want, wait := range map[string]func(context.Context){
			"lock x failed":          func(ctx context.Context) { lock.New(s, "x").Lock(ctx) },
			"read_lock x failed":     func(ctx context.Context) { lock.NewRW(s, "x").Reader().Lock(ctx) },
			"semaphore s failed":     func(ctx context.Context) { lock.NewSemaphore(s, "s", 1).Lock(ctx) },
			"lock_all a failed":      func(ctx context.Context) { lock.LockAll(ctx, lock.New(s, "a"), lock.New(s, "x")) },
			"election x failed":      func(ctx context.Context) { election.New(s, "x").Campaign(ctx) },
			"queue x failed":         func(ctx context.Context) { queue.New(s, "x").Receive(ctx) },
			"once x failed":          func(ctx context.Context) { once.New(s, "x", time.Hour).Begin(ctx) },
			"barrier x failed":       func(ctx context.Context) { barrier.New(c, "x").Wait(ctx) },
			"latch x failed":         func(ctx context.Context) { barrier.NewLatch(c, "x").Wait(ctx) },
			"barrier_enter x failed": func(ctx context.Context) { barrier.NewDouble(s, "x", 2).Enter(ctx) },
			"barrier_leave x failed": func(ctx context.Context) { barrier.NewDouble(s, "x", 2).Leave(ctx) },
			"config /setting":        func(ctx context.Context) { ok(config.Bind[string](ctx, c, "/setting"))(w).Close() },
			"discovery x":            func(ctx context.Context) { balancer.Pick(ctx); balancer.Pick(ctx) },
		} {
			ctx, cancel := context.WithTimeout(inSpan(w.Context(), "caller"), time.Second)
			wait(ctx)
			cancel()

			want = "caller > wait " + want
			spans := log.take(w)
			rest := slices.DeleteFunc(slices.Clone(spans), func(span string) bool {
				return hasNoCaller(span) || strings.HasPrefix(span, strings.TrimSuffix(want, " failed")+" > ")
			})
			if !slices.Equal(rest, []string{want}) {
				w.Errorf("the spans are %q; want %q and its children", spans, want)
			}
		}
	})
}

// TestTraceOfRelease: a release belongs to its caller, not to the wait or the opener of the
// session.
func TestTraceOfRelease(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		var log spanLog
		s := ok(w.Cluster.Client(w, coord.WithTrace(log.trace)).Session(inSpan(w.Context(), "opener")))(w)
		held := ok(lock.New(s, "x").Lock(w.Context()))(w)
		term := ok(election.New(s, "x").Campaign(w.Context()))(w)
		log.take(w)

		ctx := inSpan(w.Context(), "caller")
		ok(0, errors.Join(held.Unlock(ctx), term.Resign(ctx)))(w)
		if got, want := log.take(w), []string{"caller > txn", "caller > txn"}; !slices.Equal(got, want) {
			w.Errorf("the spans are %q; want %q", got, want)
		}
	})
}

func TestTracesCompose(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		var log spanLog
		c := w.Cluster.Client(w, coord.WithTrace(log.trace), coord.WithTrace(nil), coord.WithTrace(log.trace))
		c.Get(w.Context(), "/a")
		if got, want := log.take(w), []string{" > get /a > get /a failed", " > get /a failed"}; !slices.Equal(got, want) {
			w.Errorf("the spans are %q; want %q", got, want)
		}
	})
}
