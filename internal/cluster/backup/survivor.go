package backup

import (
	"fmt"
	"os"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/replica/core"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
)

// Survivor is the newest state in the data directory of a stopped member.
type Survivor struct {
	State     *fsm.Machine
	Cluster   uint64
	Last      storage.Position // of the last entry; of several survivors, the one with the highest term, then index, has most
	Time      time.Time        // of the last write; zero if the log has none
	Truncated bool             // a power failure has damaged the end of the log
}

// ReadDir applies the whole log of a stopped member. That includes entries above the commit index: the leader may have
// acknowledged them, and no log has a request that was reported as refused.
func ReadDir(dir string) (*Survivor, error) {
	if _, err := os.ReadDir(dir); err != nil {
		return nil, err
	}
	if !storage.HasLog(dir) { // Open would create a data directory
		return nil, fmt.Errorf("%s has no log: it isn't the data directory of a member", dir)
	}
	store, found, err := storage.Open(storage.Options{Dir: dir, Summarize: true})
	if err != nil {
		return nil, err
	}
	defer store.Close()
	s := &Survivor{State: fsm.New(), Cluster: found.Identity.ClusterID, Truncated: found.LogTruncated}
	if found.Checkpoint != nil {
		if err := s.loadCheckpoint(store); err != nil {
			return nil, err
		}
	}
	for e, err := range store.EntriesAfter(found, s.Last.Index) {
		if err != nil {
			return nil, err
		}
		if err := s.apply(e); err != nil {
			return nil, fmt.Errorf("couldn't apply entry %d: %w", e.GetIndex(), err)
		}
		s.Last = storage.Position{Index: e.GetIndex(), Term: e.GetTerm()}
	}
	if s.Last.Index == 0 {
		return nil, fmt.Errorf("the member in %s hasn't received any data; use another member's directory", dir)
	}
	return s, nil
}

func (s *Survivor) loadCheckpoint(store *storage.Store) error {
	f, err := store.OpenCheckpoint()
	if err != nil {
		return err
	}
	defer f.Close()
	content, err := f.Reader()
	if err != nil {
		return err
	}
	s.Last = f.Info.Position
	s.State, err = fsm.Restore(content)
	return err
}

func (s *Survivor) apply(e *raftpb.Entry) error {
	if e.GetType() != raftpb.EntryNormal {
		change, err := core.DecodeChange(e)
		if err == nil {
			s.State.SetRole(change.ID, change.Role)
		}
		return err
	}
	if len(e.GetData()) == 0 {
		return nil
	}
	batch, err := op.DecodeBatch(e.GetData())
	if err != nil {
		return err
	}
	s.State.Apply(batch)
	s.Time = time.UnixMilli(int64(batch.Wall))
	if stateVersion := s.State.Level(); stateVersion > fsm.MaxLevel {
		return fmt.Errorf("state version %d is newer than this release supports; use the release that wrote it, or a later one", stateVersion)
	}
	return nil
}
