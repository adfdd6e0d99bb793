// Package atomicfile replaces files so that a reader, also after a power failure, finds all of the old content or all of the new.
package atomicfile

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// Write gives a file the content that write produces, and the permissions perm, whatever the umask is. It returns when both are
// durable. If write fails, the file stays as it was.
//
// An error of the file system names the file, not the temporary one, so the same failure has the same text each time.
func Write(name string, perm fs.FileMode, write func(io.Writer) error) error {
	dir := filepath.Dir(name)
	// The name has nothing of the file's: ZooKeeper would read a partial file whose name is like that of a log or snapshot.
	f, err := os.CreateTemp(dir, ".coord-*.tmp")
	if err != nil {
		return about(name, err)
	}
	defer os.Remove(f.Name())
	err = fill(f, perm, write)
	err = cmp.Or(err, f.Close())
	if e, ok := errors.AsType[*fs.PathError](err); ok && e.Path == f.Name() {
		return about(name, e)
	}
	if err != nil {
		return err
	}
	if err := os.Rename(f.Name(), name); err != nil {
		return about(name, err)
	}
	return SyncDir(dir)
}

// WriteBytes is Write for content that is in memory.
func WriteBytes(name string, perm fs.FileMode, content []byte) error {
	return Write(name, perm, func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	})
}

func fill(f *os.File, perm fs.FileMode, write func(io.Writer) error) error {
	if err := write(f); err != nil {
		return err
	}
	// Some file systems, such as FAT, refuse to change permissions. The file is then as usable as any other there.
	if err := f.Chmod(perm); err != nil && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return f.Sync()
}

// about replaces the paths in an error of package os.
func about(name string, err error) error {
	return &fs.PathError{Op: "write", Path: name, Err: cmp.Or(errors.Unwrap(err), err)}
}

// SyncDir makes the names in a directory durable. On Windows it does nothing, because a directory can't be synced there.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
