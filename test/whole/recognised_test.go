package whole

import (
	"context"
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/internal/recipe/barrier"
	"github.com/coord-kv/coord/internal/recipe/counter"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/internal/recipe/waitqueue"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/internal/treefile"
	"github.com/coord-kv/coord/op"
)

// These tests fail if a member no longer recognises a request of a recipe. They run the recipes
// themselves, because a copy of a request would go on matching. TestTeamFinishes covers the ends of
// all grants under a rate and a quota.

// recognition is a state machine that recipes write to.
type recognition struct {
	*recipetest.World
	t *testing.T
}

func newRecognition(t *testing.T) (recognition, context.Context) {
	r := recognition{recipetest.New(1), t}
	r.ok(r.Guest().Do(t.Context(), &op.SetLevel{Level: fsm.MaxLevel}))
	return r, t.Context()
}

func (r recognition) ok(_ any, err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatalf("a step of the recipe returns %v, want success", err)
	}
}

// prepared is for the steps before those under test.
func prepared[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// start runs f until it waits. It must have succeeded by the end of the test.
func (r recognition) start(f func() error) {
	err := errors.New("no result")
	task := r.Go(func() { err = f() })
	r.Run()

	r.t.Cleanup(func() {
		r.Kill(task)
		r.ok(nil, err)
	})
}

// fillQuota lets only those writes grow the tree that fsm/accepted.go recognises.
func (r recognition) fillQuota() {
	full := &op.SetQuota{Path: op.Root, Quota: op.Quota{HardCount: 1, HardBytes: 1}}
	r.ok(r.Guest().Do(r.t.Context(), full))
}

// expectFinishing checks each write from now on.
func (r recognition) expectFinishing() {
	guard := access.New(access.Config{Now: time.Now})
	r.Journal = func(b *op.Batch, _ []fsm.Replaced, _ fsm.State) {
		x, before := b.Requests[0], r.View()
		if x.Session != 0 && !guard.Finishes(new(access.Caller), x.Session, x.Op, before) {
			r.t.Errorf("access/finish.go takes %+v for new work", x.Op)
		}
	}
}

func (r recognition) expectImplicit(paths ...string) {
	r.t.Helper()
	for _, path := range paths {
		get := &op.Get{Path: path}
		shown, copied := r.View().Read(get, nil).Stat, r.View().ReadForCopy(get, nil).Stat
		if shown == nil || shown.Kind != op.Container || copied.Kind != op.Persistent {
			r.t.Errorf("%s has the stat %+v, want an implicit directory (fsm/implicit.go)", path, shown)
		}
	}
}

// expectRecipe hides all nodes but the given ones, so that no other evidence makes up for them.
func (r recognition) expectRecipe(node string, evidence ...string) {
	r.t.Helper()
	nodes := map[string][]op.Node{}
	for _, path := range evidence {
		if res := r.View().Read(&op.Get{Path: path}, nil); res.Err == nil {
			nodes[path] = []op.Node{{Path: path, Data: res.Data, Stat: *res.Stat}}
		}
	}

	is, err := treefile.IsRecipe(node, func(path string) ([]op.Node, error) { return nodes[path], nil })
	if !is || err != nil {
		r.t.Errorf("treefile.IsRecipe(%s) with %v returns %t, %v; want true", node, evidence, is, err)
	}
}

func TestRecognisedLock(t *testing.T) {
	for name, spec := range map[string]lock.Spec{
		"mutex":        {},
		"minimum hold": {Options: lock.Options{AtLeast: time.Second}},
		"semaphore":    {Mode: lock.Slot, Slots: 1},
	} {
		t.Run(name, func(t *testing.T) {
			r, ctx := newRecognition(t)
			acquire := func(name string) (*lock.Grant, error) {
				spec.Name = name
				return prepared(lock.NewLock(r.Open(), spec)).Acquire(ctx)
			}

			r.ok(acquire("a"))
			r.expectRecipe("/locks/a", "/history/locks/a")

			// The inner lock makes the directory of the outer one implicit.
			r.ok(acquire("/orders/7/lock"))
			held := prepared(acquire("/orders/7"))
			r.start(func() error {
				_, err := acquire("/orders/7")
				return err
			})
			if timer := "/orders/7/" + locknode.MinHold; spec.AtLeast > 0 {
				r.expectRecipe(timer, timer)
			}

			r.fillQuota()
			r.expectFinishing()
			r.ok(nil, held.Release(ctx))
			r.Pass(time.Minute)
			r.Run()
			r.expectImplicit("/orders", "/orders/7", "/history/orders", "/history/orders/7")
		})
	}
}

func TestRecognisedLockDelay(t *testing.T) {
	r, ctx := newRecognition(t)
	conn, spec := r.Open(), lock.Spec{Name: "a", Delay: time.Minute}
	held := prepared(prepared(lock.NewLock(conn, spec)).Acquire(ctx))

	r.Expire(conn)
	r.expectRecipe(held.Path, held.Path)
}

func TestRecognisedTransfer(t *testing.T) {
	r, ctx := newRecognition(t)
	campaign := func(id string) (*lock.Term, error) {
		c := lock.Candidacy{Name: "/shards/7", ID: id}
		return prepared(lock.NewElection(r.Open(), c)).Campaign(ctx)
	}
	term := prepared(campaign("a"))
	r.expectImplicit("/history/shards")
	r.start(func() error {
		_, err := campaign("b")
		return err
	})

	r.fillQuota()
	r.start(func() error {
		_, err := lock.Transfer(ctx, r.Guest(), "/shards/7", "b", "operator")
		return err
	})
	const timer = "/shards/7/" + locknode.MinHold
	r.expectRecipe(timer, timer)

	r.expectFinishing()
	r.ok(nil, term.Resign(ctx))
	r.Run()
}

func TestRecognisedJob(t *testing.T) {
	r, ctx := newRecognition(t)
	run := prepared(prepared(once.New(r.Open(), "a")).Begin(ctx, "me", time.Hour, false))
	unwanted := prepared(prepared(once.New(r.Open(), "b")).Begin(ctx, "me", time.Hour, false))
	r.expectImplicit("/once/a")
	r.expectRecipe("/once/a", "/once/a/run")
	r.expectRecipe("/once/a", "/once/a/period")

	r.fillQuota()
	r.expectFinishing()
	r.ok(nil, unwanted.Undo(ctx))
	r.ok(nil, run.End(ctx, "sent", false))
	r.expectRecipe("/once/a", "/once/a/last")
}

func TestRecognisedDoubleBarrier(t *testing.T) {
	const dir = "/double-barriers/a"
	r, ctx := newRecognition(t)
	d := prepared(barrier.NewDouble(r.Open(), "a", 1))

	// The limits begin between the entry and the write that begins the round.
	r.Applied = func(*fsm.View) {
		r.Applied = nil
		r.fillQuota()
		r.expectFinishing()
	}
	r.ok(nil, d.Enter(ctx))

	r.expectImplicit(dir, dir+"/members", dir+"/ready")
	for _, name := range []string{"/members", "/present", "/ready"} {
		r.expectRecipe(dir, dir+name)
	}
	r.ok(nil, d.Leave(ctx))
}

// withoutHandOut makes a consumer of the queue "a" create its claims itself.
type withoutHandOut struct{ *recipetest.Conn }

func (c withoutHandOut) Read(ctx context.Context, o op.Op, ro op.ReadOptions) (*op.Result, error) {
	res, err := c.Conn.Read(ctx, o, ro)
	if err != nil || !reflect.DeepEqual(o, queuenode.PeekAt("/queues/a")) {
		return res, err
	}

	peek := queuenode.PeekOf(res)
	peek.HandsOut = false
	changed := peek.Result()
	changed.Zxid = res.Zxid
	return &changed, nil
}

func TestRecognisedQueue(t *testing.T) {
	r, ctx := newRecognition(t)
	q := prepared(queue.New(r.Open(), "a"))
	r.ok(q.Push(ctx, []byte("job"), 0))
	r.expectRecipe("/queues/a", "/queues/a/items", "/queues/a/claims")
	r.expectRecipe("/queues/a", "/queues/a/items", "/queues/a")

	r.fillQuota()
	r.ok(nil, q.Configure(ctx, queue.Limits{Items: queue.MostItems, Bytes: queue.MostBytes, Attempts: 2}))
	r.ok(waitqueue.Enter(ctx, r.Open(), "/queues/b"))

	// The item gets a delay, and is then set aside.
	for _, q := range []*queue.Queue{q, q.Over(withoutHandOut{r.Open()})} {
		r.Journal = nil
		item := prepared(q.TryReceive(ctx))
		r.expectFinishing()
		r.ok(nil, q.Fail(ctx, item.ID, item.Claim, "no mail server"))
		r.Pass(time.Hour)
	}

	if failed, _ := r.View().Usage("/queues/a/failed"); failed.Bytes == 0 {
		t.Error("after its last attempt, the item isn't among the failed ones")
	}
}

func TestRecognisedStatus(t *testing.T) {
	r, ctx := newRecognition(t)
	own := discovery.New(r.Open())
	x := prepared(own.Register(ctx, discovery.Instance{Service: "a", ID: "i", Address: "127.0.0.1", Port: 80}, false))

	r.fillQuota()
	r.ok(own.Report(ctx, x, discovery.Warning, "slow"))
	r.ok(discovery.New(r.Guest()).SetStatus(ctx, "a", "i", discovery.Critical, "maintenance", false))
	r.expectImplicit("/history/services/a")
}

func TestRecognisedValues(t *testing.T) {
	r, ctx := newRecognition(t)
	latch := prepared(barrier.NewLatch(r.Guest(), "a"))
	r.ok(nil, latch.Set(ctx, 2))
	r.ok(prepared(counter.New(r.Guest(), "a")).Set(ctx, 1))
	r.ok(lock.Pass(ctx, r.Guest(), "a", 1))
	r.ok(appconfig.New(r.Guest()).Commit(ctx, "a", appconfig.Change{Values: map[string]*string{"k": new("v")}}))

	for _, node := range []string{"/latches/a", "/counters/a", "/fences/a", "/config/a"} {
		r.expectRecipe(node, node)
	}
	r.expectRecipe("/config/a", "/config/a/.history")

	r.fillQuota()
	r.ok(latch.CountDown(ctx, "named"))
	r.ok(latch.CountDown(ctx, ""))
}
