package backup

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
)

// Target describes the cluster that Restore creates.
type Target struct {
	Disk    storage.Options // of the first member
	Name    string          // of the first member
	Members []peer.Member   // including the first; the others get open seats
	Now     time.Time
	Above   op.Zxid // all new zxids are higher; if it is set, a clock that is behind the backup's time is accepted
}

// CheckRestorable returns an error for the backup of a standby. A restore ends its sessions, so its tree could never equal ZooKeeper's
// again, and it could never open.
func (i Info) CheckRestorable() error {
	if i.Standby && !i.Imported {
		return errors.New("it is from a standby of ZooKeeper, and a cluster that is restored from it could never take a write; " +
			"use a backup from after the cut-over, or import ZooKeeper's files again")
	}
	return nil
}

// Restore creates the data directory of a new cluster's first member from what Load has returned. It changes m into the
// first state of that cluster. The member is its only voter, unless its first start has a list with other members.
func Restore(m *fsm.Machine, info Info, to Target) error {
	if err := info.CheckRestorable(); err != nil {
		return err
	}
	floor, err := to.floor(info)
	if err != nil {
		return err
	}
	if len(to.Members) > op.MaxVoters {
		return fmt.Errorf("the list has %d members, but a cluster has at most %d voters; list only the voters, and add learners later",
			len(to.Members), op.MaxVoters)
	}
	self := peer.Member{Name: to.Name, ID: rand.Uint64() | 1}
	apply := func(o op.Op) *op.Error {
		// Latest stays, so that the first leader counts the time since the backup as downtime.
		b := &op.Batch{Wall: op.Time(to.Now.UnixMilli()), Latest: m.Latest(), Requests: []*op.Request{{Op: o}}}
		return m.Apply(b).Results[0].Err
	}
	if err := apply(&op.SetLevel{Level: fsm.MaxLevel}); err != nil {
		return err
	}
	if info.Imported {
		m.RebaseWithSessions(floor)
	} else {
		m.Rebase(floor)
	}
	if apply(&op.InitMembers{Members: to.seats(self.ID)}) != nil || m.Membership().ByID(self.ID) == nil {
		return fmt.Errorf("the list of members must contain %s, and no name twice", to.Name)
	}
	return storage.Restore(to.Disk, storage.Identity{
		MemberID: self.ID, Name: self.Name, ClusterID: peer.ClusterID([]peer.Member{self}),
		ConfState: &raftpb.ConfState{Voters: []uint64{self.ID}},
	}, uint64(m.Zxid()), m.Digest(), m.View())
}

func (t Target) seats(self uint64) (all []op.Member) {
	for _, p := range t.Members {
		seat := op.Member{Name: p.Name, Addr: p.Addr, Target: op.Voter}
		if p.Name == t.Name {
			seat.ID, seat.Role = self, op.Voter
		}
		all = append(all, seat)
	}
	return all
}

var epochZero = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

// ZxidAt returns about the first zxid of a cluster that is restored at this time.
func ZxidAt(t time.Time) op.Zxid { return op.Zxid(max(0, t.Unix()-epochZero.Unix())) << 32 }

// floor returns the first zxid of the new cluster. Its high 32 bits count seconds, and the low ones are the fraction of
// the second. No cluster uses 2^32 zxids a second, so the floor is also above the zxids that were used after the backup,
// or after an earlier restore of it.
func (t Target) floor(info Info) (op.Zxid, error) {
	if t.Above == 0 && t.Now.Before(info.Time) {
		return 0, fmt.Errorf("this machine's clock (%s) is behind the time of the backup (%s), so zxids could repeat; "+
			"set the clock, or give --above a zxid that the old cluster never reached",
			t.Now.UTC().Format(time.RFC3339), info.Time.Format(time.RFC3339))
	}
	seconds := ZxidAt(t.Now) >> 32
	if t.Above == 0 && info.Zxid>>32 > seconds+1 && !info.Imported {
		return 0, fmt.Errorf("the backup's zxid %d is ahead of the clock, so two restores would use the same zxids; "+
			"give --above a zxid that no cluster with this data has reached", info.Zxid)
	}
	fraction := op.Zxid(t.Now.Nanosecond()) << 32 / op.Zxid(time.Second)
	epoch := seconds + 1
	if used := max(info.Zxid, t.Above); used >= epoch<<32|fraction {
		epoch = used>>32 + 1
		if info.Imported { // ZooKeeper's session ids can be ahead of the clock; a second restore must still start above the first
			epoch += op.Zxid(max(0, t.Now.Unix()-info.Time.Unix()))
		}
	}
	if epoch >= math.MaxInt32 {
		return 0, fmt.Errorf("too few zxids would be left (limit %d); check the clock and --above", int64(math.MaxInt64))
	}
	return epoch<<32 | fraction, nil
}
