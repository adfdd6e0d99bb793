package coord_test

import (
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"iter"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/barrier"
	"github.com/coord-kv/coord/coord/config"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/coord/counter"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/fence"
	"github.com/coord-kv/coord/coord/group"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/once"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/coord/shard"
	"github.com/coord-kv/coord/test/testenv"
)

// rule is a row of the table: a use of some exported functions that gives back whatever it gets.
type rule struct {
	covers  string // the functions, as package.Type.Name
	prepare func(x *trial)
	use     func(ctx context.Context, x *trial) error
	check   func(x *trial) error // when the cluster answers again; may be nil
}

// trial is one run of a rule.
type trial struct {
	*clustertest.World
	c        *coord.Client
	s, other *coord.Session // other isn't under test
	name     string         // unique
	work     func()         // the program's own work
	worked   bool
	dial     func(ctx context.Context, network, addr string) (net.Conn, error) // that of c
}

func (x *trial) do(context.Context) error {
	x.worked = true
	x.work()
	return nil
}

// keeper returns a Keeper whose reports are the program's work.
func (x *trial) keeper(ctx context.Context) *coord.Keeper {
	return x.c.Keeper(func(error) { x.do(ctx) }, coord.TTL(time.Hour))
}

// nothingIn checks that no session has a node in the directory of the trial.
func nothingIn(base string) func(*trial) error {
	return func(x *trial) error {
		for n, err := range x.Client.Children(x.Context(), base+x.name) {
			if err == nil && n.Stat.EphemeralOwner != 0 {
				return fmt.Errorf("it has left %s", n.Path)
			}
		}
		return nil
	}
}

func noShardWorker(x *trial) error {
	workers := *x
	workers.name += "/workers"
	return nothingIn("/shards/")(&workers)
}

func (x *trial) path() string { return "/" + x.name }

func errOf[T any](_ T, err error) error { return err }

func drain[T any](seq iter.Seq2[T, error]) error {
	for _, err := range seq {
		if err != nil {
			return err
		}
	}
	return nil
}

// inOrder makes calls until one fails.
func inOrder(calls ...func() error) error {
	for _, call := range calls {
		if err := call(); err != nil {
			return err
		}
	}
	return nil
}

func locking(take func(*lock.Mutex, context.Context) (*lock.Held, error), opts ...lock.Option) func(context.Context, *trial) error {
	return func(ctx context.Context, x *trial) error {
		h, err := take(lock.New(x.s, x.name, append(opts, lock.OnWait(func(int) { x.do(ctx) }))...), ctx)
		if err != nil {
			return err
		}
		x.worked = true
		return h.Unlock(ctx)
	}
}

func lockingAll(take func(context.Context, ...*lock.Mutex) ([]*lock.Held, error)) func(context.Context, *trial) error {
	return func(ctx context.Context, x *trial) error {
		held, err := take(ctx, lock.New(x.s, x.name), lock.New(x.s, x.name+"b"), lock.NewSemaphore(x.s, x.name+"c", 2))
		if err != nil {
			return err
		}
		return lock.UnlockAll(ctx, held...)
	}
}

func campaigning(ctx context.Context, x *trial) error {
	term, err := election.New(x.s, x.name, election.OnWait(func(int) { x.do(ctx) })).Campaign(ctx)
	if err != nil {
		return err
	}
	return term.Resign(ctx)
}

func running(end func(*once.Run, context.Context, string) error) func(context.Context, *trial) error {
	return func(ctx context.Context, x *trial) error {
		run, err := once.New(x.s, x.name, time.Hour).Begin(ctx)
		if err != nil {
			return err
		}
		x.worked = true
		return end(run, ctx, "done")
	}
}

func receiving(
	receive func(*queue.Queue, context.Context) (*queue.Item, error), settle func(*queue.Item, context.Context) error,
) func(context.Context, *trial) error {
	return func(ctx context.Context, x *trial) error {
		item, err := receive(queue.New(x.s, x.name), ctx)
		if err != nil {
			return err
		}
		x.worked = true
		return settle(item, ctx)
	}
}

func lockedByOther(x *trial) { clustertest.Must(lock.New(x.other, x.name).Lock(x.Context())) }
func ledByOther(x *trial) {
	clustertest.Must(election.New(x.other, x.name, election.Candidate("other")).Campaign(x.Context()))
}

