package barrier_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"testing"

	"github.com/coord-kv/coord/internal/recipe/barrier"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
)

var (
	seeds = flag.Uint64("seeds", 300, "interleavings to play")
	first = flag.Uint64("first-seed", 1, "the first of them")
)

func eachSeed(t *testing.T, play func(w *recipetest.World) error) {
	for seed := *first; seed < *first+*seeds; seed++ {
		if err := play(recipetest.New(seed)); err != nil {
			t.Fatalf("-seeds 1 -first-seed %d: %v", seed, err)
		}
	}
}

// TestBarrier checks that no client passes a closed barrier, and that all of them pass after Lift.
func TestBarrier(t *testing.T) {
	ctx := context.Background()
	eachSeed(t, func(w *recipetest.World) (problem error) {
		owner, err := barrier.New(w.Guest(), "gate")
		if err != nil {
			return err
		}
		if err := errors.Join(owner.Close(ctx), owner.Close(ctx)); err != nil {
			return err
		}
		through, lifting := 0, false
		for range 3 {
			b, err := barrier.New(w.Guest(), "gate")
			if err != nil {
				return err
			}
			w.Go(func() {
				if err := b.Wait(ctx); err != nil || !lifting {
					problem = fmt.Errorf("through, and lifted is %v: %v", lifting, err)
				}
				through++
			})
		}
		for range w.Rand.IntN(20) {
			w.Step()
		}
		lifting = true
		if err := errors.Join(owner.Lift(ctx), owner.Lift(ctx)); err != nil {
			return err
		}
		w.Run()
		if through != 3 && problem == nil {
			problem = fmt.Errorf("%d of 3 got through", through)
		}
		return problem
	})
}

// TestLatch checks that a latch opens exactly at the last count, also for clients that wait before it is set. Each id
// counts once, even if its program is killed and restarted.
func TestLatch(t *testing.T) {
	ctx := context.Background()
	eachSeed(t, func(w *recipetest.World) (problem error) {
		counted, through := map[string]bool{}, 0
		latch := func() *barrier.Latch {
			l, err := barrier.NewLatch(w.Guest(), "start")
			if err != nil {
				problem = err
			}
			return l
		}
		for range 2 {
			l := latch()
			w.Go(func() {
				if _, err := l.Wait(ctx); err != nil || len(counted) < 3 {
					problem = fmt.Errorf("open after %v: %v", counted, err)
				}
				through++
			})
		}
		for range 3 {
			l := latch()
			w.Go(func() {
				if err := l.Set(ctx, 3); err != nil {
					problem = err
				}
			})
		}
		for w.View().Read(&op.Exists{Path: "/latches/start"}, nil).Stat == nil {
			w.Step()
		}
		for i := range 5 {
			l, id := latch(), fmt.Sprint(i/2) // 0 0 1 1 2
			task := w.Go(func() {
				counted[id] = true
				if _, err := l.CountDown(ctx, id); err != nil {
					problem = err
				}
			})
			if i%2 == 1 && w.Chance(2) {
				for range w.Rand.IntN(20) {
					w.Step()
				}
				w.Kill(task)
			}
		}
		w.Run()
		if through != 2 && problem == nil {
			problem = fmt.Errorf("%d of 2 got through", through)
		}
		return problem
	})
}

// TestLatchCounts checks the result of each count, and the error if the latch doesn't exist.
func TestLatchCounts(t *testing.T) {
	ctx := context.Background()
	l, err := barrier.NewLatch(recipetest.New(1).Guest(), "start")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := l.CountDown(ctx, "a"); !errors.Is(err, &op.Error{Code: op.NoNode}) {
		t.Error(err)
	}
	if err := l.Set(ctx, 0); err == nil {
		t.Error("set to 0")
	}
	if err := errors.Join(l.Set(ctx, 1), l.Delete(ctx), l.Set(ctx, 3), l.Set(ctx, 3)); err != nil {
		t.Error(err)
	}
	if err := l.Set(ctx, 2); !errors.Is(err, &op.Error{Code: op.NodeExists}) {
		t.Errorf("set to another count: %v", err)
	}
	for _, step := range []struct {
		id   string
		left int64
	}{{"a", 2}, {"a", 2}, {"", 1}, {"", 0}, {"a", 0}, {"b", 0}, {"", 0}} {
		if c, err := l.CountDown(ctx, step.id); err != nil || c.Left() != step.left || c.Open() != (step.left == 0) {
			t.Errorf("%q: %+v, %v", step.id, c, err)
		}
	}
	if ids, more, err := l.Counted(ctx, "", op.ReadOptions{}); len(ids) != 3 || more || err != nil {
		t.Errorf("%v, %v", ids, err)
	}
	if _, err := l.CountDown(ctx, "a/b"); !errors.Is(err, &op.Error{Code: op.BadPath}) {
		t.Error(err)
	}
}

