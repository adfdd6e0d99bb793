package barrier_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/coord-kv/coord/internal/recipe/barrier"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
)

// Tests with clients that repeat calls, share sessions, or change a barrier again before its waiters have run.

var (
	errWaits     = errors.New("it waits")
	errNotHolder = &op.Error{Code: op.NotHolder}
)

// start runs f until nothing can continue, and returns where its result goes.
func start(w *recipetest.World, f func(context.Context) error) *error {
	result := errWaits
	w.Go(func() { result = f(context.Background()) })
	w.Run()
	return &result
}

func double(c *recipetest.Conn, n int) *barrier.Double {
	d, _ := barrier.NewDouble(c, "step", n)
	return d
}

// remove deletes a member as an operator does.
func remove(w *recipetest.World, c *recipetest.Conn) error {
	_, err := w.Guest().Do(context.Background(), &op.Delete{Path: "/double-barriers/step/members/" + c.Session().String(), If: op.Always})
	return err
}

func TestLiftedAndClosedAgain(t *testing.T) {
	ctx := t.Context()
	eachSeed(t, func(w *recipetest.World) error {
		b, _ := barrier.New(w.Guest(), "gate")
		err := b.Close(ctx)
		waiter := start(w, b.Wait)
		err = errors.Join(err, b.Lift(ctx), b.Close(ctx))
		if late := start(w, b.Wait); *late != errWaits {
			return fmt.Errorf("a later Wait at the closed barrier returns %v", *late)
		}
		return errors.Join(err, *waiter)
	})
}

// A waiter passes a latch that is deleted before it has run, but only if that latch has opened.
func TestLatchDeletedAtOnce(t *testing.T) {
	ctx := t.Context()
	eachSeed(t, func(w *recipetest.World) error {
		l, _ := barrier.NewLatch(w.Guest(), "start")
		err := l.Set(ctx, 3)
		waiter := start(w, func(ctx context.Context) error {
			_, err := l.Wait(ctx)
			return err
		})
		counts := 2 + w.Rand.IntN(2)
		for range counts {
			_, countErr := l.CountDown(ctx, "")
			err = errors.Join(err, countErr)
		}
		err = errors.Join(err, l.Delete(ctx))
		if w.Chance(2) {
			err = errors.Join(err, l.Set(ctx, 2))
		}
		w.Run()
		if want := map[int]error{2: errWaits}[counts]; *waiter != want {
			return fmt.Errorf("after %d of 3 counts, Wait returns %v; want %v", counts, *waiter, want)
		}
		return err
	})
}

func TestLatchWrittenByHand(t *testing.T) {
	c := recipetest.New(1).Guest()
	l, _ := barrier.NewLatch(c, "start")
	err := l.Set(t.Context(), 3)
	_, setErr := c.Do(t.Context(), &op.Set{Path: "/latches/start", Data: []byte("1"), If: op.Always})
	count, countErr := l.CountDown(t.Context(), "a")
	if err := errors.Join(err, setErr, countErr); err != nil || !count.Open() {
		t.Errorf("CountDown returns %+v, %v; want an open latch", count, err)
	}
}

// A removed member doesn't pass with the others, and can enter again.
func TestRemovedWhileEntering(t *testing.T) {
	for _, n := range []int{2, 40} {
		w := recipetest.New(1)
		c := w.Open()
		removed := start(w, double(c, n).Enter)
		if err := remove(w, c); err != nil {
			t.Fatal(err)
		}
		w.Run()
		if n == 2 && !errors.Is(*removed, errNotHolder) {
			t.Errorf("after its removal, Enter returns %v; want not_holder", *removed)
		}
		var others []*barrier.Double
		for range n {
			others = append(others, double(w.Open(), n))
			start(w, others[len(others)-1].Enter)
		}
		if !errors.Is(*removed, errNotHolder) {
			t.Errorf("after %d others have entered, Enter returns %v; want not_holder", n, *removed)
		}
		for _, d := range others {
			start(w, d.Leave)
		}
		if again := start(w, double(c, 1).Enter); *again != nil {
			t.Errorf("the next Enter returns %v", *again)
		}
	}
}

// The others don't wait for a member that hangs and is removed, and its session counts in the next round.
func TestRemovedDuringRound(t *testing.T) {
	eachSeed(t, func(w *recipetest.World) error {
		c := w.Open()
		hangs, other := double(c, 2), double(w.Open(), 2)
		start(w, hangs.Enter)
		start(w, other.Enter)
		lost, left := start(w, hangs.Lost), start(w, other.Leave)
		err := remove(w, c)
		w.Run()
		if *left != nil || !errors.Is(*lost, errNotHolder) {
			return fmt.Errorf("the other's Leave returns %v, and Lost %v; want nil and not_holder", *left, *lost)
		}
		again := start(w, double(c, 2).Enter)
		if late := start(w, hangs.Leave); !errors.Is(*late, errNotHolder) {
			return fmt.Errorf("the removed member's Leave returns %v; want not_holder", *late)
		}
		second := start(w, other.Enter)
		return errors.Join(err, *again, *second)
	})
}

// Neither a repeated Leave nor an Enter that is cancelled ends another place of the same session.
func TestOtherPlaceOfSession(t *testing.T) {
	eachSeed(t, func(w *recipetest.World) error {
		c := w.Open()
		old := double(c, 1)
		err := errors.Join(*start(w, old.Enter), *start(w, old.Leave))
		next := start(w, double(c, 2).Enter)
		err = errors.Join(err, *start(w, old.Leave))
		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		if double(c, 2).Enter(cancelled) == nil {
			return errors.New("a cancelled Enter has succeeded")
		}
		other := start(w, double(w.Open(), 2).Enter)
		return errors.Join(err, *next, *other)
	})
}

// Each HTTP request has its own Double.
func TestRepeatedLeaveWaits(t *testing.T) {
	eachSeed(t, func(w *recipetest.World) error {
		c := w.Open()
		slow := double(w.Open(), 2)
		start(w, double(c, 2).Enter)
		start(w, slow.Enter)
		err := *start(w, double(c, 2).Quit)
		again, stranger := start(w, double(c, 2).Leave), start(w, double(w.Open(), 2).Leave)
		if *again != errWaits || !errors.Is(*stranger, errNotHolder) {
			return fmt.Errorf("a repeated Leave returns %v, and that of a stranger %v; want a wait and not_holder", *again, *stranger)
		}
		last := start(w, slow.Leave)
		return errors.Join(err, *last, *again)
	})
}
