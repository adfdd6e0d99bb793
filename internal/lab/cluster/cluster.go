// Package cluster runs three real members in one process, and controls their messages, clocks and processes.
//
// Package coordtest blocks whole connections. The lab also has to delay, drop and draw single messages in one direction, so this
// package injects its faults between a member's replica and its streams.
package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
)

// Names are the names of the members.
var Names = []string{"n1", "n2", "n3"}

// The values of Faults.Link.
const (
	Joined    = "joined"
	Slow      = "slow" // log entries to and from the member take SlowDelay; other messages don't
	NoSend    = "no_send"
	NoReceive = "no_receive"
	Cut       = "cut"
)

// The values of Faults.Process.
const (
	Running = "running"
	Paused  = "paused"
	Killed  = "killed"
)

// Faults is the condition of a member. In a change, empty fields stay as they are.
type Faults struct {
	Link    string  `json:"link,omitempty"`
	Process string  `json:"process,omitempty"`
	Clock   float64 `json:"clock,omitempty"` // speed; 1 is correct
}

// Healthy is the condition of a member without faults.
var Healthy = Faults{Joined, Running, 1}

// Check returns an error if f is no valid change.
func (f Faults) Check() error {
	switch {
	case f == Faults{}:
		return fmt.Errorf("nothing to change: set link, process, or a clock speed from 0.25 to 4")
	case !slices.Contains([]string{"", Joined, Slow, NoSend, NoReceive, Cut}, f.Link):
		return fmt.Errorf("link %q: use joined, slow, no_send, no_receive or cut", f.Link)
	case !slices.Contains([]string{"", Running, Paused, Killed}, f.Process):
		return fmt.Errorf("process %q: use running, paused or killed", f.Process)
	case f.Clock != 0 && !(f.Clock >= 0.25 && f.Clock <= 4):
		return fmt.Errorf("clock %v: use a speed from 0.25 to 4", f.Clock)
	}
	return nil
}

// State is what was last observed of a member.
type State struct {
	Faults
	Role     string
	Ready    bool
	Zxid     op.Zxid // of the member's state
	Value    string  // of the node Config.Path
	Modified op.Zxid // of that node
}

// Config configures a Cluster. The callbacks must neither block nor call the Cluster.
type Config struct {
	Seed      uint64 // determines the latency of each link
	Path      string // of the node to observe
	OnState   func(member string, s State)
	OnMessage func(Message)
}

// Cluster is a running cluster. Its methods are safe for concurrent use, but only one call of Set or Close may run at a time.
type Cluster struct {
	cfg   Config
	nodes map[string]*node
	ctx   context.Context
	stop  context.CancelCauseFunc

	mu      sync.Mutex    // also guards the nodes
	changed chan struct{} // closed when something that mu guards changes
	started bool
	free    bool // any member may become the leader
	held    bool // slow links deliver no log entries
}

// Start starts a cluster and waits until all members serve. Only n1 can become the leader until Free is called.
func Start(ctx context.Context, cfg Config) (*Cluster, error) {
	c := &Cluster{cfg: cfg, nodes: map[string]*node{}, changed: make(chan struct{})}
	c.ctx, c.stop = context.WithCancelCause(context.Background())
	rng := rand.New(rand.NewPCG(cfg.Seed, 0))
	for _, name := range Names {
		c.nodes[name] = &node{
			c: c, name: name, fs: vfs.NewMem(), manifest: storage.NewMemManifest(), latency: latency(rng), clock: newClock(),
			state: State{Faults: Healthy},
		}
	}
	for _, n := range c.nodes {
		if err := n.start(); err != nil {
			c.stop(err)
		}
	}
	if err := c.Settle(ctx); err != nil {
		c.Close()
		return nil, err
	}
	c.change(func() { c.started = true })
	return c, nil
}

// Close stops all members.
func (c *Cluster) Close() {
	c.stop(nil)
	for _, n := range c.nodes {
		n.kill()
	}
}

// Set changes the faults of a member. f must be valid.
func (c *Cluster) Set(member string, f Faults) error {
	n := c.nodes[member]
	switch before := n.set(f); {
	case f.Process == Killed:
		n.kill()
	case f.Process != "" && before.Process == Killed:
		return n.start()
	}
	return nil
}

// Hold makes slow links keep their log entries even after SlowDelay, or ends that. A scenario that reads during the delay
// therefore has the same result on a slow machine.
func (c *Cluster) Hold(held bool) { c.change(func() { c.held = held }) }

// Free lets every member become the leader, and ends Hold.
func (c *Cluster) Free() { c.change(func() { c.free, c.held = true, false }) }

// State returns what was last observed of a member.
func (c *Cluster) State(member string) State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[member].state
}

// Reach waits until the State of a member shows zxid z, or the member doesn't run.
func (c *Cluster) Reach(ctx context.Context, member string, z op.Zxid) error {
	s := &c.nodes[member].state
	return c.await(ctx, func() bool { return s.Zxid >= z || s.Process != Running })
}

// Settle waits until all members serve the same state, and one of them leads.
func (c *Cluster) Settle(ctx context.Context) error { return c.await(ctx, c.settled) }

// Settled reports whether Settle would return at once.
func (c *Cluster) Settled() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.settled()
}

func (c *Cluster) settled() (led bool) {
	for _, n := range c.nodes {
		if s := n.state; !s.Ready || s.Process != Running || s.Zxid != c.nodes[Names[0]].state.Zxid {
			return false
		}
		led = led || n.state.Role == "leader"
	}
	return led
}

func (c *Cluster) change(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
	close(c.changed)
	c.changed = make(chan struct{})
}

// await waits until done returns true. It calls done with c.mu held.
func (c *Cluster) await(ctx context.Context, done func() bool) error {
	for {
		c.mu.Lock()
		ok, changed := done(), c.changed
		c.mu.Unlock()
		if ok {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-c.ctx.Done():
			return context.Cause(c.ctx)
		}
	}
}