// pushed pushes an item that has had one attempt.
func pushed(x *trial) {
	q := queue.New(x.other, x.name)
	clustertest.Must(q.Push(x.Context(), nil))
	clustertest.Must(0, clustertest.Must(q.Receive(x.Context())).Return(x.Context()))
}

func unusedReceiptIsUndone(x *trial) error {
	if item, err := queue.New(x.other, x.name).TryReceive(x.Context()); !x.worked && (err != nil || item.Attempts != 2) {
		return fmt.Errorf("the next consumer gets %+v, %v", item, err)
	}
	return nil
}

func unusedRunIsUndone(x *trial) error {
	if x.worked {
		return nil
	}
	return errOf(once.New(x.other, x.name, time.Hour, once.AtMostOnce()).Begin(x.Context()))
}

var rules = []rule{
	{covers: "coord.Dial coord.Client.Session coord.Session.Close", use: func(ctx context.Context, x *trial) error {
		c, err := coord.Dial(ctx, coord.WithEndpoints(x.Cluster.Endpoints()...), coord.WithDialer(x.Cluster.Dialer()))
		if err != nil {
			return err
		}
		c.Close()
		s, err := x.c.Session(ctx)
		if err != nil {
			return err
		}
		x.s = s
		return errors.Join(errOf(s.Create(ctx, x.path(), nil, coord.Ephemeral())), s.Close(ctx))
	}},
	{covers: "coord.Client.Shutdown", use: func(ctx context.Context, x *trial) error {
		c, err := coord.Dial(ctx, coord.WithEndpoints(x.Cluster.Endpoints()...), coord.WithDialer(x.dial))
		if err != nil {
			return err
		}
		_, err = c.Session(ctx) // after an error of Shutdown, it is left to expire
		return errors.Join(err, c.Shutdown(ctx))
	}},
	{covers: "coord.Keeper.Run", use: func(ctx context.Context, x *trial) error {
		return x.c.Keeper(nil, coord.TTL(time.Hour)).Run(ctx, func(ctx context.Context, s *coord.Session, _ func()) error {
			x.s = s
			return errors.Join(errOf(lock.New(s, x.name).Lock(ctx)), x.do(ctx))
		})
	}},
	{covers: "discovery.Keep", check: nothingIn("/services/"), use: func(ctx context.Context, x *trial) error {
		return discovery.Keep(ctx, x.keeper(ctx), discovery.Instance{Service: x.name, Address: "127.0.0.1", Port: 1})
	}},
	{covers: "group.Keep", check: nothingIn("/groups/"), use: func(ctx context.Context, x *trial) error {
		return group.Keep(ctx, x.keeper(ctx), x.name, "me")
	}},
	{covers: "election.Keep", check: nothingIn("/elections/"), use: func(ctx context.Context, x *trial) error {
		return election.Keep(ctx, x.keeper(ctx), x.name, func(ctx context.Context, _ *election.Term) error { <-ctx.Done(); return nil })
	}},
	{covers: "shard.Keep", check: noShardWorker, use: func(ctx context.Context, x *trial) error {
		return shard.Keep(ctx, x.keeper(ctx), x.name, 2, func(ctx context.Context, _ *shard.Term) error { <-ctx.Done(); return nil })
	}},
	{covers: "shard.Follow", use: func(ctx context.Context, x *trial) error {
		table, err := shard.Follow(ctx, x.s, x.name)
		if err == nil {
			table.Close()
		}
		return err
	}},
	{covers: "coord.tree.Cache", use: func(ctx context.Context, x *trial) error {
		c, err := x.s.Cache(ctx, "/", func(*coord.Cache, []coord.CacheChange) { x.do(ctx) })
		if err == nil {
			c.Close()
		}
		return err
	}},
	{covers: "coord.Ask coord.Client.Do coord.Client.Backup coord.Client.Download", use: func(ctx context.Context, x *trial) error {
		if _, _, err := coord.Ask(ctx, x.c, spec.WhoAmI, &spec.None{}); err != nil {
			return err
		}
		if _, err := x.c.Backup(ctx); !errors.Is(err, coord.ErrDenied) { // the client is no administrator
			return err
		}
		return nil
	}},
	{
		covers: "coord.tree.Create coord.tree.Set coord.tree.Update coord.tree.Get coord.tree.Exists coord.tree.Sync coord.tree.Children " +
			"coord.tree.Subtree coord.tree.Snapshot coord.Txn.Commit coord.tree.Delete coord.tree.Watch",
		use: func(ctx context.Context, x *trial) error {
			return inOrder(
				func() error { return errOf(x.s.Create(ctx, x.path(), nil)) },
				func() error { return errOf(x.s.Set(ctx, x.path(), []byte("1"))) },
				func() error { return errOf(x.s.Update(ctx, x.path(), increment)) },
				func() error { return errOf(x.s.Exists(ctx, x.path())) },
				func() error { return errOf(x.s.Sync(ctx)) },
				func() error { return drain(x.s.Children(ctx, x.path())) },
				func() error { return drain(x.s.Subtree(ctx, x.path())) },
				func() error { _, _, err := x.s.Snapshot(ctx, x.path()); return err },
				func() error { return errOf(x.s.Txn().Get(x.path()).Commit(ctx)) },
				func() error { return x.s.Delete(ctx, x.path()) },
				func() error { return drain(x.s.Watch(ctx, x.path())) })
		},
	},

	{covers: "lock.Mutex.TryLock lock.Held.Unlock", use: locking((*lock.Mutex).TryLock)},
	{covers: "lock.Mutex.Lock", prepare: lockedByOther, use: locking((*lock.Mutex).Lock)},
	{covers: "lock.Mutex.Lock", use: locking((*lock.Mutex).Lock, lock.AtLeast(time.Hour)), check: func(x *trial) error {
		if x.worked {
			return nil
		}
		return errOf(lock.New(x.other, x.name).TryLock(x.Context()))
	}},
	{covers: "lock.LockAll lock.UnlockAll", use: lockingAll(lock.LockAll)},
	{covers: "lock.TryLockAll", use: lockingAll(lock.TryLockAll)},
	{covers: "lock.Mutex.Do", use: func(ctx context.Context, x *trial) error {
		return lock.New(x.s, x.name).Do(ctx, func(ctx context.Context, _ coord.Token) error { return x.do(ctx) })
	}},
	{covers: "lock.Mutex.Inspect lock.Inspect lock.Names lock.Break", prepare: lockedByOther, use: func(ctx context.Context, x *trial) error {
		return inOrder(
			func() error { return errOf(lock.New(x.s, x.name).Inspect(ctx)) },
			func() error { return drain(lock.Names(ctx, x.s)) },
			func() error { return lock.Break(ctx, x.s, x.name, 0, "me") })
	}},

	{covers: "election.Election.Campaign election.Term.Resign", use: campaigning},
	{covers: "election.Election.Campaign", prepare: ledByOther, use: campaigning},
	{covers: "election.Election.Run", use: func(ctx context.Context, x *trial) error {
		return election.New(x.s, x.name).Run(ctx, func(ctx context.Context, _ *election.Term) error { return x.do(ctx) })
	}},
	{
		covers: "election.Election.Leader election.LeaderOf election.Election.Inspect election.Inspect election.Names election.Transfer " +
			"election.Election.Observe election.Observe",
		prepare: ledByOther,
		use: func(ctx context.Context, x *trial) error {
			e := election.New(x.s, x.name)
			return inOrder(
				func() error { return errOf(e.Leader(ctx)) },
				func() error { return errOf(e.Inspect(ctx)) },
				func() error { return drain(election.Names(ctx, x.s)) },
				func() error { return election.Transfer(ctx, x.s, x.name, "other", "me") },
				func() error { return drain(e.Observe(ctx)) })
		},
	},

	{covers: "once.Once.Begin once.Run.End", use: running((*once.Run).End), check: unusedRunIsUndone},
	{covers: "once.Run.Fail", use: running((*once.Run).Fail)},
	{covers: "once.Once.Do once.Last", check: unusedRunIsUndone, use: func(ctx context.Context, x *trial) error {
		return inOrder(
			func() error { return once.New(x.s, x.name, time.Hour).Do(ctx, x.do) },
			func() error { return errOf(once.Last(ctx, x.s, x.name)) })
	}},

	{covers: "queue.Queue.Receive", use: receiving((*queue.Queue).Receive, (*queue.Item).Ack)},
	{covers: "queue.Item.Ack", prepare: pushed, use: receiving((*queue.Queue).Receive, (*queue.Item).Ack), check: unusedReceiptIsUndone},
	{covers: "queue.Queue.TryReceive queue.Item.Return", prepare: pushed, use: receiving((*queue.Queue).TryReceive, (*queue.Item).Return)},
	{covers: "queue.Item.Fail", prepare: pushed, use: receiving((*queue.Queue).Receive, func(x *queue.Item, ctx context.Context) error {
		return x.Fail(ctx, "no database")
	})},
	{covers: "queue.Keep", prepare: pushed, check: unusedReceiptIsUndone, use: func(ctx context.Context, x *trial) error {
		return queue.Keep(ctx, x.keeper(ctx), x.name, func(ctx context.Context, _ *queue.Item) error { <-ctx.Done(); return ctx.Err() })
	}},
	{covers: "queue.Queue.Do", prepare: pushed, check: unusedReceiptIsUndone, use: func(ctx context.Context, x *trial) error {
		return queue.New(x.s, x.name).Do(ctx, func(ctx context.Context, _ *queue.Item) error { return x.do(ctx) })
	}},
	{
		covers: "queue.Queue.Configure queue.Queue.Push queue.Queue.Info queue.Queue.Items queue.Queue.Failed queue.Queue.Retry " +
			"queue.Queue.Drop queue.Queue.Cancel queue.Queue.Delete",
		use: func(ctx context.Context, x *trial) error {
			q := queue.New(x.s, x.name)
			missing := func(err error) error {
				if errors.Is(err, coord.ErrNoNode) {
					return nil
				}
				return err
			}
			return inOrder(
				func() error { return q.Configure(ctx, queue.Limits{Items: 9, Bytes: 99}) },
				func() error { return errOf(q.Push(ctx, nil)) },
				func() error { return errOf(q.Info(ctx)) },
				func() error { return drain(q.Items(ctx)) },
				func() error { return drain(q.Failed(ctx)) },
				func() error { return missing(q.Retry(ctx, "99-0000000009")) },
				func() error { return missing(q.Drop(ctx, "99-0000000009")) },
				func() error { return missing(q.Cancel(ctx, "99-0000000009")) },
				func() error { return q.Delete(ctx) })
		},
	},

	{covers: "group.Join group.Membership.SetData group.Membership.Leave", use: func(ctx context.Context, x *trial) error {
		m, err := group.Join(ctx, x.s, x.name, "me")
		if err != nil {
			return err
		}
		return errors.Join(m.SetData(ctx, []byte("x")), m.Leave(ctx))
	}},
	{
		covers:  "group.Members group.Remove group.Watch",
		prepare: func(x *trial) { clustertest.Must(group.Join(x.Context(), x.other, x.name, "other")) },
		use: func(ctx context.Context, x *trial) error {
			return inOrder(
				func() error { return errOf(group.Members(ctx, x.s, x.name)) },
				func() error { return group.Remove(ctx, x.s, x.name, "other") },
				func() error { return drain(group.Watch(ctx, x.s, x.name)) })
		},
	},

	{covers: "barrier.Double.Enter", use: func(ctx context.Context, x *trial) error { return barrier.NewDouble(x.s, x.name, 2).Enter(ctx) }},
	{covers: "barrier.Double.Do barrier.Double.Leave", use: func(ctx context.Context, x *trial) error {
		return barrier.NewDouble(x.s, x.name, 1).Do(ctx, x.do)
	}},
	{covers: "barrier.Barrier.Lift barrier.Barrier.Close barrier.Barrier.Closed barrier.Barrier.Wait", use: func(ctx context.Context, x *trial) error {
		b := barrier.New(x.s, x.name)
		return inOrder(
			func() error { return b.Lift(ctx) }, func() error { return b.Close(ctx) },
			func() error { return errOf(b.Closed(ctx)) }, func() error { return b.Wait(ctx) })
	}},
	{
		covers: "barrier.Latch.Set barrier.Latch.CountDown barrier.Latch.Left barrier.Latch.Delete barrier.Latch.Wait",
		use: func(ctx context.Context, x *trial) error {
			l := barrier.NewLatch(x.s, x.name)
			return inOrder(
				func() error { return l.Set(ctx, 2) }, func() error { return errOf(l.CountDown(ctx, "me")) },
				func() error { return errOf(l.Left(ctx)) }, func() error { return l.Delete(ctx) }, func() error { return l.Wait(ctx) })
		},
	},

	{
		covers: "counter.Counter.Set counter.Counter.Add counter.Counter.AddWithin counter.Counter.Get counter.Counter.Delete counter.Counter.Watch",
		use: func(ctx context.Context, x *trial) error {
			c := counter.New(x.s, x.name)
			return inOrder(
				func() error { return c.Set(ctx, 1) }, func() error { return errOf(c.Add(ctx, 1)) },
				func() error { return errOf(c.Get(ctx)) }, func() error { return c.Delete(ctx) }, func() error { return drain(c.Watch(ctx)) })
		},
	},
	{covers: "counter.Counter.Add", use: func(ctx context.Context, x *trial) error { // some lose so often that they queue up
		errs := make([]error, 6)
		var all sync.WaitGroup
		for i := range errs {
			all.Go(func() { errs[i] = errOf(counter.New(x.s, x.name).Add(ctx, 1)) })
		}
		all.Wait()
		return errors.Join(errs...)
	}},

	{covers: "discovery.Register discovery.Registration.SetStatus discovery.Registration.Close", use: func(ctx context.Context, x *trial) error {
		r, err := discovery.Register(ctx, x.s, discovery.Instance{Service: x.name, Address: "127.0.0.1", Port: 1})
		if err != nil {
			return err
		}
		return errors.Join(r.SetStatus(ctx, discovery.Warning), r.Close(ctx))
	}},
	{covers: "discovery.Resolve discovery.Balancer.Pick discovery.Watch", use: func(ctx context.Context, x *trial) error {
		b := discovery.NewBalancer(x.s, x.name)
		defer b.Close()
		if _, err := b.Pick(ctx); !errors.Is(err, discovery.ErrNoInstance) {
			return err
		}
		return inOrder(
			func() error { return errOf(discovery.Resolve(ctx, x.s, x.name)) },
			func() error { return drain(discovery.Watch(ctx, x.s, x.name)) })
	}},

	{covers: "config.Set config.Update config.Replace config.Delete config.Rollback config.RollbackKeys", use: func(ctx context.Context, x *trial) error {
		return inOrder(
			func() error { return errOf(config.Set(ctx, x.s, x.name, map[string]string{"a": "1"})) },
			func() error {
				return errOf(config.Update(ctx, x.s, x.name, func(v map[string]string) error { v["a"] = "2"; return nil }))
			},
			func() error { return errOf(config.Rollback(ctx, x.s, x.name, 1)) },
			func() error { return errOf(config.Delete(ctx, x.s, x.name, []string{"a"})) },
			func() error { return errOf(config.RollbackKeys(ctx, x.s, x.name, 1, []string{"a"})) })
	}},
	{
		covers: "config.Bind config.Get config.At config.Apps config.History config.KeyHistory config.Watch",
		prepare: func(x *trial) {
			clustertest.Must(config.Set(x.Context(), x.other, x.name, map[string]string{"a": "1"}))
		},
		use: func(ctx context.Context, x *trial) error {
			v, err := config.Bind[map[string]string](ctx, x.s, x.name)
			if err != nil {
				return err
			}
			v.Close()
			return inOrder(
				func() error { return errOf(config.Get(ctx, x.s, x.name)) },
				func() error { return errOf(config.At(ctx, x.s, x.name, 1)) },
				func() error { return errOf(config.Apps(ctx, x.s)) },
				func() error { return errOf(config.KeyHistory(ctx, x.s, x.name, "a")) },
				func() error { return drain(config.Watch(ctx, x.s, x.name)) })
		},
	},

	{covers: "fence.Guard.Do fence.Register.Pass fence.Register.Highest", use: func(ctx context.Context, x *trial) error {
		r := fence.NewRegister(x.s, x.name)
		if err := fence.New("l", r).Do(ctx, coord.Token{Dir: "/locks/l", Zxid: 1}, x.do); err != nil {
			return err
		}
		_, _, err := r.Highest(ctx)
		return err
	}},
}

