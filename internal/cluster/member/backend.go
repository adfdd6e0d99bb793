package member

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Methods for the front ends. They return an error until the member has a cluster.

func (m *Member) running() (*replica.Replica, error) {
	if r := m.offered.Load(); r != nil {
		return r, nil
	}
	return nil, op.Errorf(op.Starting, "%s", m.whyNot())
}

// Do sends a request and waits for the result; see replica.Replica.Do.
func (m *Member) Do(ctx context.Context, req *op.Request) *op.Result {
	r, err := m.running()
	if err != nil {
		return &op.Result{Err: err.(*op.Error)}
	}
	return r.Do(ctx, req)
}

// View returns a state that is as fresh as o requires; see replica.Replica.View.
func (m *Member) View(ctx context.Context, o op.ReadOptions) (*fsm.View, op.ReadInfo, error) {
	r, err := m.running()
	if err != nil {
		return nil, op.ReadInfo{}, err
	}
	return r.View(ctx, o)
}

// Access returns the newest accounts and rules that this member has, even without a leader; nil while it loads its data.
func (m *Member) Access() *fsm.Access {
	if r := m.replica.Load(); r != nil {
		return r.Access()
	}
	return nil
}

// Stale returns why this member can't serve current data, or nil; see replica.Replica.Stale.
//
// A member that has stopped is stale, so that front ends give up the requests that it will never answer. Their sweeps find that;
// changed isn't closed for it.
func (m *Member) Stale() (why *op.Error, changed <-chan struct{}) {
	if m.stopped.Load() {
		return op.Errorf(op.Draining, "this member is stopping; ask another one"), nil
	}
	if r := m.offered.Load(); r != nil {
		return r.Stale()
	}
	return op.Errorf(op.Starting, "%s", m.whyNot()), m.started
}

// Watch returns a stream of the changes after from that match f.
func (m *Member) Watch(f watch.Filter, from op.Zxid) (*watch.Stream, error) {
	r, err := m.running()
	if err != nil {
		return nil, err
	}
	return r.Watch(f, from)
}

// KeepAlive sends a keep-alive for a session and waits for its confirmation; see replica.Replica.KeepAlive.
func (m *Member) KeepAlive(ctx context.Context, id op.SessionID) (timeout time.Duration, err error) {
	r, err := m.running()
	if err != nil {
		return 0, err
	}
	return r.KeepAlive(ctx, id)
}

// KeepAliveNow is KeepAlive without the wait for a tick; see replica.Replica.KeepAliveNow.
func (m *Member) KeepAliveNow(ctx context.Context, id op.SessionID) (timeout time.Duration, err error) {
	r, err := m.running()
	if err != nil {
		return 0, err
	}
	return r.KeepAliveNow(ctx, id)
}

// TimeLeft returns the time until a session expires, as counted by the leader.
func (m *Member) TimeLeft(ctx context.Context, id op.SessionID) (time.Duration, error) {
	r, err := m.running()
	if err != nil {
		return 0, err
	}
	return r.TimeLeft(ctx, id)
}

// Status describes the member and what it knows about its cluster.
func (m *Member) Status() op.Status {
	var s op.Status
	if r := m.replica.Load(); r != nil {
		s = r.Status()
		m.describe(s.Members)
		m.applyPlan(&s)
		if j := m.disk.Journal; j != nil {
			s.Journal = j.Status()
		}
		if m.offered.Load() == nil {
			s.Readable = false
			if s.Ready {
				s.Ready, s.Reason = false, m.whyNot()
			}
		}
		if s.Ready {
			m.noteReady()
		}
	} else {
		s = op.Status{Member: m.id, Staleness: -1, Reason: m.whyNot(), Members: m.listed()}
	}
	s.Cluster, s.Boot = m.intro.Load().Cluster, m.starts
	s.Name = m.cfg.Name
	s.Uptime = m.uptime.At(time.Now())
	s.OverQuota = int(m.overQuota.Load())
	if c := m.cfg.TLS.Certs; c != nil {
		s.CertificateExpires = op.Time(c.Expires().UnixMilli())
	}
	st := m.usage.get(m.store)
	s.LogWritten = st.Log.Written
	s.LogBytes = st.Log.Bytes
	s.CheckpointBytes = st.Checkpoint
	s.FreeBytes = st.free
	m.addConditions(&s)
	m.restarts.addTo(&s)
	return s
}

