package whole

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/barrier"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/group"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/once"
	"github.com/coord-kv/coord/coord/queue"
)

// teamRows are the rows of TestTeamFinishes. Each takes a grant, and returns what ends it. Commands
// use the Go client or these routes.
var teamRows = []struct {
	name  string
	begin func(*team) step
}{
	{"go: lock", passLock(func(s *coord.Session, n string) *lock.Mutex { return lock.New(s, n) })},
	{"go: minimum hold", passLock(func(s *coord.Session, n string) *lock.Mutex { return lock.New(s, n, lock.AtLeast(time.Second)) })},
	{"go: lock delay", passLock(func(s *coord.Session, n string) *lock.Mutex { return lock.New(s, n, lock.Delay(time.Minute)) })},
	{"go: semaphore", passLock(func(s *coord.Session, n string) *lock.Mutex { return lock.NewSemaphore(s, n, 1) })},
	{"go: election", func(x *team) step {
		name := x.name("elections")
		term := need(election.New(x.session(), name).Campaign(x.Context()))(x)
		next := election.New(x.session(), name)
		return inOrder(term.Resign, x.inBackground(func(ctx context.Context) error {
			return next.Run(ctx, func(context.Context, *election.Term) error { return nil })
		}))
	}},
	{"go: run", func(x *team) step {
		run := need(once.New(x.session(), x.name("once"), time.Hour).Begin(x.Context()))(x)
		return func(ctx context.Context) error { return run.End(ctx, "sent") }
	}},
	{"go: ack", settleItem(5, (*queue.Item).Ack)},
	{"go: return", settleItem(5, (*queue.Item).Return)},
	{"go: fail", settleItem(5, failItem)},
	{"go: fail for the last time", settleItem(1, failItem)},
	{"go: group", func(x *team) step { return need(group.Join(x.Context(), x.session(), x.name("groups"), "a"))(x).Leave }},
	{"go: instance after an update", func(x *team) step {
		instance := discovery.Instance{Service: x.name("services"), ID: "a", Address: serviceIP, Port: 80}
		r := need(discovery.Register(x.Context(), x.session(), instance))(x)
		return inOrder(briefly(func(ctx context.Context) { r.SetStatus(ctx, discovery.Warning) }), r.Close)
	}},
	{"go: double barrier", func(x *team) step {
		name := x.name("double-barriers")
		one, other := barrier.NewDouble(x.session(), name, 2), barrier.NewDouble(x.session(), name, 2)
		x.must("enter", inOrder(one.Enter, x.inBackground(other.Enter))(x.Context()))
		return inOrder(one.Leave, x.inBackground(other.Leave))
	}},
	{"go: ephemeral node and session", func(x *team) step {
		s := x.session()
		need(s.Create(x.Context(), "/shop/go", nil, coord.Ephemeral()))(x)
		return inOrder(func(ctx context.Context) error { return s.Delete(ctx, "/shop/go") }, s.Close)
	}},
	{"go: release behind other acquisitions", releaseBehind},
	{"go: worker", stopWorker},

	{"http: lock", overHTTP("locks", "POST /v1/locks/NAME?ttl=1h", "POST RENEW",
		`POST /v1/txn {"checks":[{"op":"holder","dir":"NAME","token":"TOKEN"}]}`, "DELETE RELEASE")},
	{"http: a holder and a waiter hang up", func(x *team) step {
		path := "/v1/locks/" + x.name("locks") + "?ttl=1h&wait=10m"
		var steps []step
		for range 2 {
			hangUp := x.background(func(ctx context.Context) { x.request("POST", path+"&hold")(ctx) })
			x.wait(100 * time.Millisecond)
			steps = append(steps, briefly(func(context.Context) { hangUp() }))
		}
		return inOrder(steps[1], steps[0], x.inBackground(x.request("POST", path)))
	}},
	{"http: minimum hold and delay", overHTTP("locks", "POST /v1/locks/NAME?ttl=1h&at_least=1s&delay=1s", "DELETE RELEASE")},
	{"http: semaphore", overHTTP("locks", "POST /v1/locks/NAME?ttl=1h&limit=2", "POST RENEW", "DELETE RELEASE")},
	{"http: election", overHTTP("elections", "POST /v1/elections/NAME?ttl=1h", "POST RENEW",
		`POST /v1/txn {"checks":[{"op":"term","dir":"NAME","token":"TOKEN"}]}`, "DELETE RELEASE")},
	{"http: run", overHTTP("once", "POST /v1/once/NAME?every=1h&ttl=1h", "PUT RENEW", "POST RELEASE")},
	{"http: failed run", overHTTP("once", "POST /v1/once/NAME?every=1h&ttl=1h", "POST /v1/once/NAME/fail")},
	{"http: ack", overHTTP("queues", receiveItem, "PUT RENEW", "DELETE /v1/queues/NAME/items/ID?token=TOKEN")},
	{"http: return", overHTTP("queues", receiveItem, "POST /v1/queues/NAME/items/ID/return?token=TOKEN")},
	{"http: fail", overHTTP("queues", receiveItem, "POST /v1/queues/NAME/items/ID/fail?token=TOKEN")},
	{"http: release", overHTTP("queues", receiveItem, `PATCH /v1/leases/LEASE {"ttl":"1h"}`, "POST RELEASE")},
	{"http: group", overHTTP("groups", joinGroup, "PUT RENEW", "DELETE RELEASE")},
	{"http: ephemeral node", overHTTP("groups", joinGroup, "DELETE /v1/nodes/groups/NAME/a")},
	{"http: lease", overHTTP("groups", joinGroup, "DELETE /v1/leases/LEASE")},
	{"http: session", overHTTP("groups", joinGroup, "DELETE /v1/sessions/LEASE")},
	{"http: double barrier", overHTTP("double-barriers", "POST /v1/barriers/NAME/enter?count=1&ttl=1h", "POST /v1/barriers/NAME/leave")},
	{"http: instance", overHTTP("services",
		`PUT /v1/services/NAME/instances/a {"ttl":"1h","port":80,"address":"`+serviceIP+`"}`, "PUT RENEW", "DELETE RELEASE")},

	{"websocket: lock", overSocket("locks", "lock", "unlock")},
	{"websocket: election", overSocket("elections", "campaign", "resign")},
	{"websocket: instance", overSocket("services", "register", "deregister")},
	{"websocket: a response after a reconnect", func(x *team) step {
		s, write := x.socket(), message{"op": "set", "path": "/shop", "data": "", "seq": 1}
		x.must("write", tell(s, write))
		return func(context.Context) error {
			s.socket.Close()
			return tell(s, write)
		}
	}},
}