// tripwire pauses a cluster when a client is about to send a certain message.
type tripwire struct {
	cluster *coordtest.Cluster
	left    atomic.Int64 // number of messages up to that one
	tripped atomic.Bool
}

type trippingConn struct {
	net.Conn
	w *tripwire
}

func (c trippingConn) Write(p []byte) (int, error) {
	if c.w.left.Add(-1) == 0 {
		c.w.tripped.Store(true)
		c.w.cluster.Pause(0)
	}
	return c.Conn.Write(p)
}

// dial opens a connection whose messages the tripwire counts.
func (w *tripwire) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	c, err := w.cluster.Dialer()(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return trippingConn{c, w}, nil
}

// TestRules runs each rule with an outage that begins at its first message, at its second one, and so on, and with work
// that cancels the context or panics. The call returns in time with the context's error, and leaves nothing behind.
func TestRules(t *testing.T) {
	testenv.Long(t)
	for _, r := range rules {
		t.Run(strings.Fields(r.covers)[0], func(t *testing.T) {
			clustertest.Run(t, 1, func(w *clustertest.World) {
				wire := &tripwire{cluster: w.Cluster}
				c, other := w.Cluster.Client(w, coord.WithDialer(wire.dial)), w.Session()
				run := func(name string, outageAt int, work func(cancel func())) *trial {
					x := &trial{World: w, c: c, s: clustertest.Must(c.Session(w.Context(), coord.TTL(time.Hour))), other: other, name: name}
					r.run(x, wire, outageAt, work)
					return x
				}
				var x *trial
				for n := 1; n == 1 || wire.tripped.Swap(false); n++ {
					x = run(fmt.Sprint("outage-", n), n, func(func()) {})
				}
				if x.worked {
					run("cancel", 0, func(cancel func()) { cancel() })
					run("panic", 0, func(func()) { panic(errWork) })
				}
			})
		})
	}
}

