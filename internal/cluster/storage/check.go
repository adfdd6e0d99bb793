package storage

import (
	"errors"
	"io/fs"
	"log/slog"
	"path"

	"github.com/coord-kv/coord/internal/cluster/vfs"
)

// CheckDir returns the error with which Open would refuse a directory that is in use, judging by the names and permissions
// of its files. It also returns an error if the directory was emptied or moved.
func CheckDir(fsys vfs.FS, dir string) error {
	if _, err := fsys.Stat(path.Join(dir, manifestName)); err != nil {
		return refuseAccess(dir, err)
	}
	err := prepareDir(fsys, dir, slog.New(slog.DiscardHandler))
	if errors.Is(err, fs.ErrNotExist) { // the store has deleted a file meanwhile
		return nil
	}
	return err
}