const (
	receiveItem = "POST /v1/queues/NAME/receive?ttl=1h"
	joinGroup   = "PUT /v1/groups/NAME/members/a?ttl=1h"
)

// briefly returns a step that tries new work, and gives up.
func briefly(try func(context.Context)) step {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		try(ctx)
		return nil
	}
}

// passLock has a holder, a waiter that gives up, and one that gets the lock.
func passLock(mutex func(*coord.Session, string) *lock.Mutex) func(*team) step {
	return func(x *team) step {
		name := x.name("locks")
		held := need(mutex(x.session(), name).Lock(x.Context()))(x)
		impatient := mutex(x.session(), name)
		giveUp := x.background(func(ctx context.Context) { impatient.Lock(ctx) })
		return inOrder(briefly(func(context.Context) { giveUp() }), held.Unlock, x.awaitLock(mutex(x.session(), name)))
	}
}

func failItem(item *queue.Item, ctx context.Context) error { return item.Fail(ctx, "no mail server") }

func settleItem(attempts int64, end func(*queue.Item, context.Context) error) func(*team) step {
	return func(x *team) step {
		q := queue.New(x.session(), x.name("queues"))
		x.must("configure", q.Configure(x.Context(), queue.Limits{Attempts: attempts}))
		need(q.Push(x.Context(), make([]byte, 50_000)))(x)
		item := need(q.Receive(x.Context()))(x)
		return func(ctx context.Context) error { return end(item, ctx) }
	}
}

