package cluster

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
)

// requestTimeout leaves a person enough time to repair a fault while a request waits.
const requestTimeout = 30 * time.Second

// node is the machine of a member: its disk and clock stay when the member is killed.
type node struct {
	c        *Cluster
	name     string
	fs       *vfs.Mem
	manifest *storage.MemManifest
	latency  time.Duration // of the messages that it sends

	clock   clock
	state   State
	process *process // nil while the member is down
}

// process is a member from its start until it is killed.
type process struct {
	*node
	member         *member.Member
	ctx            context.Context
	cancel         context.CancelFunc
	tasks          sync.WaitGroup
	clients, peers *listener
	applied        chan struct{}
}

// runs needs the cluster's mutex.
func (n *node) runs() bool { return n.state.Process == Running }

func (n *node) set(f Faults) (before Faults) {
	n.c.change(func() {
		s := &n.state
		before = s.Faults
		s.Faults = Faults{cmp.Or(f.Link, s.Link), cmp.Or(f.Process, s.Process), cmp.Or(f.Clock, s.Clock)}
		if s.Process == Killed {
			s.Ready, s.Role = false, ""
		}
		n.clock.setSpeed(s.Clock)
		n.c.cfg.OnState(n.name, *s)
	})
	return before
}

func (n *node) start() (err error) {
	p := &process{node: n, applied: make(chan struct{}, 1)}
	p.ctx, p.cancel = context.WithCancel(n.c.ctx)
	p.clients, p.peers = newListener(p.ctx), newListener(p.ctx)
	var list []peer.Member
	for _, name := range Names {
		list = append(list, peer.Member{Name: name, Addr: name + ":7071"})
	}
	p.member, err = member.Open(member.Config{
		Name: n.name, Memory: true, Members: list, Listener: p.peers, Dial: p.dialPeer, Logger: slog.New(slog.DiscardHandler),
		Disk: storage.Options{FS: n.fs, Manifest: n.manifest.Open, SegmentBytes: 4 << 20}, Intercept: p.intercept,
		Replica: replica.Config{ElectionTicks: 20},
	})
	if err != nil {
		return fmt.Errorf("couldn't start %s: %w", n.name, err)
	}
	server, err := api.New(api.Config{
		Backend: p.member, Name: n.name, Version: "lab",
		Limits: api.Limits{RequestTimeout: requestTimeout, DrainTimeout: 100 * time.Millisecond},
	})
	if err != nil {
		return fmt.Errorf("couldn't start %s: %w", n.name, err)
	}
	n.c.change(func() { n.process = p })
	p.run(func() error { return p.member.Run(p.ctx) })
	p.run(func() error { return server.Serve(p.ctx, p.clients) })
	p.tasks.Go(p.observe)
	return nil
}

// run runs a part of the member. If the part fails by itself, the cluster stops.
func (p *process) run(part func() error) {
	p.tasks.Go(func() {
		if err := part(); p.ctx.Err() == nil && p.c.running(p.name) == p {
			p.c.stop(fmt.Errorf("%s has stopped: %w", p.name, err))
		}
	})
}

func (c *Cluster) running(member string) *process {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.nodes[member]; n != nil {
		return n.process
	}
	return nil
}

// kill stops the disk first, so that the member can't shut down in an orderly way.
func (n *node) kill() {
	var p *process
	n.c.change(func() { p, n.process = n.process, nil })
	if p != nil {
		n.fs.Kill()
		p.cancel()
		p.tasks.Wait()
	}
}

func (p *process) intercept(o *replica.Options) {
	ticks := make(chan time.Time, 1)
	p.tasks.Go(func() { p.tick(ticks) })
	o.Network = newLinks(p, o.Network, o.Config.Name)
	o.Now = p.now
	o.Ticks = ticks
	o.Config.OnApply = func(op.Zxid) {
		wakeup.Signal(p.applied)
	}
}

// observe updates the node's State after each write, and regularly for the role.
func (p *process) observe() {
	for poll := time.Tick(replica.DefaultTick); p.ctx.Err() == nil; {
		status := p.member.Status() // waits for the replica, so the view contains what was just applied
		view, _, err, ok := p.member.ViewNow(op.ReadOptions{Level: op.Eventual})
		p.c.change(func() {
			s := p.state
			s.Role, s.Ready = status.Role, ok && err == nil
			if s.Ready {
				s.Zxid = view.Zxid()
				s.Value = ""
				s.Modified = 0
				if res := view.Read(&op.Get{Path: p.c.cfg.Path}, nil); res.Err == nil {
					s.Value, s.Modified = string(res.Data), res.Stat.Mzxid
				}
			}
			if s != p.state && s.Process != Killed && p.ctx.Err() == nil {
				p.state = s
				p.c.cfg.OnState(p.name, s)
			}
		})
		select {
		case <-p.applied:
		case <-poll:
		case <-p.ctx.Done():
		}
	}
}
