package election_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/internal/clustertest"
)

type leadFunc = func(context.Context, *election.Term) error

// resignedElsewhere returns a function whose term another goroutine ends. The function returns
// result, either at once or after that Resign has returned.
func resignedElsewhere(w *clustertest.World, result error, waits bool) leadFunc {
	return func(ctx context.Context, term *election.Term) error {
		resigned := make(chan struct{})
		go func() {
			defer close(resigned)
			if err := term.Resign(w.Context()); err != nil {
				w.Errorf("Resign in another goroutine: %v", err)
			}
		}()

		<-ctx.Done()
		if waits {
			<-resigned
		}
		return result
	}
}

// TestStepDown: after Resign, Keep and Run campaign again, unless the function has failed.
func TestStepDown(t *testing.T) {
	for _, c := range []struct {
		name  string
		first func(*clustertest.World) leadFunc
		ends  error
	}{
		{name: "the function resigns", first: func(*clustertest.World) leadFunc {
			return func(ctx context.Context, term *election.Term) error { return term.Resign(ctx) }
		}},
		{name: "the function resigns and returns the error of its context", first: func(*clustertest.World) leadFunc {
			return func(ctx context.Context, term *election.Term) error {
				term.Resign(ctx)
				<-ctx.Done()
				return ctx.Err()
			}
		}},
		{name: "the function fails and resigns", ends: errDatabase, first: func(*clustertest.World) leadFunc {
			return func(ctx context.Context, term *election.Term) error {
				defer term.Resign(ctx)
				return errDatabase
			}
		}},
		{name: "the function fails and resigns with a new context", ends: errDatabase, first: func(w *clustertest.World) leadFunc {
			return func(_ context.Context, term *election.Term) error {
				defer term.Resign(w.Context())
				return errDatabase
			}
		}},
		{name: "the function resigns with a new context", first: func(w *clustertest.World) leadFunc {
			return func(_ context.Context, term *election.Term) error { return term.Resign(w.Context()) }
		}},
		{name: "another Resign cancels the function", first: func(w *clustertest.World) leadFunc {
			return resignedElsewhere(w, context.Canceled, false)
		}},
		{name: "the function returns during another Resign", first: func(w *clustertest.World) leadFunc {
			return resignedElsewhere(w, nil, false)
		}},
		{name: "the function returns after another Resign", first: func(w *clustertest.World) leadFunc {
			return resignedElsewhere(w, nil, true)
		}},
		{name: "the function fails during another Resign", ends: errDatabase, first: func(w *clustertest.World) leadFunc {
			return resignedElsewhere(w, errDatabase, false)
		}},
		{name: "the function fails after another Resign", ends: errDatabase, first: func(w *clustertest.World) leadFunc {
			return resignedElsewhere(w, errDatabase, true)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			clustertest.Run(t, 1, func(w *clustertest.World) {
				terms := 0
				lead := func(ctx context.Context, term *election.Term) error {
					terms++
					if terms == 1 {
						return c.first(w)(ctx, term)
					}
					return nil
				}

				err := election.Keep(w.Context(), w.Client.Keeper(nil), "boss", lead)
				if err != c.ends || (terms == 2) != (c.ends == nil) {
					w.Errorf("Keep: %v after %d terms; want %v, and a second term unless that is an error", err, terms, c.ends)
				}

				terms = 0
				err = election.New(w.Session(), "boss").Run(w.Context(), lead)
				if err != c.ends || (terms == 2) != (c.ends == nil) {
					w.Errorf("Run: %v after %d terms; want %v, and a second term unless that is an error", err, terms, c.ends)
				}
			})
		})
	}
}

// TestStepDownIsNoBusyLoop: a function with a deferred Resign runs once a second of virtual time.
func TestStepDownIsNoBusyLoop(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, cancel := context.WithTimeout(w.Context(), 2500*time.Millisecond)
		defer cancel()

		var log strings.Builder
		client := w.Cluster.Client(w, coord.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))

		terms := 0
		election.Keep(ctx, client.Keeper(nil), "boss", func(ctx context.Context, term *election.Term) error {
			defer term.Resign(ctx)
			terms++
			if terms > 10 {
				cancel()
			}
			return nil
		})
		if terms != 3 {
			w.Errorf("Keep has begun %d terms, want 3", terms)
		}

		client.Close()
		if !strings.Contains(log.String(), "campaigning again after Resign") {
			w.Errorf("the log doesn't say why the function runs again:\n%s", &log)
		}
	})
}

// TestFailureAfterResignIsReported: with RetryAfter, the error is a gap, and the pause applies.
func TestFailureAfterResignIsReported(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		var terms, failures int
		k := w.Client.Keeper(func(gap error) {
			if errors.Is(gap, errDatabase) {
				failures++
			}
		})
		fail := func(ctx context.Context, term *election.Term) error {
			defer term.Resign(ctx)
			terms++
			return errDatabase
		}

		ctx, cancel := context.WithTimeout(w.Context(), 10*time.Second)
		defer cancel()
		err := election.Keep(ctx, k, "boss", fail, election.RetryAfter(time.Hour))
		if !errors.Is(err, context.DeadlineExceeded) || terms != 1 || failures != 1 {
			w.Errorf("Keep: %v after %d terms and %d gaps; want the end of ctx after 1 and 1", err, terms, failures)
		}
	})
}
