package handler

import (
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/op"
)

// ShowCluster answers spec.ShowCluster.
func ShowCluster(st *op.Status) (*spec.Status, error) {
	out := &spec.Status{
		Cluster: HexID("c", st.Cluster), Member: HexID("m", st.Member), Name: st.Name, Boot: st.Boot,
		Ready: st.Ready, Reason: st.Reason, Code: health.OwnCode(st), Conditions: st.Conditions,
		Role: st.Role, Leader: MemberName(st, st.Leader), Term: st.Term, Members: newMembers(st),
		Zxid: st.Zxid, Oldest: st.Oldest, Committed: st.Committed, Applied: st.Applied, Last: st.Last,
		StateLevel: st.Level, Digest: st.Digest, Upgrade: newUpgrade(st), MemoryUsed: st.MemoryUsed, MemoryLimit: st.MemoryLimit, OverQuota: st.OverQuota,
		LogBytes: st.LogBytes, CheckpointBytes: st.CheckpointBytes, CheckpointIndex: st.CheckpointIndex,
		FreeBytes: st.FreeBytes, ReadOnly: st.ReadOnly,
		Pending: st.Pending, PendingBytes: st.PendingBytes, LeaderChanges: st.LeaderChanges, Sessions: st.Sessions,
		Uptime: spec.Duration(st.Uptime), CertificateExpires: st.CertificateExpires, Standby: st.Standby,
	}
	if st.Staleness >= 0 {
		out.Staleness = (*spec.Duration)(&st.Staleness)
	}
	return out, nil
}

func newMembers(st *op.Status) []spec.Member {
	out := make([]spec.Member, len(st.Members))
	for i := range st.Members {
		out[i] = memberOf(&st.Members[i])
	}
	return out
}

func memberOf(m *op.MemberStatus) spec.Member {
	return spec.Member{
		ID: HexID("m", m.ID), Name: m.Name, PeerAddr: m.PeerAddr, Learner: m.Learner, Replaced: m.Replaced, Self: m.Self, Leader: m.Leader,
		Level: m.Speaks, Up: m.Up, Lag: m.Lag, RTT: spec.Duration(m.RTT),
	}
}

// ShowLeader answers spec.ShowLeader.
func ShowLeader(st *op.Status) (*spec.LeaderStatus, error) {
	for i := range st.Members {
		if st.Leader != 0 && st.Members[i].ID == st.Leader {
			return &spec.LeaderStatus{Term: st.Term, Member: memberOf(&st.Members[i])}, nil
		}
	}
	return nil, op.Errorf(op.NoLeader, "this member knows no leader")
}

func newUpgrade(st *op.Status) *spec.Upgrade {
	if st.NextLevel == 0 {
		return nil
	}
	f := &spec.Upgrade{Level: st.NextLevel}
	if st.NextLevelIn >= 0 {
		f.In = new(spec.Duration(st.NextLevelIn.Round(time.Second)))
	}
	for _, m := range st.Members {
		if m.Speaks < st.NextLevel {
			f.WaitsFor = append(f.WaitsFor, m.Name)
		}
	}
	return f
}

// MemberName returns the name of a member, or "" if it is unknown.
func MemberName(st *op.Status, id uint64) string {
	for i := range st.Members {
		if id != 0 && st.Members[i].ID == id {
			return st.Members[i].Name
		}
	}
	return ""
}
