package coord_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/once"
	"github.com/coord-kv/coord/op"
)

// All times in this file are virtual.

// TestCacheSkipsStates: a slow callback gets the newest state, and not each one in turn.
func TestCacheSkipsStates(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		clustertest.Must(w.Client.Create(ctx, "/t", nil))
		c := clustertest.Must(w.Client.Cache(ctx, "/t", func(*coord.Cache, []coord.CacheChange) { time.Sleep(time.Second) }))
		defer c.Close()
		for range 100 {
			clustertest.Must(w.Client.Set(ctx, "/t", nil))
			time.Sleep(50 * time.Millisecond)
		}
		time.Sleep(2 * time.Second)
		if got := c.Get("/t").Version; got != 100 {
			t.Errorf("the copy has version %d", got)
		}
	})
}

// TestCacheOnStale: the owner of a Cache gets each reason once, and the end of each.
func TestCacheOnStale(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, reports := w.Context(), make(chan error, 100)
		expect := func(when string, want ...error) {
			t.Helper()
			time.Sleep(time.Minute)
			if len(reports) != len(want) {
				w.Fatalf("%s: %d reports, want %v", when, len(reports), want)
			}
			for _, x := range want {
				if got := <-reports; !errors.Is(got, x) {
					w.Fatalf("%s: %v, want %v", when, got, x)
				}
			}
		}
		var hang atomic.Bool
		c := clustertest.Must(w.Client.Cache(ctx, "/t", func(*coord.Cache, []coord.CacheChange) {
			if hang.Swap(false) {
				time.Sleep(90 * time.Second)
			}
		}))
		c.OnStale(func(reason error) { reports <- reason })
		expect("at first")
		w.Cluster.Kill(0)
		expect("in an outage", coord.ErrTimeout)
		w.Cluster.Restart(0)
		expect("after the outage", nil)
		hang.Store(true)
		clustertest.Must(w.Client.Create(ctx, "/t", nil))
		expect("during a long callback", coord.ErrTimeout)
		expect("after the callback", nil)
		c.Close()
		expect("after Close")
	})
}

// TestKeeperAfterRestore: the first call of the Client in another cluster fails, and the Keeper starts the work again.
func TestKeeperAfterRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, replace := clustertest.Replaceable(t)
		clustertest.Must(c.Create(t.Context(), "/before", nil))
		starts := 0
		err := c.Keeper(nil).Run(t.Context(), func(ctx context.Context, _ *coord.Session, ready func()) error {
			ready()
			starts++
			switch starts {
			case 1:
				replace()
				<-ctx.Done()
				return nil
			case 2: // what a call gets if the Client reconnects only now
				return coord.ErrClusterChanged
			}
			_, err := c.Create(ctx, "/after", nil)
			return err
		})
		if err != nil {
			t.Error(err)
		}
	})
}

type logLines chan string

func (l logLines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

// TestLateReleaseIsLogged: if a release is refused after its call has returned, the log has the error.
func TestLateReleaseIsLogged(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, lines := w.Context(), make(logLines, 100)
		log := slog.New(slog.NewTextHandler(lines, &slog.HandlerOptions{Level: slog.LevelError}))
		s := clustertest.Must(w.Cluster.Client(w, coord.WithLogger(log)).Session(ctx, coord.TTL(time.Minute)))
		run := clustertest.Must(once.New(s, "x", time.Hour).Begin(ctx))
		readOnly := []op.ACL{{Perms: op.Read, Scheme: "world", ID: "anyone"}}
		clustertest.Must(w.Client.Conn().Do(ctx, &op.SetACL{Path: "/once/x", ACL: readOnly, Version: op.AnyVersion}))
		w.Cluster.PauseSession(s.ID())
		limited, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if err := run.End(limited, "ok"); !errors.Is(err, coord.ErrOutcomeUnknown) {
			w.Fatal(err)
		}
		w.Cluster.ResumeSession(s.ID())
		time.Sleep(10 * time.Second)
		if len(lines) != 1 || !strings.Contains(<-lines, "denied") {
			w.Error("the log doesn't have the refusal")
		}
		if res, err := w.Client.Conn().Read(ctx, &op.Exists{Path: "/once/x/run"}, op.ReadOptions{}); err != nil || res.Stat != nil {
			w.Errorf("the run hasn't ended: %v", err)
		}
	})
}