var errWork = errors.New("the work panics")

func (r rule) run(x *trial, wire *tripwire, outageAt int, work func(cancel func())) {
	if r.prepare != nil {
		r.prepare(x)
	}
	const deadline, grace = time.Second, time.Second / 2
	ctx, cancel := context.WithTimeout(x.Context(), deadline)
	defer cancel()
	x.work, x.dial = func() { work(cancel) }, wire.dial
	wire.left.Store(int64(outageAt))
	start := time.Now() // virtual
	err := func() error {
		defer func() {
			if p := recover(); p != nil && p != errWork {
				panic(p)
			}
		}()
		return r.use(ctx, x)
	}()
	// The client may still be sending. If that trips the wire, the pause must come before Resume.
	synctest.Wait()
	wire.left.Store(0)
	if took := time.Since(start); took > deadline+grace {
		x.Errorf("%s: it returned after %s", x.name, took)
	}
	if err != nil && (ctx.Err() == nil || !errors.Is(err, ctx.Err())) && !errors.Is(err, coord.ErrUnreachable) {
		x.Errorf("%s: the error isn't that of the context: %v", x.name, err)
	}
	x.Cluster.Resume(0)
	time.Sleep(time.Second / 2)
	for n, err := range x.Client.Subtree(x.Context(), "/") {
		if err != nil || n.Stat.EphemeralOwner.String() == x.s.ID() {
			x.Errorf("%s: it has left %+v, %v", x.name, n, err)
		}
	}
	if r.check != nil {
		if err := r.check(x); err != nil {
			x.Errorf("%s: %v", x.name, err)
		}
	}
}

