package core

import (
	"cmp"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/coord-kv/coord/op"
)

// Status returns what the core knows about this member and the cluster. Replica.Status adds the rest.
func (c *Core) Status() op.Status {
	st := c.raft.BasicStatus()
	digest := c.machine.Digest()
	s := op.Status{
		Member: c.cfg.Self, Boot: c.cfg.Boot, Leader: c.lead, Term: st.GetTerm(), Role: c.role(st.RaftState),
		Committed: st.GetCommit(), Applied: c.applied, Last: c.lastIndex(),
		Zxid: c.machine.Zxid(), Level: c.machine.Level(), CheckpointIndex: c.checkpoints.last.index, Sessions: int(c.machine.Counts().Sessions), Oldest: c.history.Oldest(), Digest: digest.String(),
		Pending: len(c.requests.pending), PendingBytes: int64(c.requests.bytes), LeaderChanges: c.changes,
		ReadOnly: c.space.low() || c.memory.full(), MemoryUsed: c.machine.Size(), MemoryLimit: c.memory.limit, Differs: c.quarantine.halted(), Differed: c.quarantine.times,
		SessionsOpened: c.sessionCounts.opened, SessionsClosed: c.sessionCounts.closed, SessionsExpired: c.sessionCounts.expired, SessionsKilled: c.sessionCounts.killed,
		SessionsTakenOver: c.sessionCounts.takenOver, HighSequences: c.sequenceWarnings.count,
		Staleness: c.pub.info(op.Eventual, c.now.Mono).Staleness,
	}
	if c.mayBeDeposed() {
		s.Role, s.Leader = c.role(raft.StateFollower), 0
	}
	s.Ready, s.Reason = c.serves()
	s.Readable = c.reads.serving
	s.Members = c.members()
	if c.machine.IsStandby() {
		s.Standby = c.machine.Standby(c.requests.sinceBatch())
	}
	s.NextLevel, s.NextLevelIn = c.upgrade.next()
	return s
}

// mayBeDeposed reports whether this leader is cut off, or has been paused by its disk for so long that the others elect another one. It
// can't learn of that meanwhile.
func (c *Core) mayBeDeposed() bool {
	away := c.CutOff() || (c.Paused() && c.writes.age() > millis(c.electionTimeout()))
	return c.isLeader() && !c.OnlyVoter() && away
}

// serves reports whether new clients should use this member, and why not. That excludes a stale member, and also one
// that keeps the clients that it has: during an election, and while it joins.
func (c *Core) serves() (bool, string) {
	switch {
	case c.fatal != nil:
		return false, c.fatal.Error()
	case c.membership.removed():
		return false, "this member was removed from the cluster"
	case c.suspended, c.writes.running.refused && c.Paused():
		return false, errSuspended.Detail
	case c.writes.stalled():
		return false, "this member's disk has stalled"
	case c.lead == 0 && c.truncatedLog.reason() != "":
		return false, c.truncatedLog.reason()
	case c.quarantine.halted():
		return false, c.quarantine.reason()
	case c.missing() != nil:
		return false, c.missing().Detail
	case c.Replaying():
		return false, "replaying the log"
	case !c.reads.serving && c.lead == 0:
		return false, "no leader is known yet"
	case c.upgrade.belowFloor():
		return false, c.upgrade.reason()
	case !c.reads.serving:
		return false, "catching up with the leader"
	case c.membership.joining():
		return false, "joining the cluster: this member doesn't have its final role yet"
	case c.lead == 0:
		return false, "no leader is known: writes and linearizable reads wait"
	case c.now.Mono > c.currentUntil():
		return false, "for " + c.staleLimit().String() + ", the leader hasn't confirmed that this member has the latest changes"
	case c.commits.stuck():
		return false, c.commits.reason()
	case c.memory.full():
		return true, "writes are refused: " + c.memory.why()
	case c.space.low():
		return true, "writes are refused: " + c.space.why()
	}
	return true, ""
}

func (c *Core) role(state raft.StateType) string {
	switch {
	case slices.Contains(c.conf.GetLearners(), c.cfg.Self):
		return "learner"
	case state == raft.StateLeader:
		return "leader"
	case state == raft.StateFollower:
		return "follower"
	}
	return "candidate"
}

func (c *Core) members() []op.MemberStatus {
	var all []op.MemberStatus
	add := func(ids []uint64, learner bool) {
		for _, id := range ids {
			all = append(all, op.MemberStatus{
				ID: id, Learner: learner, Self: id == c.cfg.Self, Leader: id == c.lead && !c.mayBeDeposed(), Speaks: c.speaks(id),
			})
		}
	}
	add(c.conf.GetVoters(), false)
	add(c.conf.GetLearners(), true)
	slices.SortFunc(all, func(a, b op.MemberStatus) int { return cmp.Compare(a.ID, b.ID) })
	if c.isLeader() && !c.mayBeDeposed() {
		last := c.lastIndex()
		c.raft.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
			for i := range all {
				if all[i].ID == id && id != c.cfg.Self {
					all[i].Lag = last - min(last, pr.Match)
				}
			}
		})
	}
	return all
}

// Members returns the configuration of the cluster, with the ids of all members.
func (c *Core) Members() *raftpb.ConfState { return c.conf }
