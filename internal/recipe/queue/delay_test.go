package queue_test

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
)

// expectDelay checks that the only item of a queue is shown as delayed, and becomes due after exactly d.
func expectDelay(t *testing.T, w *recipetest.World, q *queue.Queue, d time.Duration, reason string) {
	t.Helper()
	ctx, now := context.Background(), op.ReadOptions{Level: op.Linearizable}
	w.Pass(d)
	if _, err := q.TryReceive(ctx); !errors.Is(err, queue.ErrEmpty) {
		t.Fatalf("before the end of %s: %v", d, err)
	}
	if x, err := q.Info(ctx, now); err != nil || x.Len != 1 || x.Delayed != 1 || x.Claimed != 0 {
		t.Errorf("%+v, %v", x, err)
	}
	list, _, _, err := q.Items(ctx, queue.Page{}, now)
	if err != nil || list[0].Claim != 0 || list[0].Reason != reason || list[0].Due < list[0].Pushed+op.Time(d.Milliseconds()) {
		t.Errorf("%+v, %v", list, err)
	}
	w.Pass(time.Millisecond)
}

// TestDelays: a delay grows with failures and lost consumers alike, and the old claim is worth nothing during it.
func TestDelays(t *testing.T) {
	w := recipetest.New(1)
	ctx := context.Background()
	q := open(t, w.Open())
	if err := q.Configure(ctx, queue.Limits{Items: 1, Bytes: 10, Attempts: 100, RetryDelay: 2 * time.Minute}); err != nil {
		t.Fatal(err)
	}
	if _, err := q.PushWith(ctx, nil, queue.Pushing{Delay: time.Hour}); err != nil {
		t.Fatal(err)
	}
	expectDelay(t, w, q, time.Hour, "")
	for i, minutes := range []time.Duration{2, 4, 8, 10, 10} {
		c, reason := w.Open(), "no database"
		d := receive(t, open(t, c))
		if i%2 == 1 {
			w.Expire(c)
			reason = queue.Lost
		} else if err := q.Fail(ctx, d.ID, d.Claim, "no\ndatabase"); err != nil {
			t.Fatal(err)
		}
		_, asked := q.Claimant(ctx, d.ID, d.Claim, op.ReadOptions{Level: op.Linearizable})
		for _, err := range []error{asked, q.Ack(ctx, d.ID, d.Claim), q.Return(ctx, d.ID, d.Claim), q.Fail(ctx, d.ID, d.Claim, "")} {
			if !errors.Is(err, &op.Error{Code: op.NotHolder}) {
				t.Errorf("attempt %d has ended: %v", d.Attempts, err)
			}
		}
		expectDelay(t, w, q, minutes*time.Minute, reason)
	}
}

// TestNoDelay: a delayed item holds up no other, and a queue can turn the retry delay off.
func TestNoDelay(t *testing.T) {
	w := recipetest.New(1)
	ctx := context.Background()
	q := open(t, w.Open())
	if err := q.Configure(ctx, queue.Limits{Items: 2, Bytes: 10, RetryDelay: queue.NoRetryDelay}); err != nil {
		t.Fatal(err)
	}
	later, err := q.PushWith(ctx, nil, queue.Pushing{Priority: 9, Delay: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	id, c := push(t, q, "now"), w.Open()
	receive(t, open(t, c))
	w.Expire(c)
	if err := q.Fail(ctx, id, receive(t, q).Claim, ""); err != nil {
		t.Fatal(err)
	}
	if d := receive(t, q); d.ID != id || d.Attempts != 3 {
		t.Errorf("%+v", d)
	}

	// A stored delay may have outlived its item.
	early := w.Open()
	uncountedClaim(early, later)
	if _, err := early.Do(ctx, &op.Txn{Then: []op.Op{
		&op.Delete{Path: "/queues/jobs/claims/" + later, If: op.Always},
		&op.Delete{Path: "/queues/jobs/items/" + later, If: op.Always},
	}}); err != nil {
		t.Fatal(err)
	}
	if x, err := q.Info(ctx, op.ReadOptions{Level: op.Linearizable}); err != nil || x.Len != 1 || x.Claimed != 1 || x.Delayed != 0 {
		t.Errorf("%+v, %v", x, err)
	}
}

// nodeCounter counts the nodes that listings return.
type nodeCounter struct {
	recipe.Conn
	nodes int
}

func (c *nodeCounter) Read(ctx context.Context, o op.Op, ro op.ReadOptions) (*op.Result, error) {
	res, err := c.Conn.Read(ctx, o, ro)
	if err == nil {
		c.nodes += len(res.Nodes)
	}
	return res, err
}

// TestListManyDelayedItems: each page has the delays of its items, without reading all others.
func TestListManyDelayedItems(t *testing.T) {
	const items, perPage = 6000, 500
	ctx, now := t.Context(), op.ReadOptions{Level: op.Linearizable}
	c := &nodeCounter{Conn: recipetest.New(1).Open()}
	q, err := queue.New(c, "jobs")
	if err != nil {
		t.Fatal(err)
	}
	delay := func(n int) time.Duration { return time.Duration(n%7) * time.Hour }
	for n := range items {
		if _, err := q.PushWith(ctx, []byte(strconv.Itoa(n)), queue.Pushing{Priority: n % 2, Delay: delay(n)}); err != nil {
			t.Fatal(err)
		}
	}

	p := queue.Page{Limit: perPage}
	for range items / perPage {
		list, _, _, err := q.Items(ctx, p, now)
		if err != nil || len(list) != perPage {
			t.Fatalf("Items(%+v) has %d items and the error %v, want %d", p, len(list), err, perPage)
		}
		for _, x := range list {
			n, _ := strconv.Atoi(string(x.Data))
			if got := max(0, x.Due.Std().Sub(x.Pushed.Std())); got != delay(n) {
				t.Fatalf("item %s has the delay %s, want %s", x.ID, got, delay(n))
			}
		}
		p.After = list[perPage-1].ID
	}
	if c.nodes > 5*items {
		t.Errorf("listing %d items has read %d nodes, want at most five for each", items, c.nodes)
	}

	c.nodes = 0
	if x, err := q.Info(ctx, now); err != nil || x.Delayed != items*6/7 || c.nodes > items/10 {
		t.Errorf("Info = %+v, %v after reading %d nodes; want %d delayed items, without reading them", x, err, c.nodes, items*6/7)
	}
}
