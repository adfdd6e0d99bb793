package queue_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
)

var (
	seeds = flag.Uint64("seeds", 200, "interleavings to play")
	first = flag.Uint64("first-seed", 1, "the first of them")
)

func open(t *testing.T, c *recipetest.Conn) *queue.Queue {
	t.Helper()
	q, err := queue.New(c, "jobs")
	if err != nil {
		t.Fatal(err)
	}
	return q
}

// TestOrder checks that items are received by priority, then by the order of arrival, and that a returned item has its
// old position.
func TestOrder(t *testing.T) {
	w := recipetest.New(1)
	ctx := context.Background()
	q := open(t, w.Open())
	for i, priority := range []int{0, 5, 0, 99, 5} {
		if _, err := q.Push(ctx, []byte(fmt.Sprint(i)), priority); err != nil {
			t.Fatal(err)
		}
	}
	var got []string
	for i := range 6 {
		d, err := q.TryReceive(ctx)
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, fmt.Sprintf("%s/%d", d.Data, d.Priority))
		if i == 1 {
			err = q.Return(ctx, d.ID, d.Claim)
		} else if i%2 == 0 {
			err = q.Ack(ctx, d.ID, d.Claim)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{"3/99", "1/5", "1/5", "4/5", "0/0", "2/0"}; !slices.Equal(got, want) {
		t.Errorf("received %v, not %v", got, want)
	}
	if _, err := q.TryReceive(ctx); !errors.Is(err, queue.ErrEmpty) {
		t.Errorf("the claimed ones are received again: %v", err)
	}
}

// TestBounds checks the limits, and that an acknowledged item frees space.
func TestBounds(t *testing.T) {
	w := recipetest.New(1)
	ctx := context.Background()
	q := open(t, w.Open())
	if err := q.Configure(ctx, queue.Limits{Items: 2, Bytes: 10}); err != nil {
		t.Fatal(err)
	}
	push := func(data string, want op.Code) {
		t.Helper()
		_, err := q.Push(ctx, []byte(data), 0)
		if e, _ := errors.AsType[*op.Error](err); (want == op.OK && err != nil) || (want != op.OK && (e == nil || e.Code != want)) {
			t.Errorf("push of %q: %v, not %s", data, err, want)
		}
	}
	push("123456", op.OK)
	push("123456", op.QuotaExceeded)
	push("1234", op.OK)
	push("", op.QuotaExceeded)
	d, err := q.TryReceive(ctx)
	if err != nil {
		t.Fatal(err)
	}
	push("", op.QuotaExceeded) // a claimed item still counts
	if err := q.Ack(ctx, d.ID, d.Claim); err != nil {
		t.Fatal(err)
	}
	push("", op.OK)
	if x, err := q.Info(ctx, op.ReadOptions{}); err != nil || x.Len != 2 || x.Claimed != 0 || x.Items != 2 {
		t.Errorf("%+v, %v", x, err)
	}
	if err := q.Configure(ctx, queue.Limits{Items: 3, Bytes: 10}); err != nil {
		t.Fatal(err)
	}
	push("", op.OK)
}

// TestLostClaim checks that a consumer can't acknowledge an item with an old claim, even if it has received the item
// again.
func TestLostClaim(t *testing.T) {
	w := recipetest.New(1)
	ctx := context.Background()
	q := open(t, w.Open())
	if _, err := q.Push(ctx, nil, 0); err != nil {
		t.Fatal(err)
	}
	before, err := q.TryReceive(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if err := q.Return(ctx, before.ID, before.Claim); err != nil {
		t.Fatal(err)
	}
	now, err := q.TryReceive(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if err := q.Ack(ctx, before.ID, before.Claim); !errors.Is(err, &op.Error{Code: op.NotHolder}) {
		t.Errorf("an old claim is as good as the new one: %v", err)
	}
	if err := q.Ack(ctx, now.ID, now.Claim); err != nil {
		t.Error(err)
	}
}

// TestSeeds kills producers and consumers at random moments, whose sessions expire later. Two live sessions never have
// the same item, no item is acknowledged twice or received before it is due, and in the
// end no consumer waits while there is an item.
func TestSeeds(t *testing.T) {
	for seed := *first; seed < *first+*seeds; seed++ {
		if err := playSeed(seed); err != nil {
			t.Fatalf("-seeds 1 -first-seed %d: %v", seed, err)
		}
	}
}

const pushed = 8

type run struct {
	w       *recipetest.World
	acked   map[string]int
	holder  map[string]*recipetest.Conn
	now     time.Duration
	due     [pushed]time.Duration // by the data of the item
	problem error
}

func playSeed(seed uint64) error {
	ctx := context.Background()
	r := &run{w: recipetest.New(seed), acked: map[string]int{}, holder: map[string]*recipetest.Conn{}}
	var ids []string
	producer, err := queue.New(r.w.Guest(), "jobs")
	if err != nil {
		return err
	}
	r.w.Go(func() {
		for i := range pushed {
			p := queue.Pushing{Priority: r.w.Rand.IntN(3), Delay: time.Duration(r.w.Rand.IntN(3)) * time.Second}
			r.due[i] = r.now + p.Delay
			id, err := producer.PushWith(ctx, []byte{byte(i)}, p)
			if err != nil {
				r.problem = err
			}
			ids = append(ids, id)
		}
	})
	for range 3 {
		conn := r.w.Open()
		task := r.w.Go(func() { r.consume(ctx, conn) })
		if r.w.Chance(2) {
			for range r.w.Rand.IntN(80) {
				r.w.Step()
			}
			r.w.Kill(task)
			for range r.w.Rand.IntN(40) {
				r.w.Step()
			}
			r.w.Expire(conn)
		}
	}
	r.w.Go(func() { r.consume(ctx, r.w.Open()) }) // a consumer that survives
	for r.w.Run(); r.now < time.Minute; r.w.Run() {
		d := 300*time.Millisecond + r.now.Truncate(time.Second)/4
		r.now += d
		r.w.Pass(d)
	}
	for range pushed * queue.DefaultAttempts { // until the last delay is over
		r.now += time.Hour
		r.w.Pass(time.Hour)
		r.w.Run()
	}
	for _, id := range ids {
		if r.acked[id] > 1 && r.problem == nil {
			r.problem = fmt.Errorf("%s was acknowledged %d times", id, r.acked[id])
		}
	}
	if n := len(left(r.w.View())); n > 0 && r.problem == nil {
		r.problem = fmt.Errorf("everybody waits, and %d items are left", n)
	}
	return r.problem
}

func (r *run) consume(ctx context.Context, conn *recipetest.Conn) {
	q, err := queue.New(conn, "jobs")
	for err == nil {
		var d *queue.Delivery
		if d, err = q.Receive(ctx); err != nil {
			return
		}
		if other := r.holder[d.ID]; other != nil && other.Context().Err() == nil && conn.Context().Err() == nil {
			r.problem = fmt.Errorf("%s is held by two", d.ID)
		}
		if r.now < r.due[d.Data[0]] {
			r.problem = fmt.Errorf("%s was received at %s, but is due at %s", d.ID, r.now, r.due[d.Data[0]])
		}
		r.holder[d.ID] = conn
		if r.w.Chance(2) {
			r.w.Pause()
		}
		delete(r.holder, d.ID)
		if r.w.Chance(3) {
			err = r.unless(q.Return(ctx, d.ID, d.Claim))
			continue
		}
		if r.w.Chance(3) {
			due := r.now + time.Second<<(d.Attempts-1)
			if err = q.Fail(ctx, d.ID, d.Claim, "no"); err == nil {
				r.due[d.Data[0]] = due
			}
			err = r.unless(err)
			continue
		}
		ackErr := q.Ack(ctx, d.ID, d.Claim)
		if ackErr == nil {
			r.acked[d.ID]++
		}
		err = r.unless(ackErr)
	}
}

// unless ignores the error of a consumer whose session has ended.
func (r *run) unless(err error) error {
	if errors.Is(err, &op.Error{Code: op.NotHolder}) {
		return nil
	}
	return err
}

func left(v *fsm.View) []op.Node { return v.Read(&op.Children{Path: "/queues/jobs/items"}, nil).Nodes }
