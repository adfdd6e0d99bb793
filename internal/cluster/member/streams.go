package member

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

// Send sends a frame to another member.
func (m *Member) Send(msg replica.Message) bool {
	class := peer.Bulk
	if msg.Urgent {
		class = peer.Urgent
	}
	return m.network.Send(msg.To, class, msg.Kind, msg.Payload)
}

// Queued reports whether entries wait to be sent.
func (m *Member) Queued() bool { return m.network.Queued(peer.Bulk) }

// SendSnapshot sends the current checkpoint to a member that is too far behind, provided that it has the index that
// Raft expects.
func (m *Member) SendSnapshot(ctx context.Context, msg replica.Message) error {
	err := m.sendSnapshot(ctx, msg)
	if _, refused := errors.AsType[*peer.RefusedError](err); refused || errors.Is(err, storage.ErrLost) {
		wakeup.Sleep(ctx, snapshotPause) // Raft would try again with the next heartbeat
	}
	return err
}

// snapshotPause is the time after a transfer that would fail again at once.
const snapshotPause = time.Second

func (m *Member) sendSnapshot(ctx context.Context, msg replica.Message) error {
	s, err := m.disk.OpenSnapshot(msg.Index)
	if err != nil {
		return err
	}
	defer s.Close()
	m.log.Info("sending a snapshot", "peer", m.nameOf(msg.To), "index", msg.Index, "bytes", s.Size, "chunks", s.Chunks())
	defer func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.copies, msg.To)
	}()
	err = m.network.SendSnapshot(ctx, msg.To, s.Header(msg.Payload), s.Size, s, func(offset int64) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.copies[msg.To] = op.Transfer{Sent: offset, Size: s.Size}
	})
	// Only the receiver verifies the bytes. If they are damaged here, OpenSnapshot fails from now on, until there is a new checkpoint.
	if _, refused := errors.AsType[*peer.RefusedError](err); s.unreadable || (refused && s.begun) {
		s.file.Verify()
	}
	return err
}

// handler handles the calls of the network. Only Snapshot and PeerInfo may wait for the disk: the other calls hold up a stream.
type handler struct{ m *Member }

// Receive passes a frame to the replica, or to the survey.
func (h handler) Receive(from uint64, f peer.Frame, more bool) {
	surveyed := h.m.receiveSurvey(from, f)
	switch r := h.m.replica.Load(); {
	case r == nil:
	case !surveyed:
		r.Receive(from, f.Kind, f.Payload, more)
	case !more:
		r.Received()
	}
}

var errNotYet = errors.New("this member is still starting")

// Snapshot receives, verifies and loads a snapshot without blocking the replica, and then passes it to the replica.
func (h handler) Snapshot(ctx context.Context, from uint64, t *peer.Transfer) (err error) {
	r := h.m.replica.Load()
	if r == nil {
		return errNotYet
	}
	if observer := h.m.cfg.Observe; observer != nil {
		start := time.Now()
		defer func() { observer.CheckpointDone("receive", time.Since(start), err) }()
	}
	in, err := h.m.disk.Receive(t.Header, t.Size, t)
	if err != nil {
		h.m.conditions.Raise(condition.SnapshotFailed, "", fmt.Sprintf("from %s: %v", h.m.nameOf(from), err))
		return err
	}
	h.m.conditions.Clear(condition.SnapshotFailed, "")
	h.m.log.Info("received a snapshot", "peer", h.m.nameOf(from), "index", in.Message.GetSnapshot().GetMetadata().GetIndex(), "chunks", len(in.History))
	if in.Machine == nil {
		h.m.loading.Add(1)
		defer h.m.loading.Add(-1)
	}
	return r.ReceiveSnapshot(from, in)
}

// PeerUp notes a member's boot number. followMembers stores it.
func (h handler) PeerUp(id, boot uint64) {
	h.m.mu.Lock()
	p, ok := h.m.peers[id]
	restarted := ok && boot > p.Boot
	if restarted {
		p.Boot = boot
		h.m.restarts.note(id, time.Now())
		h.m.peers[id] = p
	}
	h.m.mu.Unlock()
	if restarted {
		h.m.forgetClaim(id)
	}
	h.m.membersChanged()
}

// PeerDown tells the replica that a member can't be reached, and has followMembers store what it had acknowledged.
func (h handler) PeerDown(id uint64) {
	if r := h.m.replica.Load(); r != nil {
		r.PeerDown(id)
	}
	h.m.membersChanged()
}

// StreamUp does nothing: frames that couldn't be sent are repeated with the next tick.
func (h handler) StreamUp(uint64, peer.Class) {}

// StreamDown tells the replica that frames may be lost.
func (h handler) StreamDown(id uint64, class peer.Class) {
	if r := h.m.replica.Load(); r != nil && class == peer.Bulk {
		r.StreamBroken(id)
	}
}
