package vfs

import "golang.org/x/sys/unix"

func (f osFile) Uncache() { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) } // only advice

// ReleaseMapping makes a file that is mapped at this address no longer count as memory of the process. The mapping stays valid.
func ReleaseMapping(address uintptr, size int64) {
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, address, uintptr(size), unix.MADV_DONTNEED)
}

// UncacheMapping is File.Uncache for a file that is mapped at this address. It includes ReleaseMapping.
func UncacheMapping(fd, address uintptr, size int64) {
	ReleaseMapping(address, size)
	_ = unix.Fadvise(int(fd), 0, 0, unix.FADV_DONTNEED)
}