// TestRulesCoverAll: every exported function that takes a context is in the table, unless it doesn't use the cluster.
func TestRulesCoverAll(t *testing.T) {
	covered := strings.Fields("coord.WithPosition coord.Position coord.ReceivePosition coord.tree.SendPosition " +
		"fence.TokenOf fence.Memory.Pass fence.File.Pass coordprom.Histograms.Trace")
	for _, r := range rules {
		covered = append(covered, strings.Fields(r.covers)...)
	}
	for _, name := range append(ok(filepath.Glob("*.go"))(t), ok(filepath.Glob("*/*.go"))(t)...) {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		source := ok(os.ReadFile(name))(t)
		file := ok(parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution))(t)
		text := func(e ast.Expr) string { return string(source[e.Pos()-file.FileStart : e.End()-file.FileStart]) }
		for _, d := range file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || !f.Name.IsExported() || f.Type.Params.NumFields() == 0 || text(f.Type.Params.List[0].Type) != "context.Context" {
				continue
			}
			full := f.Name.Name
			if f.Recv != nil {
				receiver := strings.TrimPrefix(text(f.Recv.List[0].Type), "*")
				if !ast.IsExported(receiver) && receiver != "tree" {
					continue
				}
				full = receiver + "." + full
			}
			full = file.Name.Name + "." + full
			if !slices.Contains(covered, full) {
				t.Errorf("%s is in no rule", full)
			}
		}
	}
}