// whyNot returns the reason why the member doesn't serve before it offers its replica.
func (m *Member) whyNot() string {
	if m.cfg.AdminToken != nil && m.replica.Load() != nil {
		return m.whyClosing()
	}
	if w := m.waiting.Load(); w != nil && m.intro.Load().Fresh {
		if w.Refused || m.joinOnly != nil {
			return "waiting to join: " + strings.Join(w.Why, "; ")
		}
		return "waiting for the other members of the new cluster: " + strings.Join(w.Why, "; ")
	}
	if waiting := m.restoreWaits.Load(); waiting != nil {
		return "restored from a backup, and waiting for a majority: " + *waiting
	}
	return "loading data"
}

// listed returns the configured members, before the replica runs. In a cluster that doesn't exist yet, a member is up
// if it has answered the last request, and some ids are unknown.
func (m *Member) listed() []op.MemberStatus {
	in, all := m.intro.Load(), []op.MemberStatus(nil)
	for _, p := range in.Members {
		all = append(all, op.MemberStatus{ID: p.ID, Name: p.Name, PeerAddr: p.Addr, Self: p.Name == m.cfg.Name})
	}
	if !in.Fresh {
		m.describe(all)
		return all
	}
	w := m.waiting.Load()
	for i := range all {
		all[i].Up = all[i].Self || (w != nil && slices.Contains(w.Answered, all[i].Name))
	}
	return all
}

// describe adds names, addresses and the statistics of the streams.
func (m *Member) describe(members []op.MemberStatus) {
	m.mu.Lock()
	defer m.mu.Unlock()
	stats := m.network.Stats()
	for i := range members {
		s := &members[i]
		s.Name = m.peers[s.ID].Name
		s.PeerAddr, s.Snapshot = m.configuredAddr(s.Name), m.copies[s.ID]
		s.Up = s.Self
		if j := slices.IndexFunc(stats, func(p peer.PeerStats) bool { return p.ID == s.ID }); j >= 0 {
			p := stats[j]
			s.Up = p.Up
			s.RTT = p.RTT
			s.Sent = p.SentBytes
			s.Received = p.ReceivedBytes
			s.Dropped = p.Drops
		}
	}
}

// applyPlan adds the names and addresses of the state. It keeps the names unique, because they are labels of metrics.
func (m *Member) applyPlan(s *op.Status) {
	latest := map[string]*op.MemberStatus{}
	for at, p := range s.Plan.Members { // oldest first
		if p.Addr == erasedAddr {
			s.Plan.Members = slices.Clone(s.Plan.Members)
			s.Plan.Members[at].Addr = ""
		}

		i := slices.IndexFunc(s.Members, func(x op.MemberStatus) bool { return x.ID == p.ID })
		if i < 0 {
			continue
		}
		if old := latest[p.Name]; old != nil {
			old.Name = fmt.Sprintf("%s (old, %06x)", p.Name, old.ID>>40)
			old.Replaced = true
		}
		x := &s.Members[i]
		x.Name, latest[p.Name] = p.Name, x
		x.Up = x.Up && p.Up // a stream in one direction isn't enough
		if m.cfg.Listener != nil {
			x.PeerAddr = cmp.Or(m.recordedAddr(p.ID), x.PeerAddr)
		}
	}
	if m.removed.Load() { // it may never receive the entry that says so
		s.Ready, s.Reason = false, peer.ErrRemoved.Error()
		s.Plan = op.Plan{Members: slices.DeleteFunc(s.Plan.Members, func(p op.MemberProgress) bool { return p.ID == m.id })}
	}
}

// TransferTo makes the named member the leader, and waits until it leads.
func (m *Member) TransferTo(ctx context.Context, name string) error {
	r, err := m.running()
	if err != nil {
		return err
	}
	return r.TransferTo(ctx, name)
}
