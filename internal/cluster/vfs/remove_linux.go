package vfs

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// A file system that is mounted with "discard" tells the disk of all blocks that it frees, and writes to the log wait behind that. For a
// checkpoint or a file of the log, this can take a tenth of a second. So whoever closes a large, deleted file last frees it in steps.
const (
	freeStep = 2 << 20

	// These limit how much longer the caller waits, also if the disk stalls or the process is frozen during a step.
	maxFreeSteps = 256
	maxFreePause = 5 * time.Millisecond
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
	if size, err := f.Size(); err == nil && size > freeStep && f.unreachable() {
		f.shrink(size)
	}
	return f.File.Close()
}

// unreachable reports whether nothing else can ever read the file, also after a power failure.
func (f osFile) unreachable() bool {
	// On ext4 and XFS, a new size doesn't reach the disk before an earlier deletion.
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

// shrink leaves the disk to others for up to half of the time. After an error, closing the file frees the rest.
func (f osFile) shrink(size int64) {
	step := max(freeStep, size/maxFreeSteps)
	for size -= step; size > 0; size -= step {
		began := time.Now()
		if f.Truncate(size) != nil {
			return
		}
		time.Sleep(min(time.Since(began), maxFreePause))
	}
}