// TestRetryAfterDeadline: a call that is repeated at once neither finds nor loses what its abandoned attempt has taken.
func TestRetryAfterDeadline(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		s := w.Session()
		for what, take := range map[string]func(context.Context) (interface{ Context() context.Context }, error){
			"lock": func(ctx context.Context) (interface{ Context() context.Context }, error) {
				return lock.New(s, "x").TryLock(ctx)
			},
			"election": func(ctx context.Context) (interface{ Context() context.Context }, error) {
				return election.New(s, "x").Campaign(ctx)
			},
			"group": func(ctx context.Context) (interface{ Context() context.Context }, error) {
				return group.Join(ctx, s, "x", "me")
			},
		} {
			clustertest.Must(group.Join(w.Context(), s, "x", "another"))
			w.Cluster.Pause(0)
			ctx, cancel := context.WithTimeout(w.Context(), time.Second)
			if _, err := take(ctx); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%s, in the outage: %v", what, err)
			}
			cancel()
			time.AfterFunc(time.Second/10, func() { w.Cluster.Resume(0) })
			got, err := take(w.Context())
			time.Sleep(5 * time.Second)
			if err != nil || got.Context().Err() != nil {
				t.Errorf("%s: the retry has failed or was undone: %v", what, err)
			}
		}
	})
}

