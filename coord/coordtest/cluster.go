package coordtest

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/op"
)

// Cluster is a cluster in the process of a test. Members are numbered from 0. The methods are safe for concurrent use,
// except those that change the same member. If the cluster itself fails, so does the test.
type Cluster struct {
	t       testing.TB
	cfg     config
	net     *network
	members []*node
	login   []coord.Option // for all clients
	voters  int            // the first members; the others are observers
}

type config struct {
	memory    bool
	log       *slog.Logger
	observers int
	disk      func(member int, under vfs.FS) vfs.FS // wraps a member's disk, in the tests of this package; may be nil
}

// Option is an option of a Cluster.
type Option func(*config)

// InMemory connects members and clients by pipes instead of loopback sockets, so that they can run in a bubble of
// testing/synctest, on virtual time. Only clients with the cluster's Dialer can reach such members.
func InMemory() Option { return func(c *config) { c.memory = true } }

// Logger sets the logger of the members. By default, they don't log.
func Logger(l *slog.Logger) Option { return func(c *config) { c.log = l } }

// readyLimit is the maximum time until a member serves. It is long because the machine may be very slow.
const readyLimit = 2 * time.Minute

// Start starts a cluster of 1 or 3 members, and waits until all of them serve. The cluster stops at the end of the
// test.
func Start(t testing.TB, members int, opts ...Option) *Cluster {
	t.Helper()
	if members != 1 && members != 3 {
		t.Fatalf("coordtest: a cluster of %d members; it can have 1 or 3", members)
	}
	c := &Cluster{t: t, voters: members, cfg: config{log: slog.New(slog.DiscardHandler)}}
	for _, o := range opts {
		o(&c.cfg)
	}
	c.net = newNetwork(c.cfg.memory)
	var accepting sync.WaitGroup
	t.Cleanup(func() {
		c.stop()
		accepting.Wait()
	})
	for i := range members + c.cfg.observers {
		n := &node{c: c, index: i, name: fmt.Sprintf("n%d", i+1), fs: vfs.NewMem(), manifest: storage.NewMemManifest()}
		n.clients, n.peers = c.listen(i, true), c.listen(i, false)
		accepting.Go(n.clients.serve)
		accepting.Go(n.peers.serve)
		c.members = append(c.members, n)
	}
	for _, n := range c.members[:members] {
		n.start()
	}
	for i := range members {
		c.awaitReady(i)
	}
	for _, n := range c.members[members:] {
		c.addObserver(n)
	}

	// Only internal/clustertest has this method. An Option would be part of the public API.
	if t, ok := t.(interface {
		Administer(*member.Member) coord.Option
	}); ok {
		c.login = append(c.login, t.Administer(c.anyRunning()))
	}
	return c
}

func (c *Cluster) listen(owner int, client bool) *port {
	p, err := c.net.listen(owner, client)
	if err != nil {
		c.t.Fatalf("coordtest: %v", err)
	}
	return p
}

func (c *Cluster) stop() {
	for _, n := range c.members {
		n.kill()
		n.clients.close()
		n.peers.close()
	}
}

// Endpoints returns the URLs of all members, in order.
func (c *Cluster) Endpoints() []string {
	var urls []string
	for _, n := range c.members {
		urls = append(urls, n.url())
	}
	return urls
}

// Dialer returns a dialer for coord.WithDialer. A client needs it to reach members that are InMemory, and for
// PauseSession. Clients that Client returns already use it.
func (c *Cluster) Dialer() func(ctx context.Context, network, addr string) (net.Conn, error) {
	return c.net.dialClient
}

