package once_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
)

var (
	seeds = flag.Uint64("seeds", 200, "interleavings to play")
	first = flag.Uint64("first-seed", 1, "the first of them")
)

// TestSeeds checks random schedules in which sessions end. Two runs never overlap, and a period never has a second run
// after a finished one. With atMostOnce, it never has a second run.
func TestSeeds(t *testing.T) {
	for seed := *first; seed < *first+*seeds; seed++ {
		for _, atMostOnce := range []bool{false, true} {
			if err := playSeed(seed, atMostOnce); err != nil {
				t.Fatalf("-seeds 1 -first-seed %d: %v", seed, err)
			}
		}
	}
}

// playSeed has several programs that run a job in a period that never ends.
func playSeed(seed uint64, atMostOnce bool) (failure error) {
	w, ctx := recipetest.New(seed), context.Background()
	fail := func(format string, args ...any) {
		if failure == nil {
			failure = fmt.Errorf(format, args...)
		}
	}
	var running *recipetest.Conn
	begun := 0
	finished := 0
	expired := 0
	for i := range 4 {
		conn := w.Open()
		w.Go(func() {
			o, err := once.New(conn, "job")
			if err != nil {
				fail("%v", err)
				return
			}
			run, err := o.Begin(ctx, fmt.Sprint(i), time.Hour, atMostOnce)
			if _, taken := errors.AsType[*once.Taken](err); taken || conn.Context().Err() != nil {
				return
			}
			if err != nil {
				fail("begin: %v", err)
				return
			}
			switch {
			case running != nil && running.Context().Err() == nil:
				fail("two run at once")
			case finished > 0:
				fail("it was begun again after it had been finished")
			case atMostOnce && begun > 0:
				fail("it was begun again")
			}
			running, begun = conn, begun+1
			w.Pause()
			if err := run.End(ctx, "ok", false); err == nil {
				running, finished = nil, finished+1
			} else if conn.Context().Err() == nil {
				fail("end: %v", err)
			}
		})
		if w.Chance(3) {
			for range w.Rand.IntN(20) {
				w.Step()
			}
			w.Expire(conn)
			expired++
		}
	}
	w.Run()
	if begun == 0 && expired == 0 {
		fail("nobody has begun it")
	}
	return failure
}

// TestPeriods checks that a new period begins after the end of the old one, or after a failed run.
func TestPeriods(t *testing.T) {
	w, ctx := recipetest.New(1), context.Background()
	o, err := once.New(w.Open(), "job")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := o.Last(ctx); !errors.Is(err, &op.Error{Code: op.NoNode}) {
		t.Errorf("the record of nothing: %v", err)
	}
	begin := func(want string) *once.Run {
		t.Helper()
		run, err := o.Begin(ctx, "ann", time.Minute, false)
		if got := fmt.Sprint(err); got != want {
			t.Fatalf("%s, not %s", got, want)
		}
		return run
	}
	end := func(r *once.Run, status string, failed bool) {
		t.Helper()
		if err := r.End(ctx, status, failed); err != nil {
			t.Fatal(err)
		}
	}
	run := begin("<nil>")
	state, err := o.State(ctx, op.ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	begin("it is already run by ann; that run began at " + state.Run.Since.Std().UTC().Format(time.RFC3339))
	end(run, "exit status 1", true)
	run = begin("<nil>")
	if state, err = o.State(ctx, op.ReadOptions{}); err != nil {
		t.Fatal(err)
	}
	w.Pass(10 * time.Second)
	end(run, "ok", false)
	begin("it was run by ann in this period: ok; that run began at " + state.Run.Since.Std().UTC().Format(time.RFC3339))
	if err := run.End(ctx, "ok", false); !errors.Is(err, &op.Error{Code: op.NotHolder}) {
		t.Errorf("ended twice: %v", err)
	}
	last, err := o.Last(ctx)
	if err != nil || last.Status != "ok" || last.Owner != "ann" || last.Token != run.Token || last.Failed {
		t.Errorf("%+v, %v", last, err)
	}
	w.Pass(2 * time.Minute)
	end(begin("<nil>"), "ok", false)
	if _, err := once.New(w.Open(), "a/b"); !errors.Is(err, &op.Error{Code: op.BadPath}) {
		t.Errorf("a name with a slash: %v", err)
	}
}

// TestMine checks that only the session that has started a run gets it, and only with its token.
func TestMine(t *testing.T) {
	w, ctx := recipetest.New(1), t.Context()
	jobs := map[string]*once.Once{}
	for _, who := range []string{"ann", "bob"} {
		o, err := once.New(w.Open(), "job")
		if err != nil {
			t.Fatalf("New(job) = %v, want no error", err)
		}
		jobs[who] = o
	}

	run, err := jobs["ann"].Begin(ctx, "ann", time.Minute, false)
	if err != nil {
		t.Fatalf("ann's Begin = %v, want a run", err)
	}

	for _, x := range []struct {
		who   string
		token op.Zxid
		owns  bool
	}{
		{"ann", 0, true},
		{"ann", run.Token, true},
		{"ann", run.Token - 1, false},
		{"ann", run.Token + 1, false},
		{"bob", 0, false},
		{"bob", run.Token, false},
		{"bob", run.Token + 1, false},
	} {
		got, err := jobs[x.who].Mine(ctx, x.token)
		switch {
		case x.owns && (err != nil || got.Token != run.Token):
			t.Errorf("%s's Mine(%d) = %+v, %v; want ann's run %d", x.who, x.token, got, err, run.Token)
		case !x.owns && !errors.Is(err, &op.Error{Code: op.NotHolder}):
			t.Errorf("%s's Mine(%d) = %+v, %v; want not_holder, because ann has run %d", x.who, x.token, got, err, run.Token)
		}
	}
}
