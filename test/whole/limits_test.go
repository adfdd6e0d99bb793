package whole

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/workload"
)

// The scenarios in this file have a healthy cluster, and a client at a limit.

func limitScenarios() []scenario {
	with := func(options ...string) func(*world) { return func(w *world) { w.options = options } }
	return []scenario{
		{"limit/watches", with("--max-subscriptions=3"), (*world).lockAtWatchLimit},
		{"limit/stuck-job", nil, (*world).stuckJob},
		{"limit/backlog", nil, (*world).backlog},
		{"limit/neighbours", with("--max-body-memory=2MiB"), (*world).slowNeighbours},
		{"limit/notifications", nil, (*world).burstOfNotifications},
		{"limit/large-value", with("--max-answer-memory=8MiB"), (*world).largeValue},
		{"limit/long-path", nil, (*world).longPath},
	}
}

// lockAtWatchLimit: a client that has used up its watches gets no lock, or learns of its loss.
func (w *world) lockAtWatchLimit() {
	ctx, cancel := context.WithTimeout(w.Context(), attemptTime)
	defer cancel()
	s, err := w.client(w.Machines).Session(ctx, coord.TTL(holderTTL))
	w.must("open a session", err)
	for i := range 3 {
		w.background(func(ctx context.Context) {
			for range s.Watch(ctx, fmt.Sprint("/watched-", i)) {
			}
		})
	}
	w.wait(time.Second)
	w.loseLock(ctx, s, w.client(w.Machines))
}

// stuckJob: a job that ignores its context loses its item, and the other slots of its worker go on, also in a new session.
func (w *world) stuckJob() {
	const jobTimeout, grace = 2 * time.Second, 5 * time.Second
	var done sync.Map
	release := make(chan struct{})
	defer close(release)
	c := w.client(w.Machines)
	w.keep("queue.Keep", func(ctx context.Context, k *coord.Keeper) error {
		return queue.Keep(ctx, k, "tasks", func(_ context.Context, item *queue.Item) error {
			if string(item.Data) == "stuck" && item.Attempts == 1 {
				<-release
			}
			done.Store(string(item.Data), true)
			return nil
		}, queue.Parallel(4), queue.JobTimeout(jobTimeout))
	})
	expectDone := func(data, what string) {
		_, err := queue.New(c, "tasks").Push(w.Context(), []byte(data))
		w.must("push an item", err)
		w.within(jobTimeout+grace+settleTime, what, func() bool {
			_, ok := done.Load(data)
			return ok
		})
	}
	expectDone("stuck", "the item of a job that is past its time limit gets another attempt")
	sessions, _ := w.leader().Request("GET", "/v1/sessions", "")
	worker := regexp.MustCompile(`"(s-[0-9a-f]+)"[^{}]*"worker"`).FindSubmatch(sessions)
	if worker == nil {
		w.must("find the worker's session", errors.New(string(sessions)))
	}
	w.mustRequest(w.leader(), "DELETE", "/v1/sessions/"+string(worker[1]), "")
	expectDone("healthy", "a worker with a stuck job goes on in a new session")
}

// backlog: workers with many slots do each item of a backlog in one attempt, although its data wouldn't fit into the stored
// results of their sessions.
func (w *world) backlog() {
	const items, size = 60, 16 << 10
	q := queue.New(w.client(w.Machines), "backlog")
	for range items {
		_, err := q.Push(w.Context(), make([]byte, size))
		w.must("push an item", err)
	}
	var done sync.Map
	for range 2 {
		w.keep("queue.Keep", func(ctx context.Context, k *coord.Keeper) error {
			return queue.Keep(ctx, k, "backlog", func(_ context.Context, item *queue.Item) error {
				if _, again := done.LoadOrStore(item.ID, true); again || item.Attempts != 1 || len(item.Data) != size {
					w.Violate("a job has got item %s with %d bytes in attempt %d; want it once, with %d bytes", item.ID, len(item.Data), item.Attempts, size)
				}
				return nil
			}, queue.Parallel(100))
		})
	}
	w.within(settleTime, "the workers have acknowledged all items", func() bool {
		info, err := q.Info(w.Context())
		return err == nil && info.Len+info.Failed == 0
	})
}

// zooKeeper connects a client of ZooKeeper to the first member. Its session outlasts the scenario without pings.
func (w *world) zooKeeper(from *host) *zkclient.Conn {
	conn, err := w.dialerAt(from)(w.Context(), "tcp", w.members[0].IP+workload.ZooKeeperPort)
	w.must("connect to the ZooKeeper port", err)
	w.cleanUp = append(w.cleanUp, func() { conn.Close() })
	c, err := zkclient.Connect(conn, zkclient.Session{Timeout: 40 * time.Second})
	w.must("open a ZooKeeper session", err)
	return c
}

func creationOf(path string, data []byte) []byte {
	return jute.AppendInt(jute.AppendACL(jute.AppendBuffer(jute.AppendString(nil, path), data), op.OpenACL), 0)
}

// callAll sends requests without waiting for responses, and expects all to succeed. It reads while it writes, as real clients do.
func callAll(c *zkclient.Conn, code jute.Opcode, bodies ...[]byte) error {
	for _, body := range bodies {
		c.Send(code, body)
	}
	flushed := make(chan error, 1)
	go func() { flushed <- c.Flush() }()
	for range bodies {
		reply, err := c.Receive()
		if err != nil {
			return err
		}
		if reply.Code != jute.OK {
			return fmt.Errorf("ZooKeeper's error %d", reply.Code)
		}
	}
	return <-flushed
}