// TestValuesAreNotShared: a caller may change what it has passed and what it has got.
func TestValuesAreNotShared(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		s := w.Session()
		buffer := []byte("a")
		created := clustertest.Must(s.Create(ctx, "/a", buffer))
		txn := s.Txn().Set("/a", buffer).Create("/b", buffer).Get("/a").Get("/b")
		buffer[0] = 'x'
		res := clustertest.Must(txn.Commit(ctx))
		if got := fmt.Sprintf("%s%s%s", created.Data, res.Results[2].Data, res.Results[3].Data); got != "aaa" {
			t.Errorf("the data is %q", got)
		}

		r := clustertest.Must(discovery.Register(ctx, s, discovery.Instance{
			Service: "web", Address: "127.0.0.1", Port: 1, Tags: []string{"a"}, Meta: map[string]string{"k": "a"},
		}))
		b := discovery.NewBalancer(s, "web")
		defer b.Close()
		for range 2 {
			for _, x := range []discovery.Instance{r.Instance(), clustertest.Must(b.Pick(ctx))} {
				if x.Tags[0] != "a" || x.Meta["k"] != "a" {
					t.Errorf("the instance has %v and %v", x.Tags, x.Meta)
				}
				x.Tags[0], x.Meta["k"] = "x", "x"
			}
		}
	})
}

// TestSlowWatchEnds: a watch ends with its context, although more events are in its buffer.
func TestSlowWatchEnds(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, cancel := context.WithCancel(w.Context())
		defer cancel()
		n := clustertest.Must(w.Client.Create(ctx, "/a", nil))
		for event, err := range w.Client.Watch(ctx, "/a", coord.Since(n.Stat.Czxid-1)) {
			if err == nil && ctx.Err() != nil {
				t.Fatalf("after the end of the context: %v", event)
			}
			clustertest.Must(w.Client.Set(w.Context(), "/a", nil))
			time.Sleep(time.Second) // virtual
			cancel()
		}
	})
}

// TestCloseAfterStall: the client has given up a session that the restarted cluster keeps. Close ends it, also if the
// cluster returns only later.
func TestCloseAfterStall(t *testing.T) {
	for _, closeFirst := range []bool{false, true} {
		clustertest.Run(t, 1, func(w *clustertest.World) {
			ctx := w.Context()
			s := clustertest.Must(w.Client.Session(ctx, coord.TTL(time.Minute)))
			clustertest.Must(election.New(s, "boss").Campaign(ctx))
			w.Cluster.Kill(0)
			<-s.Context().Done()
			if closeFirst {
				clustertest.Must(0, s.Close(ctx))
			}
			w.Cluster.Restart(0)
			if closeFirst {
				time.Sleep(5 * time.Second) // virtual
			} else {
				if l := clustertest.Must(election.LeaderOf(ctx, w.Client, "boss")); l.Session != s.ID() {
					t.Fatal("the cluster hasn't kept the session, so the test would be useless")
				}
				clustertest.Must(0, s.Close(ctx))
			}
			if l := clustertest.Must(election.LeaderOf(ctx, w.Client, "boss")); l.Token != 0 {
				t.Errorf("closed first: %v; the leader is still %+v", closeFirst, l)
			}
		})
	}
}
