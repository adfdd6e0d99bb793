package vfs

import (
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A file system that is mounted with "discard" tells the disk of all blocks that it frees, and writes to the log wait behind that. For a
// checkpoint or a file of the log, this can take a tenth of a second. So when a large, deleted file is closed for the last time, a
// goroutine frees it in steps. The caller can't do that, because it may hold a lock that writes need.
const (
	freeStep     = 2 << 20
	maxFreePause = 5 * time.Millisecond // a step may also be long because the process was frozen
	ampleSpace   = 1 << 30
)

func (osFS) Remove(name string) error {
	if info, err := os.Lstat(name); err == nil && info.Size() > freeStep {
		if f, err := openOS(name, 0); err == nil { // otherwise the kernel frees it at once
			defer f.Close()
		}
	}
	return os.Remove(name)
}

func (f osFile) Close() error {
	if size, err := f.Size(); err == nil && size > freeStep && f.unreachable() && f.spaceCanWait(size) {
		if fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0); err == nil {
			go freeInSteps(fd, size)
		}
	}
	return f.File.Close()
}

// unreachable reports whether nothing else can ever read the file, also after a power failure.
func (f osFile) unreachable() bool {
	// ext4 and XFS keep the size and the number of names in one inode, so no short file can come back with its name.
	if !f.Deleted() || !overwritesInPlace(f) {
		return false
	}
	// The kernel grants this lease only if no other descriptor or mapping of any process has the file.
	if _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		return false
	}
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK)
	return err == nil
}

// spaceCanWait reports whether the caller's next writes can do without the file's space.
func (f osFile) spaceCanWait(size int64) bool {
	// A file without data is a reserve. It is deleted when its space is needed, perhaps because of a quota that statfs doesn't show.
	if _, err := f.Seek(0, unix.SEEK_DATA); err != nil {
		return false
	}
	var st unix.Statfs_t
	return unix.Fstatfs(int(f.Fd()), &st) == nil && st.Bavail*blockSize(&st) > uint64(ampleSpace+2*size)
}

// freeing lets one file shrink at a time, or their steps would fill each other's pauses.
var freeing sync.Mutex

// freeInSteps leaves the disk to others for up to half of the time. After an error, closing the file frees the rest.
func freeInSteps(fd int, size int64) {
	freeing.Lock()
	defer freeing.Unlock()
	defer unix.Close(fd)
	for size -= freeStep; size > 0; size -= freeStep {
		began := time.Now()
		if unix.Ftruncate(fd, size) != nil {
			return
		}
		time.Sleep(min(time.Since(began), maxFreePause))
	}
}