// releaseBehind ends a lock and its session after acquisitions of which one is still wanted.
func releaseBehind(x *team) step {
	s := x.session()
	held := need(lock.New(s, x.name("locks")).Lock(x.Context()))(x)
	other := lock.New(s, x.name("locks"))
	return inOrder(
		briefly(func(ctx context.Context) { other.Lock(ctx) }),
		briefly(func(ctx context.Context) { election.New(s, x.name("elections")).Campaign(ctx) }),
		briefly(func(ctx context.Context) { queue.New(s, x.name("queues")).Receive(ctx) }),
		briefly(func(ctx context.Context) { group.Join(ctx, s, x.name("groups"), "a") }),
		briefly(func(ctx context.Context) { once.New(s, x.name("once"), time.Hour).Begin(ctx) }),
		briefly(func(ctx context.Context) { barrier.NewDouble(s, x.name("double-barriers"), 2).Enter(ctx) }),
		briefly(func(ctx context.Context) {
			x.awaitLock(other)
			<-ctx.Done()
		}),
		held.Unlock, s.Close,
	)
}

// stopWorker has four jobs. Two finish while the worker asks for more, one finishes while it
// drains, and one is cut short.
func stopWorker(x *team) step {
	c, name := x.goClient(coord.WithToken(x.token)), x.name("queues")
	q := queue.New(c, name)
	for range 10 {
		need(q.Push(x.Context(), nil))(x)
	}

	finish := make(chan bool, 3)
	job := func(ctx context.Context, _ *queue.Item) error {
		select {
		case <-finish:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	stop := x.background(func(ctx context.Context) {
		queue.Keep(ctx, c.Keeper(nil), name, job, queue.Parallel(4), queue.Drain(time.Second))
	})

	return func(ctx context.Context) error {
		for range 2 {
			finish <- true
			time.Sleep(time.Second)
		}
		if info, err := q.Info(ctx); info.Len != 8 {
			return fmt.Errorf("%+v, %v after 2 of 10 jobs", info, err)
		}

		time.AfterFunc(900*time.Millisecond, func() { finish <- true })
		stop()
		left := 0
		for item, err := range q.Items(ctx) {
			if err != nil || item.Attempts > 0 {
				return fmt.Errorf("%+v, %v after the stop", item, err)
			}
			left++
		}
		if left != 7 {
			return fmt.Errorf("%d items after 3 of 10 jobs", left)
		}
		return nil
	}
}

// overHTTP takes requests as "METHOD PATH BODY". The libraries for Python and Node.js send the
// check before a release, and the PATCH.
func overHTTP(dir, acquire string, ends ...string) func(*team) step {
	return func(x *team) step {
		name := x.name(dir)
		if dir == "queues" {
			x.must("push", x.call(x.Context(), nil, "POST", "/v1/queues/"+name+"/items", "job"))
		}

		var g struct {
			holding
			ID, Token, Term, Renew, Release string
			Lease                           holding
		}
		send := func(ctx context.Context, request string, answer any, header ...string) error {
			if g.Term != "" {
				g.Token = g.Term
			}
			fill := strings.NewReplacer("NAME", name, "ID", g.ID, "TOKEN", g.Token, "RENEW", g.Renew, "RELEASE", g.Release, "LEASE", g.Session)
			words := append(strings.Fields(fill.Replace(request)), "")
			return x.call(ctx, answer, words[0], words[1], words[2], header...)
		}
		x.must(acquire, send(x.Context(), acquire, &g))
		if g.Secret == "" {
			g.Secret = g.Lease.Secret
		}

		return func(ctx context.Context) (err error) {
			for _, request := range ends {
				err = errors.Join(err, send(ctx, request, nil, g.header()...))
			}
			return err
		}
	}
}

func (x *team) socket() *wsSession {
	p := &tenant{contract: &contract{world: x.world, ttl: time.Minute}}
	return &wsSession{tenant: p, dial: x.dialerAt(x.office), credentials: x.token}
}

func tell(s *wsSession, request message) error {
	if _, r := s.ask(request, 0); !r.ok() {
		return fmt.Errorf("%v: %s", request, r.text)
	}
	return nil
}

// overSocket resumes the session on a new connection, and asks for its grant again before the end.
func overSocket(dir, acquire, release string) func(*team) step {
	return func(x *team) step {
		s, name := x.socket(), x.name(dir)
		begin, end := message{"op": acquire, "name": name}, message{"op": release, "name": name}
		if dir == "services" {
			begin = message{"op": acquire, "service": name, "instance": "a", "address": serviceIP, "port": 80}
			end = message{"op": release, "service": name, "instance": "a"}
		}
		x.must(acquire, tell(s, begin))

		return func(context.Context) error {
			s.socket.Close()
			return errors.Join(tell(s, begin), tell(s, end))
		}
	}
}
