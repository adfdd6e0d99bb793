package backup

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/cluster/vfs"
)

// partial follows the name of a backup that is being written.
const partial = ".partial-"

// Save stores the backup that write produces in a file with mode 0600. It reads the file back and verifies its
// checksums before it replaces an existing one, so write needn't verify anything.
func Save(name string, write func(io.Writer) error) (Info, error) {
	if old, err := os.Lstat(name); err == nil && !old.Mode().IsRegular() {
		return Info{}, fmt.Errorf("%s exists and is not a regular file", name)
	}
	return save(vfs.OS(), name, write)
}

// Try returns the error that Save would return, but leaves the directory as it was.
func Try(name string, write func(io.Writer) error) error {
	trial := fmt.Sprint(name, partial, rand.Uint32())
	defer os.Remove(trial)
	_, err := Save(trial, write)
	return err
}

func save(fsys vfs.FS, name string, write func(io.Writer) error) (Info, error) {
	dir, temporary := filepath.Dir(name), fmt.Sprint(name, partial, rand.Uint32())
	f, err := fsys.Create(temporary)
	if err != nil {
		return Info{}, fmt.Errorf("couldn't create a file in %s: %w", dir, errors.Unwrap(err))
	}
	defer fsys.Remove(temporary)
	defer f.Close()
	info, err := fill(f, write)
	if err == nil {
		err = fsys.Rename(temporary, name)
	}
	if err != nil {
		return info, err
	}
	return info, fsys.SyncDir(dir)
}

// ClusterOf returns the cluster in the header of a backup, or "" if the file doesn't begin like one.
func ClusterOf(name string) string {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() { // a pipe would block
		return ""
	}

	f, err := os.Open(name)
	if err != nil {
		return ""
	}
	defer f.Close()
	c, err := storage.NewCheckpointReader(f, name)
	if err != nil {
		return ""
	}
	return clusterID(c.Header())
}

func checkFile(name string) (Info, error) {
	f, err := os.Open(name)
	if err != nil {
		return Info{}, err
	}
	defer f.Close()
	return Check(f, name)
}
