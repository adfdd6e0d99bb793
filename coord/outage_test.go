package coord_test

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/test/testenv"
)

// messages has what a client logs at the default level.
type messages struct {
	slog.Handler
	mu   sync.Mutex
	list []string
}

func (*messages) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelInfo }

func (m *messages) Handle(_ context.Context, r slog.Record) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.list = append(m.list, r.Message)
	return nil
}

func (m *messages) all() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.list)
}

// A program with a watch and two keepers logs a few lines for an outage, and none that sounds like a refused token.
func TestLogOfOutage(t *testing.T) {
	testenv.Long(t)
	for problem, down := range map[string][]int{"couldn't reach any member": {0, 1, 2}, "the cluster is unavailable": {1, 2}} {
		bubble(t, 3, func(t *testing.T, cluster *coordtest.Cluster) {
			log := &messages{Handler: slog.DiscardHandler}
			c := cluster.Client(t, coord.WithLogger(slog.New(log)))
			ctx, stop := context.WithCancel(t.Context())
			var all sync.WaitGroup
			defer all.Wait()
			defer stop()
			all.Go(func() {
				for range c.Watch(ctx, "/a") {
				}
			})
			for range 2 {
				all.Go(func() {
					c.Keeper(nil, coord.TTL(5*time.Second)).Run(ctx, func(ctx context.Context, _ *coord.Session, _ func()) error {
						<-ctx.Done()
						return nil
					})
				})
			}
			time.Sleep(5 * time.Second)
			for _, i := range down {
				cluster.Kill(i)
			}
			time.Sleep(50 * time.Second)
			during := log.all()
			for _, i := range down {
				cluster.Restart(i)
			}
			time.Sleep(30 * time.Second)
			got := log.all()
			// A member may serve for a moment, until it misses its leader.
			if len(during) > 10 || !slices.Contains(during, problem) || during[len(during)-1] == "connected again" {
				t.Errorf("during the outage, the log has %q; want %q, and little else", during, problem)
			}
			if len(got) > 20 || slices.Contains(got, "no member accepts this client") || got[len(got)-1] != "connected again" {
				t.Errorf("the log has %q; want a few lines, and the end of the outage", got)
			}
		})
	}
}

func TestOrderlyCloseLogsNothing(t *testing.T) {
	bubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		log := &messages{Handler: slog.DiscardHandler}
		c := cluster.Client(t, coord.WithLogger(slog.New(log)))
		for range 20 {
			if err := ok(c.Session(t.Context()))(t).Close(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		ok(c.Session(t.Context()))(t)
		if err := c.Shutdown(t.Context()); err != nil || len(log.all()) > 0 {
			t.Errorf("Shutdown: %v; the log has %q", err, log.all())
		}
	})
}
