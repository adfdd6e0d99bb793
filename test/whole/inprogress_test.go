package whole

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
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
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/workload"
)

// The work that is in progress when a cell of full_test.go reaches its limit.

// port is a way to use the cluster.
type port struct {
	name       string
	activities []activity
	work       func(context.Context, *cell) error // starts a worker, and returns when the queue "shop-jobs" is empty
}

// activity begins in a healthy cluster, and returns what finishes it.
type activity struct {
	name  string
	begin func(*cell) (finish step)
}

type step = func(context.Context) error

var ports = []port{
	{"go", []activity{
		{"a lock passes on", goLock(func(s *coord.Session) *lock.Mutex { return lock.New(s, "nightly") })},
		{"a reader passes on", goLock(func(s *coord.Session) *lock.Mutex { return &lock.NewRW(s, "table").Mutex })},
		{"a semaphore passes on", goLock(func(s *coord.Session) *lock.Mutex { return lock.NewSemaphore(s, "pool", 1) })},
		{"a minimum hold passes on", goLock(func(s *coord.Session) *lock.Mutex { return lock.New(s, "cron", lock.AtLeast(time.Second)) })},
		{"a lock is broken", goBreak},
		{"a leader resigns", goElection},
		{"a run ends", goOnce},
		{"a latch and a barrier open", goBarriers},
		{"a member and an instance leave", goMembers},
		{"a waiting consumer gets a returned item", goConsumer},
	}, goWorker},
	{"http", []activity{
		{"a lock passes on", httpHandOver("/v1/locks/nightly", "", "")},
		{"a semaphore passes on", httpHandOver("/v1/locks/pool", "&limit=1", "")},
		{"a lock is broken", httpHandOver("/v1/locks/stuck", "", "?force")},
		{"a leader resigns", httpHandOver("/v1/elections/boss", "&value="+strings.Repeat("v", 3000), "")},
		{"a run ends", httpOnce},
		{"a latch opens", httpLatch},
		{"a barrier opens", httpBarriers},
		{"a member and an instance leave", httpMembers},
	}, httpWorker},
	{"zookeeper", []activity{
		{"a lock passes on", zooKeeperLock},
		{"kazoo's queue is worked off", zooKeeperQueue("/kazoo", "entries", "entry-100-", "taken")},
		{"Curator's queue is worked off", zooKeeperQueue("/curator", "queue", "queue-", "locks")},
	}, func(ctx context.Context, c *cell) error {
		return c.consume(ctx, "/queues/shop-jobs", "items", "claims")
	}},
}

// inBackground starts a step that waits. The result returns its error.
func (c *cell) inBackground(waiting step) step {
	done := make(chan error, 1)
	c.background(func(ctx context.Context) { done <- waiting(ctx) })
	return func(ctx context.Context) error {
		select {
		case err := <-done:
			return labelled("the waiter", err)
		case <-ctx.Done():
			return errors.New("the waiter still waits")
		}
	}
}