// slowNeighbours: ZooKeeper clients with long pipelines that read slowly don't keep a client with the same address from writing.
func (w *world) slowNeighbours() {
	const limit = 3 * time.Second
	path := "/" + strings.Repeat("n", 200)
	neighbour := w.zooKeeper(w.proxy)
	w.must("create a node", callAll(neighbour, jute.OpCreate, creationOf(path, make([]byte, 2<<10))))
	for range 8 {
		c := w.zooKeeper(w.proxy)
		var pipeline []byte
		for xid := range int32(4000) {
			request := jute.AppendBool(jute.AppendString(jute.AppendInt(jute.AppendInt(nil, xid+1), jute.OpGetData), path), false)
			pipeline = jute.AppendBuffer(pipeline, request)
		}
		w.background(func(ctx context.Context) {
			var writer sync.WaitGroup
			defer writer.Wait()
			defer c.Close()
			writer.Go(func() { c.Write(pipeline) })
			for sleep(ctx, 20*time.Millisecond) {
				if _, err := c.Receive(); err != nil {
					return
				}
			}
		})
	}
	w.wait(2 * time.Second)
	neighbour.SetDeadline(time.Now().Add(limit))
	if err := callAll(neighbour, jute.OpCreate, creationOf("/neighbour", make([]byte, 200_000))); err != nil {
		w.Violate("beside slow ZooKeeper clients with the same address, a write hasn't succeeded within %v: %v", limit, err)
	}
}

// burstOfNotifications: a ZooKeeper client that keeps reading gets all notifications, however many come at once.
func (w *world) burstOfNotifications() {
	const nodes = 200
	dir := "/" + strings.Repeat("x", 55_000)
	creations := [][]byte{creationOf(dir, []byte("x"))}
	var reads, deletions [][]byte
	for i := range nodes {
		path := fmt.Sprint(dir, "/", i)
		creations = append(creations, creationOf(path, []byte("x")))
		reads = append(reads, jute.AppendBool(jute.AppendString(nil, path), true))
		deletions = append(deletions, jute.AppendInt(jute.AppendString(nil, path), -1))
	}
	far := w.newHost()
	job, watcher := w.zooKeeper(w.newHost()), w.zooKeeper(far)
	w.must("create nodes", callAll(job, jute.OpCreate, creations...))
	w.must("set watches", callAll(watcher, jute.OpExists, reads...))
	w.net.change(func() { far.link.LinkRate = 1 << 20 })
	w.background(func(context.Context) {
		if err := callAll(job, jute.OpDelete, deletions...); err != nil {
			w.Violate("a ZooKeeper client couldn't delete its nodes: %v", err)
		}
	})
	watcher.SetDeadline(time.Now().Add(30 * time.Second))
	for got := range nodes {
		if _, err := watcher.Receive(); err != nil {
			w.Violate("a ZooKeeper client that kept reading has got %d of %d notifications: %v", got, nodes, err)
			return
		}
	}
}

// expectFinal checks that a call on an idle cluster succeeds, or is refused at once and for good.
func (w *world) expectFinal(what string, call func(context.Context) error) {
	const limit = 5 * time.Second
	ctx, cancel := context.WithTimeout(w.Context(), limit)
	defer cancel()
	err := call(ctx)
	e, refused := errors.AsType[*op.Error](err)
	if err != nil && (ctx.Err() != nil || !refused || e.Code == op.Overloaded || e.Outcome == op.Unknown) {
		w.Violate("%s neither succeeded nor got a final refusal within %v: %s", what, limit, regexp.MustCompile(`x{20,}`).ReplaceAllString(err.Error(), "x…"))
	}
}

// expectUsable checks that a node which a member has accepted can be read, listed and deleted.
func (w *world) expectUsable(path, what string) {
	c := w.client(w.Machines)
	for _, route := range []string{"/v1/nodes" + path, "/v1/nodes" + op.Parent(path) + "?children"} {
		w.expectFinal("a read of "+what+" over HTTP", func(ctx context.Context) error {
			path, query, _ := strings.Cut(route, "?")
			values, _ := url.ParseQuery(query)
			_, err := c.Do(ctx, &coord.Request{Method: "GET", Path: path, Query: values})
			return err
		})
	}
	w.expectFinal("Get of "+what, func(ctx context.Context) error {
		_, err := c.Get(ctx, path)
		return err
	})
	w.expectFinal("Children of the parent of "+what, func(ctx context.Context) error {
		for _, err := range c.Children(ctx, op.Parent(path)) {
			if err != nil {
				return err
			}
		}
		return nil
	})
	w.expectFinal("Delete of "+what, func(ctx context.Context) error { return c.Delete(ctx, path) })
}

// largeValue: a value that is larger in base64 than a client's share of the memory for responses.
func (w *world) largeValue() {
	w.mustRequest(w.members[0], "PUT", "/v1/cluster/limits", `{"data_bytes":7340032}`)
	w.wait(time.Second)
	value := bytes.Repeat([]byte{0xff}, 6<<20+512<<10)
	w.must("store a large value", callAll(w.zooKeeper(w.newHost()), jute.OpCreate, creationOf("/big", nil), creationOf("/big/value", value)))
	w.expectUsable("/big/value", "a value of 6.5 MiB")
}

// longPath: a path that is longer than max-header-size.
func (w *world) longPath() {
	path := "/long/" + strings.Repeat("x", 60_000)
	w.must("create a long path", callAll(w.zooKeeper(w.newHost()), jute.OpCreate, creationOf("/long", nil), creationOf(path, []byte("x"))))
	w.expectUsable(path, "a path of 60,000 bytes")
}
