package backup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"

	"github.com/coord-kv/coord/internal/cluster/vfs"
)

// partial follows the name of a backup that is being written.
const partial = ".partial-"

// Save stores the backup that write produces in a file with mode 0600. It reads the file back and verifies its
// checksums before it replaces an existing one.
func Save(name string, write func(io.Writer) (Info, error)) (Info, error) {
	if old, err := os.Lstat(name); err == nil && !old.Mode().IsRegular() {
		return Info{}, fmt.Errorf("%s exists and is not a regular file", name)
	}
	dir := filepath.Dir(name)
	f, err := os.CreateTemp(dir, filepath.Base(name)+partial+"*") // the last * is replaced, and the name may have one
	if err != nil {
		return Info{}, fmt.Errorf("couldn't create a file in %s: %w", dir, errors.Unwrap(err))
	}
	defer os.Remove(f.Name())
	defer f.Close()
	if _, err := write(&syncingWriter{f: f}); err != nil {
		return Info{}, err
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return Info{}, err
	}
	info, err := checkFile(f.Name())
	if err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err == nil && runtime.GOOS != "windows" { // which can't sync a directory
		err = vfs.OS().SyncDir(dir)
	}
	return info, err
}

func checkFile(name string) (Info, error) {
	f, err := os.Open(name)
	if err != nil {
		return Info{}, err
	}
	defer f.Close()
	return Check(f, name)
}

// syncingWriter syncs after every 8 MiB, because the log of a member may have to wait for all unwritten data of its file
// system.
type syncingWriter struct {
	f        *os.File
	unsynced int
}

func (w *syncingWriter) Write(p []byte) (int, error) {
	n, err := w.f.Write(p)
	if w.unsynced += n; err == nil && w.unsynced >= 8<<20 {
		w.unsynced, err = 0, w.f.Sync()
	}
	return n, err
}