// inOrder returns a step that ends at the first error.
func inOrder(steps ...step) step {
	return func(ctx context.Context) error {
		for _, s := range steps {
			if err := s(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

// refill is a step between two others, so that the second doesn't just use the room that the first has freed.
func (c *cell) refill(context.Context) error {
	c.fill()
	return nil
}

// The Go client.

func (c *cell) session() *coord.Session {
	s, err := c.goClient().Session(c.Context())
	c.must("open a session", err)
	return s
}

func goLock(mutex func(*coord.Session) *lock.Mutex) func(*cell) step {
	return func(c *cell) step {
		held, err := mutex(c.session()).Lock(c.Context())
		c.must("take a lock", err)
		return inOrder(held.Unlock, c.awaitLock(mutex(c.session())))
	}
}

func (c *cell) awaitLock(m *lock.Mutex) step {
	return c.inBackground(func(ctx context.Context) error {
		return m.Do(ctx, func(context.Context, coord.Token) error { return nil })
	})
}

func goBreak(c *cell) step {
	held, err := lock.New(c.session(), "stuck").Lock(c.Context())
	c.must("take a lock", err)
	force := func(ctx context.Context) error {
		return lock.Break(ctx, c.operator, "stuck", held.Token().Zxid, "operator")
	}
	return inOrder(force, c.awaitLock(lock.New(c.session(), "stuck")))
}

func goElection(c *cell) step {
	term, err := election.New(c.session(), "boss").Campaign(c.Context())
	c.must("win an election", err)
	next := election.New(c.session(), "boss", election.Value(strings.Repeat("v", 3000)))
	return inOrder(term.Resign, c.inBackground(func(ctx context.Context) error {
		return next.Run(ctx, func(context.Context, *election.Term) error { return nil })
	}))
}

func goOnce(c *cell) step {
	run, err := once.New(c.session(), "report", time.Hour).Begin(c.Context())
	c.must("begin a run", err)
	return func(ctx context.Context) error { return run.End(ctx, "sent to all subscribers") }
}

func goBarriers(c *cell) step {
	s := c.session()
	latch, gate := barrier.NewLatch(s, "loaded"), barrier.New(s, "upgrade")
	c.must("set a latch", latch.Set(c.Context(), 1))
	c.must("close a barrier", gate.Close(c.Context()))
	one, other := barrier.NewDouble(s, "phase", 2), barrier.NewDouble(c.session(), "phase", 2)
	entered := c.inBackground(other.Enter)
	c.must("enter a double barrier", inOrder(one.Enter, entered)(c.Context()))
	count := func(ctx context.Context) error {
		_, err := latch.CountDown(ctx, "shard-1")
		return err
	}
	return inOrder(count, c.inBackground(latch.Wait), gate.Lift, c.inBackground(gate.Wait), c.refill, one.Leave, c.inBackground(other.Leave))
}

func goMembers(c *cell) step {
	s := c.session()
	joined, err := group.Join(c.Context(), s, "crew", "one")
	c.must("join a group", err)
	instance, err := discovery.Register(c.Context(), s, discovery.Instance{Service: "web", ID: "one", Address: serviceIP, Port: 80})
	c.must("register an instance", err)
	stayed := func(context.Context) error {
		return errors.Join(context.Cause(joined.Context()), context.Cause(instance.Context()))
	}
	return inOrder(stayed, joined.Leave, instance.Close)
}

func goConsumer(c *cell) step {
	first, second := queue.New(c.session(), "mail"), queue.New(c.session(), "mail")
	_, err := first.Push(c.Context(), []byte("letter"))
	c.must("push an item", err)
	item, err := first.Receive(c.Context())
	c.must("receive an item", err)
	fail := func(ctx context.Context) error { return item.Fail(ctx, "the mail server is down") }
	return inOrder(fail, c.refill, c.inBackground(func(ctx context.Context) error {
		return second.Do(ctx, func(context.Context, *queue.Item) error { return nil })
	}))
}

func goWorker(ctx context.Context, c *cell) error {
	var last error
	k := c.goClient().Keeper(func(gap error) { last = gap })
	stop := c.background(func(ctx context.Context) {
		err := queue.Keep(ctx, k, "shop-jobs", func(_ context.Context, item *queue.Item) error {
			if string(item.Data) == poison {
				return errors.New("the job fails")
			}
			return nil
		}, queue.Parallel(4))
		if ctx.Err() == nil {
			last = err
		}
	})
	emptied := soon(ctx, func() bool {
		info, err := queue.New(c.operator, "shop-jobs").Info(ctx)
		return err == nil && info.Len == 0
	})
	stop()
	if !emptied {
		return fmt.Errorf("the queue isn't empty; the worker's last error: %v", last)
	}
	return nil
}

// HTTP.

// call sends a request to the first member, and decodes the response into answer, which may be nil.
func (c *cell) call(ctx context.Context, answer any, method, path, body string, header ...string) error {
	resp, err := workload.Send(ctx, c.web, method, c.URL(c.Machines[0])+path, body, header...)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return err
	case resp.StatusCode >= 300:
		var problem struct{ Code, Detail string }
		err := json.Unmarshal(text, &problem)
		code, _ := op.CodeOf(problem.Code)
		return errors.Join(fmt.Errorf("%s %.60s: %w", method, path, &op.Error{Code: code, Detail: problem.Detail}), err)
	case answer == nil || len(text) == 0:
		return nil
	}
	return json.Unmarshal(text, answer)
}

// request returns a step that calls the first member.
func (c *cell) request(method, path string, header ...string) step {
	return func(ctx context.Context) error { return c.call(ctx, nil, method, path, "", header...) }
}

// holding is the session that a member has opened for a request.
type holding struct{ Session, Secret string }

func (l *holding) header() []string {
	return []string{"Coord-Session", l.Session, "Coord-Session-Secret", l.Secret}
}

// httpHandOver has a holder and a waiter. With force, the holder's grant ends without its lease.
func httpHandOver(path, options, force string) func(*cell) step {
	return func(c *cell) step {
		var holder holding
		c.must("hold "+path, c.call(c.Context(), &holder, "POST", path+"?ttl=1h"+options, ""))
		end := c.request("DELETE", path, holder.header()...)
		if force != "" {
			end = c.request("DELETE", path+force)
		}
		return inOrder(end, c.inBackground(func(ctx context.Context) error {
			var next holding
			if err := c.call(ctx, &next, "POST", path+"?ttl=1h&wait=10m"+options, ""); err != nil {
				return err
			}
			return c.call(ctx, nil, "DELETE", path, "", next.header()...)
		}))
	}
}

func httpOnce(c *cell) step {
	var run holding
	c.must("begin a run", c.call(c.Context(), &run, "POST", "/v1/once/report?every=1h&ttl=1h", ""))
	return c.request("POST", "/v1/once/report/end?status=sent", run.header()...)
}

func httpLatch(c *cell) step {
	c.must("set a latch", c.request("PUT", "/v1/latches/loaded?count=1")(c.Context()))
	return inOrder(c.request("POST", "/v1/latches/loaded?id=shard-1"), c.inBackground(c.request("GET", "/v1/latches/loaded?wait=10m")))
}

func httpBarriers(c *cell) step {
	const gate, double = "/v1/barriers/upgrade", "/v1/barriers/phase"
	c.must("close a barrier", c.request("PUT", gate)(c.Context()))
	lifted := c.inBackground(c.request("GET", gate+"?wait=10m"))
	var one, other holding
	enter := func(member *holding) step {
		return func(ctx context.Context) error {
			return c.call(ctx, member, "POST", double+"/enter?count=2&ttl=1h", "")
		}
	}
	c.must("enter a double barrier", inOrder(enter(&one), c.inBackground(enter(&other)))(c.Context()))
	left := c.inBackground(c.request("POST", double+"/leave?wait=10m", other.header()...))
	return inOrder(c.request("DELETE", gate), lifted, c.refill, c.request("POST", double+"/leave", one.header()...), left)
}

func httpMembers(c *cell) step {
	const member, instance = "/v1/groups/crew/members/one", "/v1/services/web/instances/one"
	var joined holding
	c.must("join a group", c.call(c.Context(), &joined, "PUT", member+"?ttl=1h", ""))
	c.must("register an instance", c.call(c.Context(), nil, "PUT", instance, `{"address":"`+serviceIP+`","port":80}`, joined.header()...))
	return inOrder(
		c.request("GET", "/v1/groups/crew"), c.request("GET", instance),
		c.request("DELETE", instance, joined.header()...), c.refill, c.request("DELETE", member, joined.header()...),
	)
}

// httpWorker has a lease for each item.
func httpWorker(ctx context.Context, c *cell) error {
	for {
		var item struct{ ID, Token, Data, Ack string }
		if err := c.call(ctx, &item, "POST", "/v1/queues/shop-jobs/receive?wait=1s", ""); err != nil || item.Ack == "" {
			return err
		}
		end := c.request("DELETE", item.Ack)
		if item.Data == poison {
			end = c.request("POST", strings.Replace(item.Ack, "?", "/fail?reason="+url.QueryEscape("the job fails")+"&", 1))
		}
		if err := end(ctx); err != nil {
			return err
		}
	}
}

// The ZooKeeper port.

// zooKeeperClient is a session that pings, so that it outlasts a cell. One goroutine at a time has its connection.
type zooKeeperClient chan *zkclient.Conn

func (c *cell) connect(ctx context.Context) (zooKeeperClient, error) {
	raw, err := c.dialerAt(c.office)(ctx, "tcp", c.members[0].IP+workload.ZooKeeperPort)
	if err != nil {
		return nil, err
	}
	conn, err := zkclient.Connect(raw, zkclient.Session{Timeout: 20 * time.Second})
	if err != nil {
		return nil, labelled("open a session", err)
	}
	z := make(zooKeeperClient, 1)
	z <- conn
	c.background(func(ctx context.Context) {
		defer raw.Close()
		for sleep(ctx, 5*time.Second) {
			z.call(jute.OpPing, nil) // the next request shows whether the session has lasted
		}
	})
	return z, nil
}

func (z zooKeeperClient) call(o jute.Opcode, body []byte, expected ...jute.Code) (*jute.Reader, error) {
	conn := <-z
	defer func() { z <- conn }()
	reply, _, err := conn.Call(o, body)
	if err == nil && reply.Code != jute.OK && !slices.Contains(expected, reply.Code) {
		err = fmt.Errorf("ZooKeeper's error %d", reply.Code)
	}
	return reply.Body, labelled(o.String(), err)
}

// The flags of a create.
const (
	ephemeral  = 1
	sequential = 2
)

func (z zooKeeperClient) create(path string, flags int32) (string, error) {
	body := jute.AppendACL(jute.AppendBuffer(jute.AppendString(nil, path), []byte("worker-1")), op.OpenACL)
	reply, err := z.call(jute.OpCreate, jute.AppendInt(body, flags))
	if err != nil {
		return "", err
	}
	return reply.String(), nil
}

// ensure creates directories unless they exist, as Curator does whenever a recipe starts.
func (z zooKeeperClient) ensure(dirs ...string) error {
	for _, dir := range dirs {
		if _, err := z.call(jute.OpCreate, creationOf(dir, nil), jute.NodeExists); err != nil {
			return err
		}
	}
	return nil
}

func (z zooKeeperClient) delete(path string) error {
	_, err := z.call(jute.OpDelete, jute.AppendInt(jute.AppendString(nil, path), -1))
	return err
}

func (z zooKeeperClient) children(dir string) (names []string, err error) {
	reply, err := z.call(jute.OpGetChildren, jute.AppendBool(jute.AppendString(nil, dir), false))
	if err != nil {
		return nil, err
	}
	for range reply.Int() {
		names = append(names, reply.String())
	}
	return names, reply.Err()
}

// zooKeeperLock passes a lock from a ZooKeeper client to a Go client.
func zooKeeperLock(c *cell) step {
	z, err := c.connect(c.Context())
	c.must("connect", err)
	c.must("create a directory", z.ensure("/locks", "/locks/shared"))
	node, err := z.create("/locks/shared/_c_0a1b2c3d-0000-4000-8000-000000000001-lock-", ephemeral|sequential)
	c.must("take a lock", err)
	return inOrder(func(context.Context) error { return z.delete(node) }, c.awaitLock(lock.New(c.session(), "shared")))
}

func zooKeeperQueue(dir, items, prefix, claims string) func(*cell) step {
	return func(c *cell) step {
		z, err := c.connect(c.Context())
		c.must("connect", err)
		c.must("create directories", z.ensure(dir, dir+"/"+items, dir+"/"+claims))
		_, err = z.create(dir+"/"+items+"/"+prefix, sequential)
		c.must("add an item", err)
		return func(ctx context.Context) error { return c.consume(ctx, dir, items, claims) }
	}
}

// consume works off a queue in a new session. Like kazoo and Curator, it claims an item with an ephemeral node of the same name.
func (c *cell) consume(ctx context.Context, dir, items, claims string) error {
	items, claims = dir+"/"+items, dir+"/"+claims
	z, err := c.connect(ctx)
	if err == nil {
		err = z.ensure(items, claims)
	}
	if err != nil {
		return err
	}
	names, err := z.children(items)
	for _, name := range names {
		if _, err := z.create(claims+"/"+name, ephemeral); err != nil {
			return err
		}
		if err := errors.Join(z.delete(items+"/"+name), z.delete(claims+"/"+name)); err != nil {
			return err
		}
	}
	return err
}
