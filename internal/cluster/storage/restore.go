package storage

import (
	"errors"
	"io"
	"path"
	"path/filepath"
	"slices"

	"github.com/coord-kv/coord/internal/base/vfs"
)

// restoringName is a file that exists while Restore runs. Open refuses a directory that has it, because the member would
// start without the data.
const restoringName = "restore-incomplete"

// RestoredIndex is the log index of a restored state. No log has this entry, so every further member gets a snapshot.
const RestoredIndex = 1

// Restore creates a data directory whose log starts after a checkpoint with this state. The directory must be empty or
// missing.
func Restore(o Options, id Identity, zxid uint64, digest [16]byte, state io.WriterTo) error {
	o = o.withDefaults()
	if err := CheckEmpty(o); err != nil {
		return err
	}
	if err := prepareDir(o.FS, o.Dir, o.Logger); err != nil {
		return err
	}
	s := &Store{fs: o.FS, dir: o.Dir, log: o.Logger, opt: o}
	marker, err := s.fs.Create(s.path(restoringName))
	if err != nil {
		return refuseAccess(s.dir, err)
	}
	// The marker is durable before any other file exists, and is removed only after Close has synced them all.
	if err := errors.Join(marker.Close(), s.fs.SyncDir(s.dir)); err != nil {
		return err
	}
	if s.lock, err = lockDir(s.fs, s.dir); err != nil {
		return err
	}
	if _, err := s.recover(); err != nil {
		s.closeFiles()
		return err
	}
	h := Header{Index: RestoredIndex, Term: 1, Zxid: zxid, Digest: digest, ConfState: id.ConfState}
	if err := errors.Join(s.restore(id, h, state), s.Close()); err != nil {
		return err
	}
	return errors.Join(s.fs.Remove(s.path(restoringName)), s.fs.SyncDir(s.dir))
}

// CheckEmpty returns the error with which Restore would refuse a directory that has files.
func CheckEmpty(o Options) error {
	o = o.withDefaults()
	files, _ := o.FS.List(o.Dir) // prepareDir reports errors, with advice
	if slices.ContainsFunc(files, func(i vfs.Info) bool { return !isSystemFile(i) }) {
		return refuseRestore(o, files)
	}
	return nil
}

// refuseRestore explains why a directory with these files can't take a restore. A member that waits for its cluster calls its
// directory empty, although that has a manifest.
func refuseRestore(o Options, files []vfs.Info) error {
	has := func(name string) bool {
		return slices.ContainsFunc(files, func(i vfs.Info) bool { return i.Name == name })
	}
	problem, remedy := "the directory isn't empty", "move its content away, or restore into another directory"
	if l := listingOf(files); has(manifestName) && len(l.segments)+len(l.checkpoints) == 0 {
		problem += ": it has no data, but the id of a member that has waited for its cluster"
	}
	if has(lockName) {
		lock, err := o.FS.Lock(path.Join(o.Dir, lockName))
		if err == nil {
			lock.Close()
		} else if errors.Is(err, vfs.ErrLocked) {
			remedy = "its member still runs: stop it, and then " + remedy
		}
	}
	return &RefusedError{o.Dir, problem, remedy}
}

func (s *Store) restore(id Identity, h Header, state io.WriterTo) error {
	if err := s.Identify(id.MemberID, id.Name); err != nil {
		return err
	}
	if err := s.SavePeers(map[uint64]Peer{id.MemberID: {Name: id.Name}}); err != nil {
		return err
	}
	if err := s.SetCluster(id.ClusterID, id.ConfState); err != nil {
		return err
	}
	if err := s.Append(hardState(h.Term, 0, 0), nil, true); err != nil {
		return err
	}
	_, err := s.startFrom(h, state)
	return err
}

// ReplaceRestored atomically replaces the state and the configuration of a restored directory that has no log entries
// yet, and updates r. The position in h is ignored. Afterwards, the last index is above RestoredIndex.
func (s *Store) ReplaceRestored(r *Recovered, h Header, state io.WriterTo) error {
	h.Position = Position{Index: RestoredIndex + 1, Term: r.Checkpoint.Term}
	info, err := s.startFrom(h, state)
	if err != nil {
		return err
	}
	r.Checkpoint = info
	r.ConfState = h.ConfState
	r.Base = h.Position
	r.HardState = hardState(r.HardState.GetTerm(), r.HardState.GetVote(), h.Index)
	return nil
}

// startFrom writes a checkpoint, and replaces the log by it.
func (s *Store) startFrom(h Header, state io.WriterTo) (*Info, error) {
	info, err := s.WriteCheckpoint(h, nil, func(w io.Writer) error {
		_, err := state.WriteTo(w)
		return err
	})
	if err != nil {
		return nil, err
	}
	return info, s.InstallSnapshot(info, nil)
}

// Inside reports whether a path is the data directory or below it. A backup must not be stored there, because Open
// refuses a directory with other files.
func Inside(dir, name string) bool {
	dir, _ = filepath.Abs(dir)
	name, _ = filepath.Abs(name)
	rel, err := filepath.Rel(dir, name)
	return err == nil && filepath.IsLocal(rel)
}
