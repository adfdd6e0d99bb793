package vfs

import "golang.org/x/sys/unix"

func (f osFile) Uncache() { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) } // only advice

// UncacheMapping is File.Uncache for a file that is mapped at this address. The mapping stays valid, and no longer counts as memory of the process.
func UncacheMapping(fd, address uintptr, size int64) {
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, address, uintptr(size), unix.MADV_DONTNEED)
	_ = unix.Fadvise(int(fd), 0, 0, unix.FADV_DONTNEED)
}