// Client returns a client of the cluster, which is closed at the end of the test.
func (c *Cluster) Client(t testing.TB, opts ...coord.Option) *coord.Client {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), readyLimit)
	defer cancel()
	all := []coord.Option{coord.WithEndpoints(c.Endpoints()...), coord.WithDialer(c.Dialer()), coord.WithLogger(c.cfg.log)}
	client, err := coord.Dial(ctx, slices.Concat(all, c.login, opts)...)
	if err != nil {
		t.Fatalf("coordtest: %v", err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// Kill stops a member abruptly, like kill -9. Data that it has written stays on its disk.
func (c *Cluster) Kill(i int) { c.members[i].kill() }

// Restart starts a killed member again, at the same addresses. If a majority is running, it waits until the member
// serves.
func (c *Cluster) Restart(i int) {
	c.t.Helper()
	c.members[i].start()
	if c.running() > c.voters/2 {
		c.awaitReady(i)
	}
}

// running returns the number of voters that run.
func (c *Cluster) running() (n int) {
	for _, m := range c.members[:c.voters] {
		if m.process() != nil {
			n++
		}
	}
	return n
}

// Pause stops all network traffic of a member, as if its machine were suspended. Connections stay open, and Resume
// delivers what was sent in the meantime.
func (c *Cluster) Pause(i int) { c.net.change(func() { c.net.paused[i] = true }) }

// Resume ends Pause.
func (c *Cluster) Resume(i int) { c.net.change(func() { delete(c.net.paused, i) }) }

// Partition disconnects a member from the other members. Clients can still reach it.
func (c *Cluster) Partition(i int) { c.net.change(func() { c.net.cutOff[i] = true }) }

// Heal ends all partitions.
func (c *Cluster) Heal() { c.net.change(func() { clear(c.net.cutOff) }) }

// PauseSession stops all network traffic of the session with this id, as if the client's machine were suspended. The
// session is suspended, and expires after its timeout. The client must use the cluster's Dialer.
func (c *Cluster) PauseSession(id string) { c.net.change(func() { c.net.stopped[id] = true }) }

// ResumeSession ends PauseSession.
func (c *Cluster) ResumeSession(id string) { c.net.change(func() { delete(c.net.stopped, id) }) }

// ExpireSession ends the session with this id at once, as if it had timed out.
func (c *Cluster) ExpireSession(id string) {
	c.t.Helper()
	var n op.SessionID
	if err := n.UnmarshalText([]byte(id)); err != nil {
		c.t.Fatalf("coordtest: %v", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), readyLimit)
	defer cancel()
	req := &op.Request{Op: &op.CloseSession{Session: n, Killed: true}, Auth: []op.Identity{{Scheme: "super"}}}
	for ctx.Err() == nil {
		m := c.anyRunning()
		if m == nil {
			c.t.Fatal("coordtest: can't end the session, because all members are down")
		}
		err := m.Do(ctx, req).Err
		if err == nil || err.Code == op.SessionExpired || err.Code == op.NoSession {
			return
		}
		time.Sleep(pollEvery) // there may be no leader at the moment
	}
	c.t.Fatalf("coordtest: couldn't end the session %s in time", id)
}

func (c *Cluster) anyRunning() *member.Member {
	for _, n := range c.members {
		if l := n.process(); l != nil {
			return l.m
		}
	}
	return nil
}

// Leader returns the leader, and waits until there is one.
func (c *Cluster) Leader() int {
	c.t.Helper()
	found := nobody
	c.poll("there is no leader", func() bool {
		for i, n := range c.members {
			if l := n.process(); l != nil && l.m.Status().Role == "leader" && l.m.Status().Ready {
				found = i
			}
		}
		return found != nobody
	})
	return found
}

const pollEvery = 5 * time.Millisecond

func (c *Cluster) awaitReady(i int) {
	c.t.Helper()
	c.poll(fmt.Sprintf("member %d does not serve", i), func() bool {
		l := c.members[i].process()
		if l == nil {
			return false
		}
		s := l.m.Status()
		return s.Ready && s.Leader != 0
	})
}

func (c *Cluster) poll(problem string, done func() bool) {
	c.t.Helper()
	for end := time.Now().Add(readyLimit); !done(); time.Sleep(pollEvery) {
		if time.Now().After(end) {
			c.t.Fatalf("coordtest: %s", problem)
		}
	}
}

// node is a member with its disk and addresses, which stay when it is killed.
type node struct {
	c              *Cluster
	index          int
	name           string
	clients, peers *port
	fs             *vfs.Mem
	manifest       *storage.MemManifest

	mu  sync.Mutex
	now *process // nil while the member is down
}

// process is a running member, from its start until it is killed.
type process struct {
	m      *member.Member
	cancel context.CancelFunc
	dying  chan struct{} // closed when the member is killed
	tasks  sync.WaitGroup
}

func (n *node) url() string { return "http://" + n.clients.addr.String() }

func (n *node) process() *process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.now
}

func (n *node) start() {
	n.c.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.now != nil {
		n.c.t.Fatalf("coordtest: member %d is already running", n.index)
	}
	log := n.c.cfg.log.With("member", n.name)
	observed := metrics.New()
	var disk vfs.FS = n.fs
	if n.c.cfg.disk != nil {
		disk = n.c.cfg.disk(n.index, disk)
	}
	m, err := member.Open(member.Config{
		Name: n.name, Memory: true, Members: n.c.list()[:max(n.c.voters, n.index+1)], Listener: n.peers.open(), Dial: n.c.net.dialMember(n.index),
		Logger: log, Observe: observed, Disk: storage.Options{FS: disk, Manifest: n.manifest.Open, SegmentBytes: 4 << 20},
		JournalBytes: 4 << 20,
	})
	if err != nil {
		n.c.t.Fatalf("coordtest: couldn't start member %d: %v", n.index, err)
	}
	frontend, err := api.New(api.Config{
		Backend: m, Name: n.name, Version: "coordtest", Logger: log, Metrics: observed, Limits: api.Limits{DrainTimeout: time.Second},
	})
	if err != nil {
		n.c.t.Fatalf("coordtest: couldn't start member %d: %v", n.index, err)
	}
	ln := n.clients.open() // before the member can become ready, because clients connect then
	ctx, cancel := context.WithCancel(context.Background())
	n.now = &process{m: m, cancel: cancel, dying: make(chan struct{})}
	n.now.run(n, "member", func() error { return m.Run(ctx) })
	n.now.run(n, "front end", func() error { return frontend.Serve(ctx, ln) })
}

// run runs a part of the member. If it ends before the member is killed, the test fails.
func (l *process) run(n *node, what string, f func() error) {
	l.tasks.Go(func() {
		err := f()
		select {
		case <-l.dying:
		default:
			n.c.t.Errorf("coordtest: the %s of member %d has stopped: %v", what, n.index, err)
		}
	})
}

// list returns the voters, then the observers.
func (c *Cluster) list() []peer.Member {
	var list []peer.Member
	for _, n := range c.members {
		list = append(list, peer.Member{Name: n.name, Addr: n.peers.addr.String()})
	}
	return list
}

// kill stops the member. It first closes its connections and disk, so that nothing that the member still does has an
// effect. In the other order, it could answer clients with the errors that its dead disk causes.
func (n *node) kill() {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.now
	if l == nil {
		return
	}
	close(l.dying)
	for _, p := range [...]*port{n.clients, n.peers} {
		p.mu.Lock()
		d := p.listener
		p.mu.Unlock()
		if d != nil {
			d.Close()
		}
	}
	n.c.net.breakAll(n.index)
	n.fs.Kill()
	l.cancel()
	l.tasks.Wait()
	n.c.net.breakAll(n.index)
	n.now = nil
}
