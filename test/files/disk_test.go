package files

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/internal/base/vfs"
)

const (
	spaceMark   = 16 << 10
	volumeBytes = 192 << 10 // what a disk says of its size, from which the member's reserve follows
)

// disk is a real directory whose operations can fail. Those of bbolt can't, because it maps its file into memory.
type disk struct {
	dir string

	mu sync.Mutex
	volume
	unreadable map[string]bool // files with a bad sector, until they are replaced
	readOnly   bool
	failSync   bool          // the next one fails
	logFails   syscall.Errno // the error of all writes to an open file of the log; 0 for none
	denied     []vfs.Kind    // operations for which the member lacks the permission
	trap       *trap
}

// volume has the limits of a disk. 0 stands for none.
type volume struct {
	capacity int64 // bytes
	foreign  int64 // of them, taken by other programs
	inodes   int
}

// trap calls spring before the first operation of a kind on a file whose name matches the pattern.
type trap struct {
	kind    vfs.Kind
	pattern string
	spring  func()
}

// scratch returns a temporary directory, in memory if possible: syncs would take most of the time.
func scratch(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "coord-files-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func (d *disk) fs() vfs.FS { return limited{vfs.Hooked(vfs.OS(), d.hook), d} }

type limited struct {
	vfs.FS
	d *disk
}

func (l limited) Free(dir string) (free, total int64, err error) {
	free, total = 1<<30, volumeBytes
	l.d.change(func() {
		if l.d.capacity > 0 {
			free, total = l.d.free(), l.d.capacity
		}
	})
	_, _, err = l.FS.Free(dir)
	return free, total, err
}

func (d *disk) free() int64 {
	used, _ := d.usage()
	return max(0, d.capacity-d.foreign-used)
}

func (d *disk) usage() (bytes int64, files int) {
	filepath.Walk(d.dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			bytes, files = bytes+info.Size(), files+1
		}
		return nil
	})
	return bytes, files
}

func (d *disk) lacksSpace(o vfs.Op) bool {
	switch {
	case d.capacity == 0:
	case o.Kind == vfs.OpCreate && d.inodes > 0:
		_, files := d.usage()
		return files >= d.inodes
	case o.Kind == vfs.OpPreallocate, o.Kind == vfs.OpWrite:
		info, err := os.Stat(o.Name)
		return err == nil && o.Off+int64(o.Len) > info.Size() && o.Off+int64(o.Len)-info.Size() > d.free()
	}
	return false
}

func (d *disk) change(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f()
}

func (d *disk) hook(o vfs.Op) (fault vfs.Fault) {
	spring := func() {}
	d.change(func() {
		if t := d.trap; t != nil && t.kind == o.Kind && matches(t.pattern, o.Name) {
			spring, d.trap = t.spring, nil
		}
	})
	spring()
	d.change(func() {
		switch {
		case d.readOnly && (o.Changes() || o.Kind == vfs.OpOpen): // all files are opened for writing
			fault.Err = syscall.EROFS
		case slices.Contains(d.denied, o.Kind):
			fault.Err = syscall.EACCES
		case d.logFails != 0 && o.Kind == vfs.OpWrite && matches("wal-*.log", o.Name):
			fault.Err = d.logFails
		case d.failSync && o.Kind == vfs.OpSync && !strings.Contains(o.Name, "journal"):
			fault.Err, d.failSync = syscall.EIO, false
		case d.lacksSpace(o):
			fault.Err = syscall.ENOSPC
		case o.Kind == vfs.OpRead && d.unreadable[o.Name]:
			fault.Err = syscall.EIO
		case o.Kind == vfs.OpRemove:
			delete(d.unreadable, o.Name)
		case o.Kind == vfs.OpRename:
			if d.unreadable[o.Name] {
				d.unreadable[o.To] = true
			} else {
				delete(d.unreadable, o.To)
			}
			delete(d.unreadable, o.Name)
		}
	})
	return fault
}

func matches(pattern, name string) bool {
	ok, _ := filepath.Match(pattern, filepath.Base(name))
	return ok
}

// contents is a copy of a directory, by relative name.
type contents map[string][]byte

// save copies a directory. It leaves out the files that a member deletes meanwhile.
func save(dir string) contents {
	all := contents{}
	fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, _ error) error {
		if content, err := os.ReadFile(filepath.Join(dir, name)); err == nil {
			all[name] = content
		}
		return nil
	})
	return all
}

func (c contents) restore(dir string) error {
	err := os.MkdirAll(filepath.Join(dir, "journal"), 0o700)
	for name, content := range c {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	return err
}
