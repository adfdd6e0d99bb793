package member

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/protocol/condition"
)

// RepairFiles looks for the files that the next start needs, and replaces lost ones from memory. It returns why that start would still
// fail. A lost checkpoint or log takes several calls, between which the member writes a checkpoint.
func (m *Member) RepairFiles(ctx context.Context) error {
	r := m.replica.Load()
	if r == nil {
		return nil
	}
	loss := m.store.Repair()
	if !loss.Log && !loss.NeedsCheckpoint {
		return loss.Err
	}
	if !r.FilesLost(ctx, loss.LogUpTo, loss.NeedsCheckpoint) {
		return fmt.Errorf("%w; a new checkpoint is on its way", loss.Err)
	}
	if err := m.store.DropLog(loss.LogUpTo); err != nil {
		return err
	}
	m.log.Warn("a checkpoint has replaced log files that another program has deleted or changed", "error", loss.Err)
	return m.store.Repair().Err
}

// Append also reports a write for which the file system has no space. The replica repeats it, and sees only a disk that has stalled.
func (r checkpointDisk) Append(hs *raftpb.HardState, entries []*raftpb.Entry, sync bool) error {
	err := r.Disk.Append(hs, entries, sync)
	full := errors.Is(err, storage.ErrNoSpace) && !errors.Is(err, storage.ErrMoved)
	if was := r.refused.Swap(full); full {
		r.m.conditions.Raise(condition.LowSpace, condition.LogWrite, r.m.explainRefusal(err))
	} else if was {
		r.m.conditions.Clear(condition.LowSpace, condition.LogWrite)
	}
	return err
}

func (m *Member) explainRefusal(err error) string {
	_, cause, _ := strings.Cut(err.Error(), storage.ErrNoSpace.Error()+": ")
	if free, err := m.store.Free(); err == nil && free > max(m.cfg.Disk.SegmentBytes, storage.DefaultSegmentBytes) {
		return fmt.Sprintf("%s; %s is free, so the inodes (df -i) or a disk quota are used up", cause, phrase.Mebibytes(free))
	}
	return cause
}
