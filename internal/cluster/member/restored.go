package member

import (
	"context"
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

// A restored cluster has a voter for each name of the list before it elects its first leader. Its
// quorums therefore overlap those of every other cluster with that list; see
// docs/internals/decisions/0015-a-restored-cluster-has-all-its-voters.md.

// placeholder returns the id of a voter that holds the place of the i-th member of the list until that member starts.
// No directory has such an id, because randomID returns odd numbers.
func placeholder(i int) uint64 { return 2 * uint64(i+1) }

func isPlaceholder(id uint64) bool { return id != 0 && id%2 == 0 }

// foundRestored waits for a majority of the list at the first start after a restore, and then stores the voters.
func (m *Member) foundRestored(ctx context.Context) error {
	if m.recovered.Checkpoint == nil || m.store.LastIndex() != storage.RestoredIndex || len(m.cfg.Members) == 1 {
		return nil
	}
	state, err := loadState(m.store)
	if err != nil {
		return fmt.Errorf("couldn't load the restored data: %w", err)
	}
	for {
		founders, waiting, failures := m.network.Founders(ctx, *m.intro.Load(), m.cfg.Members, state.Level())
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if founders != nil {
			m.restoreWaits.Store(nil)
			m.conditions.Clear(condition.Restored, "")
			return m.setVoters(state, founders)
		}
		m.restoreWaits.Store(&waiting)
		m.conditions.Raise(condition.Restored, "", waiting, "error", failures)
		wakeup.Sleep(ctx, 200*time.Millisecond)
	}
}

// setVoters replaces the restored checkpoint by one in which all members of the list vote. The initial configuration
// that others get when they join still has only this member, so that they can't elect a leader without the data.
func (m *Member) setVoters(state *fsm.Machine, list []peer.Member) error {
	voters, conf := new(op.InitMembers), new(raftpb.ConfState)
	for i, p := range list {
		if p.ID == 0 {
			p.ID = placeholder(i)
		}
		voters.Members = append(voters.Members, op.Member{Name: p.Name, Addr: p.Addr, ID: p.ID, Role: op.Voter, Target: op.Voter})
		conf.Voters = append(conf.Voters, p.ID)
	}
	state.RebaseWithSessions(state.Zxid() + 1) // drops the members of the restore, whose list may differ

	// Latest stays, as in backup.Restore.
	b := &op.Batch{Wall: m.clock().Wall, Latest: state.Latest(), Requests: []*op.Request{{Op: voters}}}
	if err := state.Apply(b).Results[0].Err; err != nil {
		return fmt.Errorf("couldn't make the listed members voters: %w", err)
	}
	h := storage.Header{Zxid: uint64(state.Zxid()), Digest: state.Digest(), ConfState: conf}
	if err := m.store.ReplaceRestored(m.recovered, h, state.View()); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, x := range voters.Members {
		m.peers[x.ID] = storage.Peer{Name: x.Name}
	}
	m.log.Info("cluster created", "cluster", fmt.Sprintf("%x", m.recovered.Identity.ClusterID), "members", len(list))
	return nil
}
