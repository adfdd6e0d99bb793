package backup

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/storage"
)

// partial follows the name of a backup that is being written.
const partial = ".partial-"

// Save stores the backup that write produces in a file with mode 0600. It reads the file back and verifies its
// checksums before it replaces an existing one, so write needn't verify anything.
func Save(name string, write func(io.Writer) error) (Info, error) {
	if err := checkRegular(name); err != nil {
		return Info{}, err
	}
	return save(vfs.OS(), name, write, nil)
}

// SaveKeepingOthers is Save for a name that a user has chosen. A backup of another cluster may be
// the only copy of a lost one, so it gets the new name kept. A refusal instead would stop the
// nightly backups after each restore.
func SaveKeepingOthers(name string, write func(io.Writer) error) (info Info, kept string, err error) {
	if err := checkRegular(name); err != nil {
		return Info{}, "", err
	}
	info, err = save(vfs.OS(), name, write, func(next Info) (err error) {
		kept, err = renameOther(name, next.Cluster)
		return err
	})
	if err != nil && kept != "" {
		err = fmt.Errorf("%w; the earlier backup is now %s", err, kept)
	}
	return info, kept, err
}

// renameOther renames a backup unless it is of this cluster, and returns its new name or "".
func renameOther(name, cluster string) (string, error) {
	other, err := ClusterOf(name)
	if err != nil {
		return "", fmt.Errorf("%s may be a backup of another cluster, so move it away or choose another name: %w", name, err)
	}
	if other == "" || other == cluster {
		return "", nil
	}
	kept := name + "." + other
	switch _, err := os.Lstat(kept); {
	case err == nil:
		return "", fmt.Errorf("%s is a backup of another cluster, and can't be renamed because %s exists; "+
			"give each cluster its own file, or move one of these away", name, kept)
	case !errors.Is(err, os.ErrNotExist):
		return "", err
	}
	if err := os.Rename(name, kept); err != nil {
		return "", err
	}
	return kept, vfs.OS().SyncDir(filepath.Dir(name))
}

func checkRegular(name string) error {
	if old, err := os.Lstat(name); err == nil && !old.Mode().IsRegular() {
		return fmt.Errorf("%s exists and is not a regular file", name)
	}
	return nil
}

// Try returns the error that Save would return, but leaves the directory as it was.
func Try(name string, write func(io.Writer) error) error {
	trial := fmt.Sprint(name, partial, rand.Uint32())
	defer os.Remove(trial)
	_, err := Save(trial, write)
	return err
}

// save calls beforeRename, which may be nil, once the new backup is complete.
func save(fsys vfs.FS, name string, write func(io.Writer) error, beforeRename func(Info) error) (Info, error) {
	dir, temporary := filepath.Dir(name), fmt.Sprint(name, partial, rand.Uint32())
	f, err := fsys.Create(temporary)
	if err != nil {
		return Info{}, fmt.Errorf("couldn't create a file in %s: %w", dir, errors.Unwrap(err))
	}
	defer fsys.Remove(temporary)
	defer f.Close()
	info, err := fill(f, write)
	if err == nil && beforeRename != nil {
		err = beforeRename(info)
	}
	if err == nil {
		err = fsys.Rename(temporary, name)
	}
	if err != nil {
		return info, err
	}
	return info, fsys.SyncDir(dir)
}

// ClusterOf returns the cluster in the header of a backup, or "" if there is no file that begins
// like one. A file that can't be read, or that has a later format, is an error.
func ClusterOf(name string) (string, error) {
	switch info, err := os.Stat(name); {
	case errors.Is(err, os.ErrNotExist):
		return "", nil
	case err != nil || !info.Mode().IsRegular(): // a pipe would block
		return "", err
	}

	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	switch c, err := storage.NewCheckpointReader(f, name); {
	case errors.As(err, new(*storage.CorruptError)):
		return "", nil
	case err != nil:
		return "", err
	default:
		return clusterID(c.Header()), nil
	}
}

func checkFile(name string) (Info, error) {
	f, err := os.Open(name)
	if err != nil {
		return Info{}, err
	}
	defer f.Close()
	return Check(f, name)
}
