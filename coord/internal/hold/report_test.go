package hold_test

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/barrier"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/group"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/once"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/op"
)

// observed is a client with a session, and the warnings of its log.
type observed struct {
	*clustertest.World
	client  *coord.Client
	session *coord.Session

	mu       sync.Mutex
	warnings []string
}

func runObserved(t *testing.T, test func(o *observed)) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		o := &observed{World: w}
		log := slog.New(slog.NewTextHandler(o, &slog.HandlerOptions{Level: slog.LevelWarn}))
		o.client = w.Cluster.Client(w, coord.WithLogger(log))
		o.session = clustertest.Must(o.client.Session(w.Context(), coord.TTL(clustertest.TTL)))
		test(o)
	})
}

func (o *observed) Write(line []byte) (int, error) {
	if !strings.Contains(string(line), " lost\"") {
		return len(line), nil // such as the beginning of an outage
	}
	o.client.Stats() // a handler may call the client

	o.mu.Lock()
	defer o.mu.Unlock()
	o.warnings = append(o.warnings, string(line))
	return len(line), nil
}

// expect checks the counts that aren't 0, and that the log has one warning that matches pattern.
// For the pattern "", it must have none.
func (o *observed) expect(counts map[string]uint64, pattern string) {
	o.Helper()
	time.Sleep(2 * clustertest.TTL)
	lost := o.client.Stats().Lost
	maps.DeleteFunc(lost, func(_ string, n uint64) bool { return n == 0 })
	if !maps.Equal(lost, counts) {
		o.Errorf("Stats.Lost = %v; want %v", lost, counts)
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.warnings) != min(len(pattern), 1) || !regexp.MustCompile(pattern).MatchString(strings.Join(o.warnings, "")) {
		o.Errorf("the log has the warnings %q; want only %q", o.warnings, pattern)
	}
}

func (o *observed) delete(path string) {
	clustertest.Must(o.Client.Conn().Do(o.Context(), &op.Delete{Path: path, If: op.Always, Recursive: true}))
}

func TestLossIsReported(t *testing.T) {
	kinds := map[string]string{
		"/locks": "lock", "/elections": "term", "/groups": "membership", "/services": "registration",
		"/once": "run", "/queues": "item", "/double-barriers": "barrier",
	}
	for dir, take := range holders {
		runObserved(t, func(o *observed) {
			take(o.Context(), o.session)
			o.delete(dir + "/x")
			want := fmt.Sprintf(`msg="%s lost" name=x\S* session=%s error=".+"`, kinds[dir], o.session.ID())
			o.expect(map[string]uint64{kinds[dir]: 1}, want)
		})
	}
}

// TestLossAtTheEndIsReported: the watch of an item begins late, so only Ack notices this loss.
func TestLossAtTheEndIsReported(t *testing.T) {
	runObserved(t, func(o *observed) {
		q := queue.New(o.session, "x")
		clustertest.Must(q.Push(o.Context(), nil))
		q.Do(o.Context(), func(context.Context, *queue.Item) error {
			o.delete("/queues/x")
			return nil
		})
		o.expect(map[string]uint64{"item": 1}, `msg="item lost" name=x/`)
	})
}

func TestLostSessionIsOneWarning(t *testing.T) {
	for reason, lose := range map[string]func(o *observed){
		"the session has ended": func(o *observed) { o.Cluster.ExpireSession(o.session.ID()) },
		"nothing has confirmed": func(o *observed) { o.Cluster.PauseSession(o.session.ID()) },
	} {
		runObserved(t, func(o *observed) {
			for _, take := range holders {
				take(o.Context(), o.session)
			}
			for i := range 99 {
				clustertest.Must(election.New(o.session, fmt.Sprint("e", i)).Campaign(o.Context()))
			}
			clustertest.Must(lock.New(o.session, "released").Lock(o.Context())).Unlock(o.Context())
			time.Sleep(2 * time.Second) // until all watches have begun

			lose(o)
			o.expect(
				map[string]uint64{"session": 1, "lock": 1, "term": 100, "membership": 1, "registration": 1, "run": 1, "item": 1, "barrier": 1},
				`msg="session lost" session=`+o.session.ID()+` held="barrier x, .*lock x, .*and 96 more" error=".*`+reason,
			)
		})
	}
}

func TestClosingIsNoLoss(t *testing.T) {
	for _, end := range []func(o *observed){
		func(o *observed) { o.session.Close(o.Context()) },
		func(o *observed) { o.client.Shutdown(o.Context()) },
		func(o *observed) { o.client.Close() },
	} {
		for _, take := range holders {
			runObserved(t, func(o *observed) {
				take(o.Context(), o.session)
				time.Sleep(2 * time.Second)
				end(o)
				o.expect(nil, "")
			})
		}
	}
}

// TestGivingUpIsNoLoss: what was given up, even twice, isn't lost with the session either.
func TestGivingUpIsNoLoss(t *testing.T) {
	runObserved(t, func(o *observed) {
		ctx, s := o.Context(), o.session
		clustertest.Must(queue.New(s, "x").Push(ctx, nil))
		run := clustertest.Must(once.New(s, "x", time.Hour).Begin(ctx))
		for _, giveUp := range []func(context.Context) error{
			clustertest.Must(lock.New(s, "x").Lock(ctx)).Unlock,
			clustertest.Must(election.New(s, "x").Campaign(ctx)).Resign,
			clustertest.Must(group.Join(ctx, s, "x", "a")).Leave,
			clustertest.Must(discovery.Register(ctx, s, discovery.Instance{Service: "x", Address: "10.0.0.1", Port: 80})).Close,
			clustertest.Must(queue.New(s, "x").Receive(ctx)).Ack,
			func(ctx context.Context) error { return run.End(ctx, "ok") },
		} {
			time.Sleep(2 * time.Second)
			var both sync.WaitGroup
			both.Go(func() { giveUp(ctx) })
			both.Go(func() { giveUp(ctx) })
			both.Wait()
		}
		barrier.NewDouble(s, "x", 1).Do(ctx, func(context.Context) error { return nil })

		o.Cluster.ExpireSession(s.ID())
		o.expect(map[string]uint64{"session": 1}, `msg="session lost" session=\S+ error=`)
	})
}

// TestTransferIsNoLoss: unless the leader is removed because it doesn't resign in time.
func TestTransferIsNoLoss(t *testing.T) {
	for _, late := range []bool{false, true} {
		runObserved(t, func(o *observed) {
			ctx := o.Context()
			term := clustertest.Must(election.New(o.session, "x").Campaign(ctx))
			go election.New(o.Session(), "x", election.Candidate("next")).Campaign(ctx)
			time.Sleep(time.Second)
			if err := election.Transfer(ctx, o.Client, "x", "next", "ann"); err != nil {
				o.Fatal(err)
			}
			<-term.Context().Done()

			if late {
				time.Sleep(time.Minute)
				term.Resign(ctx)
				o.expect(map[string]uint64{"term": 1}, `msg="term lost" name=x`)
			} else {
				term.Resign(ctx)
				o.expect(nil, "")
			}
		})
	}
}
