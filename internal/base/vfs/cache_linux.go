package vfs

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

func (f osFile) Uncache() { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) } // only advice

func (f osFile) StartWriteback() {
	// A flag that waits would consume a write error, which the next Sync must report.
	_ = unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE)
}

// Prefetch reads a part of a mapped file with one request to the disk. A mapping for random access would make one for each page.
func Prefetch(mapped []byte) {
	if page := os.Getpagesize(); len(mapped) > page {
		address := uintptr(unsafe.Pointer(&mapped[0]))
		before := address % uintptr(page)
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, address-before, before+uintptr(len(mapped)), unix.MADV_WILLNEED)
	}
}

// ReleaseMapping makes a file that is mapped at this address no longer count as memory of the process. The mapping stays valid.
func ReleaseMapping(address uintptr, size int64) {
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, address, uintptr(size), unix.MADV_DONTNEED)
}

// UncacheMapping is File.Uncache for a file that is mapped at this address. It includes ReleaseMapping.
func UncacheMapping(fd, address uintptr, size int64) {
	ReleaseMapping(address, size)
	_ = unix.Fadvise(int(fd), 0, 0, unix.FADV_DONTNEED)
}