// TestDouble checks over several rounds that a round begins only after n members have entered, and ends only after all
// have left or died. No member waits forever while enough others arrive.
func TestDouble(t *testing.T) {
	ctx := context.Background()
	const n, rounds = 3, 3
	eachSeed(t, func(w *recipetest.World) (problem error) {
		entered, left := make([]int, rounds), make([]int, rounds)
		through := 0
		for range n {
			conn := w.Open()
			d, err := barrier.NewDouble(conn, "step", n)
			if err != nil {
				return err
			}
			w.Go(func() {
				for i := range rounds {
					entered[i]++
					if err := d.Enter(ctx); err != nil || entered[i] < n {
						problem = fmt.Errorf("round %d begins with %d: %v", i, entered[i], err)
						return
					}
					left[i]++
					if err := d.Leave(ctx); err != nil || left[i] < n {
						problem = fmt.Errorf("round %d ends when %d have left: %v", i, left[i], err)
						return
					}
				}
				through++
			})
		}
		w.Run()
		if problem == nil && through != n {
			problem = fmt.Errorf("%d of %d got through: %v entered, %v left", through, n, entered, left)
		}
		return problem
	})
}

// TestDoubleDeath checks that members that die don't delay those that have begun, and can be replaced before that.
func TestDoubleDeath(t *testing.T) {
	ctx := context.Background()
	eachSeed(t, func(w *recipetest.World) error {
		through := 0
		member := func(conn *recipetest.Conn) func() {
			return func() {
				d, err := barrier.NewDouble(conn, "step", 2)
				if err == nil && d.Enter(ctx) == nil && d.Leave(ctx) == nil {
					through++
				}
			}
		}
		doomed := w.Open()
		task := w.Go(member(doomed))
		w.Go(member(w.Open()))
		for range w.Rand.IntN(60) {
			w.Step()
		}
		w.Kill(task)
		w.Expire(doomed)
		w.Run()
		w.Go(member(w.Open()))
		w.Go(member(w.Open()))
		w.Run()
		if through < 2 {
			return fmt.Errorf("only %d of those who live got through", through)
		}
		return nil
	})
}

// TestDoubleOvertaken checks that a member that waits for the end of its round doesn't wait for the next round.
func TestDoubleOvertaken(t *testing.T) {
	ctx := context.Background()
	eachSeed(t, func(w *recipetest.World) error {
		slow, errSlow := barrier.NewDouble(w.Open(), "step", 1)
		next, errNext := barrier.NewDouble(w.Open(), "step", 1)
		if err := errors.Join(errSlow, errNext, slow.Enter(ctx)); err != nil {
			return err
		}
		var left error
		task := w.Go(func() { left = slow.Leave(ctx) })
		members := func() int {
			return int(w.View().Read(&op.Exists{Path: "/double-barriers/step/members"}, nil).Stat.NumChildren)
		}
		for members() > 0 {
			w.Step()
		}
		if err := next.Enter(ctx); err != nil { // without leaving again
			return err
		}
		w.Run()
		if !task.Over() {
			return errors.New("it waits for those of the next round")
		}
		return left
	})
}

// TestDoubleOtherCount checks that no member begins before its own count is reached, if another member has a lower count.
func TestDoubleOtherCount(t *testing.T) {
	ctx := context.Background()
	eachSeed(t, func(w *recipetest.World) (problem error) {
		results := make([]error, 3)
		enter := func(i, n int) {
			d, _ := barrier.NewDouble(w.Open(), "step", n)
			results[i] = errors.New("it waits")
			w.Go(func() { results[i] = d.Enter(ctx) })
		}
		enter(0, 4)
		alone := w.Chance(2)
		if alone {
			w.Run()
		}
		enter(1, 2)
		enter(2, 2)
		w.Run()
		refused := func(i int) bool { return errors.Is(results[i], &op.Error{Code: op.NodeExists}) }
		if results[0] == nil || (results[1] == nil) != (results[2] == nil) || (alone && (refused(0) || !refused(1) || !refused(2))) {
			return fmt.Errorf("members with the counts 4, 2 and 2 get %v", results)
		}
		return nil
	})
}
