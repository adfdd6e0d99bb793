package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/health/condition"
)

// Network manages the streams between this member and all others. Its methods are safe for concurrent use.
type Network struct {
	cfg      Config
	log      *slog.Logger
	began    time.Time
	cluster  atomic.Pointer[cluster] // nil until the cluster is known
	changing sync.Mutex              // held while cluster is replaced
	changed  chan struct{}           // has a token if there may be peers that Run hasn't started

	pending    pendingConns
	refused    atomic.Uint64
	refusalLog rate.Sometimes // for refused connections
}

// cluster has the identity of this member in its cluster, and the other members. It is immutable.
type cluster struct {
	self  Identity
	peers map[uint64]*peer
}

// New returns a Network, which is inactive until Serve and Run are called.
func New(cfg Config) (*Network, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	n := &Network{
		cfg:        cfg,
		log:        cfg.Logger,
		changed:    make(chan struct{}, 1),
		began:      time.Now(),
		pending:    pendingConns{max: cfg.MaxPending},
		refusalLog: rareLog(),
	}
	if cfg.Self.Cluster == 0 {
		return n, nil
	}
	return n, n.Join(cfg.Self.Cluster, cfg.Addrs)
}

// Join sets the cluster of a Network that was created without one. Call it at most once, and before Run.
func (n *Network) Join(id uint64, addrs Addrs) error {
	n.changing.Lock()
	defer n.changing.Unlock()
	switch {
	case id == 0 || addrs[0] != nil:
		return errors.New("peer: the id of a cluster or a member can't be 0")
	case n.cluster.Load() != nil:
		return errors.New("peer: already part of a cluster")
	}
	c := &cluster{self: n.cfg.Self}
	c.self.Cluster = id
	n.setPeers(c, addrs)
	return nil
}

// SetPeers replaces the other members. It starts streams to new members, and ends all connections with those that are
// missing in addrs. Call it after Join.
func (n *Network) SetPeers(addrs Addrs) {
	n.changing.Lock()
	defer n.changing.Unlock()
	n.setPeers(n.cluster.Load(), addrs)
}

func (n *Network) setPeers(old *cluster, addrs Addrs) {
	c := &cluster{self: old.self, peers: make(map[uint64]*peer)}
	for id, list := range addrs {
		if id == c.self.Member {
			continue
		}
		c.peers[id] = old.peers[id]
		if c.peers[id] == nil {
			c.peers[id] = newPeer(n, c.self, id)
		}
		if before := c.peers[id].addrs.Swap(&list); before != nil && !slices.Equal(*before, list) {
			c.peers[id].wake()
		}
	}
	n.cluster.Store(c)
	for id, p := range old.peers {
		if c.peers[id] == nil {
			p.drop()
		}
	}
	wakeup.Signal(n.changed)
}

// Serve accepts connections from other members until ctx ends, and then returns nil. It closes ln and the accepted
// streams, and returns when their handler calls have ended.
func (n *Network) Serve(ctx context.Context, ln net.Listener) error {
	var conns sync.WaitGroup
	defer conns.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { ln.Close() })
	defer stop()
	defer ln.Close() // the loop can see the end of ctx, and return, before AfterFunc has fired
	for {
		conn, err := ln.Accept()
		switch {
		case ctx.Err() != nil:
			if err == nil {
				conn.Close()
			}
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("couldn't accept connections from other members: %w", err)
		case err != nil: // usually no free file descriptors, which is temporary
			n.cfg.Conditions.Set(condition.PeerPort, "", err)
			wakeup.Sleep(ctx, time.Second)
		default:
			n.pending.add(conn) // here, because goroutines may start in any order, and a new connection would then count as the oldest
			conns.Go(func() { n.admit(ctx, conn) })
		}
	}
}

// Run keeps streams to the other members until ctx ends, and then returns nil. It returns when the handler calls of
// these streams have ended.
func (n *Network) Run(ctx context.Context) error {
	if n.cluster.Load() == nil {
		return errors.New("peer: not part of a cluster yet")
	}
	var peers sync.WaitGroup
	defer peers.Wait()
	var started map[uint64]*peer
	for {
		all := n.cluster.Load().peers
		for id, p := range all {
			if started[id] != p {
				peers.Go(func() { p.run(ctx) })
			}
		}
		started = all
		select {
		case <-ctx.Done():
			return nil
		case <-n.changed:
		}
	}
}

// Send queues a frame for another member. It returns false if no stream is open or the queue is full. An accepted frame
// arrives unless the stream breaks. Send never blocks. The payload belongs to the Network afterwards. Send panics if
// kind is above MaxKind or the payload above MaxFrame.
func (n *Network) Send(to uint64, class Class, kind uint8, payload []byte) bool {
	if kind > MaxKind || len(payload) > n.cfg.MaxFrame {
		panic(fmt.Sprintf("peer: Send of kind %d with %d bytes", kind, len(payload)))
	}
	p := n.peer(to)
	if p == nil {
		return false
	}
	if !p.out[class].send(Frame{Kind: kind, Payload: payload}) {
		p.drops.Add(1)
		return false
	}
	return true
}

// Queued reports whether frames of a class wait for the goroutine of their stream.
func (n *Network) Queued(class Class) bool {
	if c := n.cluster.Load(); c != nil {
		for _, p := range c.peers {
			if !p.out[class].queue.empty() {
				return true
			}
		}
	}
	return false
}

func (n *Network) peer(id uint64) *peer {
	if c := n.cluster.Load(); c != nil {
		return c.peers[id]
	}
	return nil
}

// PeerStats are the statistics of the connections to and from one member. The counters never decrease.
type PeerStats struct {
	ID            uint64
	Up            bool // a stream to or from it is open
	SentBytes     uint64
	ReceivedBytes uint64
	Drops         uint64        // frames that Send refused, or that were queued when a stream broke
	RTT           time.Duration // of the latest ping, 0 if none was answered yet
}

// Stats returns the current statistics of the other members, sorted by id.
func (n *Network) Stats() []PeerStats {
	var all []PeerStats
	if c := n.cluster.Load(); c != nil {
		for _, p := range c.peers {
			all = append(all, p.stats())
		}
	}
	slices.SortFunc(all, func(a, b PeerStats) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// rareLog limits log entries that other members or strangers can cause: it allows the first few, and then one in each
// interval.
func rareLog() rate.Sometimes { return rate.Sometimes{First: 5, Interval: logInterval} }
