package storage

import (
	"errors"
	"io/fs"
	"log/slog"
	"path"

	"github.com/coord-kv/coord/internal/cluster/vfs"
)

// CheckDir returns the error with which Open would refuse a directory, judging by the names and permissions of its files. It
// changes nothing, and the directory may be in use or missing.
func CheckDir(fsys vfs.FS, dir string) error {
	_, err := fsys.Stat(dir)
	if err == nil {
		err = prepareDir(fsys, dir, slog.New(slog.DiscardHandler))
	} else {
		err = refuseAccess(dir, err)
	}
	if errors.Is(err, fs.ErrNotExist) { // Open would create the directory, or a store has just deleted a file
		return nil
	}
	return err
}

// CheckManifest returns an error if a directory that is in use was emptied or moved.
func CheckManifest(fsys vfs.FS, dir string) error {
	if _, err := fsys.Stat(path.Join(dir, manifestName)); err != nil {
		return refuseAccess(dir, err)
	}
	return nil
}

// Moved reports whether the data directory lacks the log file that the store has open: somebody has deleted the file, or moved or
// replaced the directory. The next start wouldn't find what is written then, so the store returns ErrMoved until the file is back.
func (s *Store) Moved() bool {
	if s.walMu.TryLock() { // otherwise an append has just looked
		defer s.walMu.Unlock()
		s.noteMoved()
	}
	return s.moved.Load()
}

// noteMoved needs walMu.
func (s *Store) noteMoved() { s.moved.Store(s.wal != nil && s.wal.pin.Moved()) }
