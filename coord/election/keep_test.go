package election_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/internal/clustertest"
)

var errDatabase = errors.New("the database is down")

// TestErrorEndsKeep: Keep returns the very error of its function, and the log names the option.
func TestErrorEndsKeep(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		var log strings.Builder
		warnings := slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})
		c := w.Cluster.Client(w, coord.WithLogger(slog.New(warnings)))

		fail := func(context.Context, *election.Term) error { return errDatabase }
		if err := election.Keep(w.Context(), c.Keeper(nil), "boss", fail); err != errDatabase {
			w.Errorf("Keep: %v; want the function's error, not wrapped", err)
		}

		c.Close()
		if !strings.Contains(log.String(), "election.RetryAfter") {
			w.Errorf("the log is %q; want it to name election.RetryAfter", log.String())
		}
	})
}

func TestRetryAfter(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		c, ctx := w.Cluster.Client(w), w.Context()
		var failures int
		var tokens []coord.Zxid
		var others sync.WaitGroup
		defer others.Wait()
		k := c.Keeper(func(gap error) {
			if errors.Is(gap, errDatabase) {
				failures++
			}
		})
		led := make(chan bool, 2) // by another candidate
		err := election.Keep(ctx, k, "boss", func(_ context.Context, term *election.Term) error {
			tokens = append(tokens, term.Token().Zxid)
			if len(led) != len(tokens)-1 {
				w.Errorf("before term %d, another candidate has led %d times; want once in each pause", len(tokens), len(led))
			}
			if len(tokens) == 3 {
				return nil
			}
			others.Go(func() {
				time.Sleep(30 * time.Second)
				election.Keep(ctx, c.Keeper(nil), "boss", func(context.Context, *election.Term) error { led <- true; return nil })
			})
			return errDatabase
		}, election.RetryAfter(time.Minute))
		if err != nil || failures != 2 || len(tokens) != 3 || !slices.IsSorted(tokens) {
			w.Errorf("Keep: %v, after %d reported failures and the terms %v; want nil after 2 and 3", err, failures, tokens)
		}

		// The pause delays no stop, and an error of the campaign isn't retried.
		short, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		fail := func(context.Context, *election.Term) error { return errDatabase }
		if err := election.Keep(short, k, "boss", fail, election.RetryAfter(1000*time.Hour)); !errors.Is(err, context.DeadlineExceeded) {
			w.Errorf("Keep in its pause: %v", err)
		}
		if err := election.Keep(ctx, k, "a/b", fail, election.RetryAfter(0)); err == nil || errors.Is(err, errDatabase) {
			w.Errorf("Keep with a bad name: %v", err)
		}
	})
}
