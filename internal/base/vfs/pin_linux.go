package vfs

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// inPlace returns the size of the file if its name certainly still leads to it. Otherwise Stat has
// to decide, which also covers kernels and sandboxes without statx.
//
// Unlike Stat, it doesn't ask for the file's times. From Linux 6.13 on, the next write after such a
// question stores a more precise time in the inode, which would slow down each append to the log.
func (p Pin) inPlace() (size int64, ok bool) {
	if _, isOS := p.fs.(osFS); !isOS {
		return 0, false
	}

	const wanted = unix.STATX_INO | unix.STATX_SIZE
	var now unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, p.name, unix.AT_SYMLINK_NOFOLLOW, wanted, &now)
	if err != nil || now.Mask&wanted != wanted {
		return 0, false
	}

	was := p.file.real.Sys().(*syscall.Stat_t)
	sameDevice := unix.Mkdev(now.Dev_major, now.Dev_minor) == uint64(was.Dev)
	return int64(now.Size), sameDevice && now.Ino == was.Ino
}
