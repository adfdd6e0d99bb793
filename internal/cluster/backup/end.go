package backup

import (
	"net"
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/cluster/replica/core"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
)

// InUse reports whether a member runs in a data directory.
func InUse(dir string) bool {
	conn, err := net.Dial("unix", filepath.Join(dir, storage.AdminSocket))
	if err == nil {
		conn.Close()
	}
	return err == nil
}

// End describes the end of a stopped member's log. It is zero for a member without data.
type End struct {
	Cluster, Member uint64
	Last            storage.Position
	Voters          []uint64 // after the last entry
	Truncated       bool
}

// ReadEnd is faster than ReadDir, because it builds no state.
func ReadEnd(dir string) (End, error) {
	if _, err := os.ReadDir(dir); err != nil || !storage.HasLog(dir) {
		return End{}, err
	}
	store, found, err := storage.Open(storage.Options{Dir: dir, Summarize: true})
	if err != nil {
		return End{}, err
	}
	defer store.Close()
	end := End{Cluster: found.Identity.ClusterID, Member: found.Identity.MemberID, Voters: slices.Clone(found.ConfState.GetVoters()), Truncated: found.LogTruncated}
	if found.Checkpoint != nil {
		end.Last = found.Checkpoint.Position
	}
	for e, err := range store.EntriesAfter(found, end.Last.Index) {
		if err != nil {
			return End{}, err
		}
		end.Last = storage.Position{Index: e.GetIndex(), Term: e.GetTerm()}
		if e.GetType() == raftpb.EntryNormal {
			continue
		}
		change, err := core.DecodeChange(e)
		if err != nil {
			return End{}, err
		}
		end.Voters = slices.DeleteFunc(end.Voters, func(id uint64) bool { return id == change.ID })
		if change.Role == op.Voter {
			end.Voters = append(end.Voters, change.ID)
		}
	}
	return end, nil
}
