// Package raftlog is the log as Raft reads it. It keeps the newest entries in memory, and of older ones only the term and the
// size: their data is read from the disk if a member needs it. raft.MemoryStorage would keep all entries since the last
// checkpoint, which can take as much memory as the state.
package raftlog

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// Log implements raft.Storage. Its other methods behave like those of raft.MemoryStorage. It isn't safe for concurrent use.
type Log struct {
	// Read returns the stored entries from lo to before hi, or none. If it is nil, all entries stay in memory.
	Read func(lo, hi uint64) ([]*raftpb.Entry, error)

	hard     *raftpb.HardState // at the start
	conf     *raftpb.ConfState // at the start
	snapshot *raftpb.Snapshot

	base   uint64          // index before the first entry
	all    []Summary       // from base on
	cached []*raftpb.Entry // the end of the log
	bytes  int             // memory that cached takes
}

// Summary is what the log keeps of an entry whose data is only on the disk.
type Summary struct {
	Term uint64
	Size int // of the data
}

// overhead is the approximate memory of an entry besides its data.
const overhead = 128

// New returns an empty log.
func New(hard *raftpb.HardState, conf *raftpb.ConfState) *Log {
	return &Log{hard: hard, conf: conf, snapshot: SnapshotAt(0, 0, &raftpb.ConfState{}), all: []Summary{{}}}
}

// SnapshotAt describes a snapshot.
func SnapshotAt(index, term uint64, conf *raftpb.ConfState) *raftpb.Snapshot {
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{ConfState: conf, Index: &index, Term: &term}}
}

// InitialState implements raft.Storage.
func (l *Log) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	return l.hard, l.conf, nil
}

// Snapshot implements raft.Storage. After a failed Read, Raft can ask before there is a snapshot, and would panic on an empty one.
func (l *Log) Snapshot() (*raftpb.Snapshot, error) {
	if raft.IsEmptySnap(l.snapshot) {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return l.snapshot, nil
}

// FirstIndex implements raft.Storage.
func (l *Log) FirstIndex() (uint64, error) { return l.base + 1, nil }

// LastIndex implements raft.Storage.
func (l *Log) LastIndex() (uint64, error) { return l.end() - 1, nil }

func (l *Log) end() uint64         { return l.base + uint64(len(l.all)) }
func (l *Log) firstCached() uint64 { return l.end() - uint64(len(l.cached)) }

// Term implements raft.Storage.
func (l *Log) Term(i uint64) (uint64, error) {
	switch {
	case i < l.base:
		return 0, raft.ErrCompacted
	case i >= l.end():
		return 0, raft.ErrUnavailable
	}
	return l.all[i-l.base].Term, nil
}

// Size returns the size of the data of an entry that is in the log.
func (l *Log) Size(i uint64) int { return l.all[i-l.base].Size }

// Entries implements raft.Storage.
func (l *Log) Entries(lo, hi, maxSize uint64) (entries []*raftpb.Entry, err error) {
	switch {
	case lo <= l.base:
		return nil, raft.ErrCompacted
	case hi > l.end():
		return nil, raft.ErrUnavailable
	}
	const framing = 32 // at most, in a message
	for i, size := lo, uint64(0); i < hi; i++ {
		size += uint64(l.Size(i)) + framing
		// Raft expects at least one entry, however large.
		if size > maxSize && i > lo {
			hi = i
		}
	}
	first := l.firstCached()
	if lo < first {
		if entries, err = l.Read(lo, min(hi, first)); len(entries) == 0 || hi <= first {
			return entries, err
		}
	}
	// This is a copy, because a message that isn't sent yet must not change.
	return append(entries, l.cached[max(lo, first)-first:hi-first]...), nil
}

// Append adds stored entries. They replace those with the same and higher indexes.
func (l *Log) Append(entries []*raftpb.Entry) error {
	if len(entries) == 0 {
		return nil
	}
	from, first := entries[0].GetIndex(), l.firstCached()
	// Only committed entries aren't in memory, and those are never replaced.
	if from < first || from > l.end() {
		return fmt.Errorf("entry %d doesn't fit: the next entry must be one from %d to %d", from, first, l.end())
	}
	l.release(l.cached[from-first:])
	l.all, l.cached = l.all[:from-l.base], append(l.cached[:from-first], entries...)
	for _, e := range entries {
		l.all = append(l.all, Summary{e.GetTerm(), len(e.GetData())})
		l.bytes += len(e.GetData()) + overhead
	}
	return nil
}

// AppendStored adds committed entries that Read can return. No entry may be in memory yet.
func (l *Log) AppendStored(stored []Summary) { l.all = append(l.all, stored...) }

func (l *Log) release(entries []*raftpb.Entry) {
	for _, e := range entries {
		l.bytes -= len(e.GetData()) + overhead
	}
	clear(entries)
}

// Evict removes the oldest entries up to applied from memory, until at most keep bytes are left.
func (l *Log) Evict(applied uint64, keep int) {
	if l.Read != nil {
		l.evict(applied, keep)
	}
}

func (l *Log) evict(upTo uint64, keep int) {
	for l.bytes > keep && l.firstCached() <= upTo {
		l.release(l.cached[:1])
		l.cached = l.cached[1:]
	}
}

// ApplySnapshot replaces the log with a snapshot.
func (l *Log) ApplySnapshot(s *raftpb.Snapshot) error {
	at := s.GetMetadata()
	if at.GetIndex() <= l.snapshot.GetMetadata().GetIndex() {
		return raft.ErrSnapOutOfDate
	}
	l.snapshot = s
	l.base = at.GetIndex()
	l.all = []Summary{{Term: at.GetTerm()}}
	l.cached = nil
	l.bytes = 0
	return nil
}

// CreateSnapshot records that there is a checkpoint at an entry of the log.
func (l *Log) CreateSnapshot(i uint64, conf *raftpb.ConfState) error {
	if i <= l.snapshot.GetMetadata().GetIndex() {
		return raft.ErrSnapOutOfDate
	}
	l.snapshot = SnapshotAt(i, l.all[i-l.base].Term, conf)
	return nil
}

// Compact removes the entries up to i.
func (l *Log) Compact(i uint64) {
	if i > l.base {
		l.evict(i, 0)
		// A copy, so that the start of the old array is freed.
		l.all, l.base = slices.Clone(l.all[i-l.base:]), i
	}
}
