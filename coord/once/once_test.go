package once_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/once"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// TestOnce: of two clients, one runs the job in each period. A failed run doesn't count.
func TestOnce(t *testing.T) {
	testenv.Long(t)
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, runs := w.Context(), 0
		a := once.New(w.Session(), "backup", time.Hour, once.Owner("a"))
		b := once.New(w.Session(), "backup", time.Hour, once.Owner("b"))
		if _, err := once.Last(ctx, w.Client, "backup"); !errors.Is(err, coord.ErrNoNode) {
			t.Errorf("the record of a job that never ran: %v", err)
		}
		err := a.Do(ctx, func(ctx context.Context) error {
			runs++
			if err := b.Do(ctx, nil); !errors.Is(err, once.ErrRunning) {
				t.Errorf("during a run: %v", err)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := b.Do(ctx, nil); !errors.Is(err, once.ErrDone) {
			t.Errorf("after a run: %v", err)
		}
		r, err := once.Last(ctx, w.Client, "backup")
		if err != nil || r.Owner != "a" || r.Status != "ok" || r.Failed || r.Ended.Before(r.Began) {
			t.Errorf("%+v, %v", r, err)
		}
		time.Sleep(2 * time.Hour) // virtual
		broken := errors.New("no disk")
		if err := b.Do(ctx, func(context.Context) error { return broken }); !errors.Is(err, broken) {
			t.Errorf("a run that failed: %v", err)
		}
		if r, err := once.Last(ctx, w.Client, "backup"); err != nil || !r.Failed || r.Status != "no disk" {
			t.Errorf("%+v, %v", r, err)
		}
		if err := a.Do(ctx, func(context.Context) error { runs++; return nil }); err != nil || runs != 2 {
			t.Errorf("after a run that failed: %v", err)
		}
		if err := once.New(w.Session(), "a/b", time.Hour).Do(ctx, nil); !errors.Is(err, coord.ErrBadPath) {
			t.Errorf("a name with a slash: %v", err)
		}
		if _, err := once.New(w.Session(), "x", 0).Begin(ctx); err == nil {
			t.Error("started a run with a period of 0")
		}
	})
}

// TestOverdueRun: a program that takes ErrRunning for "nothing to do" notices a run that hangs.
func TestOverdueRun(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		clustertest.Must(once.New(w.Session(), "job", time.Minute, once.Owner("web-2")).Begin(ctx))
		job := once.New(w.Session(), "job", time.Minute)

		time.Sleep(55 * time.Second) // virtual
		if err := job.Do(ctx, nil); !errors.Is(err, once.ErrRunning) {
			t.Errorf("Do after 55 s = %v, want ErrRunning", err)
		}

		time.Sleep(5 * time.Second)
		err := job.Do(ctx, nil)
		if !errors.Is(err, once.ErrOverdue) || errors.Is(err, once.ErrRunning) || !strings.Contains(err.Error(), "web-2") {
			t.Errorf("Do after 60 s = %v, want only ErrOverdue, with the owner", err)
		}
	})
}

// TestDeath: if the session of the running client ends, the next client starts the job again. With AtMostOnce it
// doesn't.
func TestDeath(t *testing.T) {
	clustertest.Run(t, 3, func(w *clustertest.World) {
		ctx := w.Context()
		for _, name := range []string{"retried", "given-up"} {
			s := w.Session()
			run, err := once.New(s, name, time.Hour).Begin(ctx)
			if err != nil {
				t.Fatal(err)
			}
			w.Cluster.ExpireSession(s.ID())
			<-run.Context().Done()
			if err := run.End(ctx, "ok"); err == nil {
				t.Error("a run was finished after its session had ended")
			}
		}
		if err := once.New(w.Session(), "retried", time.Hour).Do(ctx, func(context.Context) error { return nil }); err != nil {
			t.Error(err)
		}
		if err := once.New(w.Session(), "given-up", time.Hour, once.AtMostOnce()).Do(ctx, nil); !errors.Is(err, once.ErrDone) {
			t.Errorf("at most once: %v", err)
		}
	})
}

// TestCutShort: with AtMostOnce, a run whose context has ended is unfinished, and uses up its
// period. Without the option, it has failed.
func TestCutShort(t *testing.T) {
	atMostOnce := []once.Option{once.AtMostOnce()}
	for _, c := range []struct {
		name        string
		first, next []once.Option
		wantRecord  bool // of a failed run; otherwise there is none
		wantNext    error
	}{
		{name: "by default", wantRecord: true},
		{name: "at most once", first: atMostOnce, next: atMostOnce, wantNext: once.ErrDone},
		{name: "the next client lacks the option", first: atMostOnce},
	} {
		t.Run(c.name, func(t *testing.T) {
			clustertest.Run(t, 1, func(w *clustertest.World) {
				s := w.Session()
				ctx, cancel := context.WithCancel(w.Context())
				err := once.New(s, "job", time.Hour, c.first...).Do(ctx, func(ctx context.Context) error {
					cancel()
					return ctx.Err()
				})
				if !errors.Is(err, context.Canceled) {
					w.Errorf("the cancelled Do returns %v", err)
				}

				last, err := once.Last(w.Context(), s, "job")
				if last.Failed != c.wantRecord || errors.Is(err, coord.ErrNoNode) == c.wantRecord {
					w.Errorf("Last: %+v, %v; want the record of a failure: %t", last, err, c.wantRecord)
				}

				succeed := func(context.Context) error { return nil }
				err = once.New(s, "job", time.Hour, c.next...).Do(w.Context(), succeed)
				if !errors.Is(err, c.wantNext) {
					w.Errorf("the next Do returns %v; want %v", err, c.wantNext)
				}
			})
		})
	}
}

// TestDeletedRunIsReported: Do says why it has stopped the function, also if it stores no record.
func TestDeletedRunIsReported(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		job := once.New(w.Session(), "job", time.Hour, once.AtMostOnce())
		err := job.Do(w.Context(), func(ctx context.Context) error {
			if err := w.Client.Delete(ctx, "/once/job/run"); err != nil {
				w.Errorf("Delete: %v", err)
			}
			<-ctx.Done()
			return ctx.Err()
		})
		if !errors.Is(err, &coord.Error{Code: op.NotHolder}) {
			w.Errorf("Do: %v; want not_holder", err)
		}
	})
}
