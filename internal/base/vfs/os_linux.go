package vfs

import (
	"cmp"
	"os"

	"golang.org/x/sys/unix"
)

func datasync(f *os.File) error { return unix.Fdatasync(int(f.Fd())) }

// blockSize returns the unit of the block counts. It is the fragment size, because Bsize is the best size for
// transfers.
func blockSize(st *unix.Statfs_t) uint64 { return uint64(cmp.Or(st.Frsize, st.Bsize)) }

func allocate(f *os.File, off, n int64) error { return unix.Fallocate(int(f.Fd()), 0, off, n) }

// disableCopyOnWrite makes btrfs overwrite the blocks of an empty file in place, like chattr +C. Otherwise Preallocate
// would reserve space only for the first write of each block. The file loses the checksums of btrfs, but has its own.
// If this fails, the file still works while the disk has space.
func disableCopyOnWrite(f *os.File) {
	const noCOW = 0x00800000 // FS_NOCOW_FL
	var st unix.Statfs_t
	fd := int(f.Fd())
	if unix.Fstatfs(fd, &st) != nil || uint32(st.Type) != unix.BTRFS_SUPER_MAGIC {
		return
	}
	if flags, err := unix.IoctlGetUint32(fd, unix.FS_IOC_GETFLAGS); err == nil {
		_ = unix.IoctlSetPointerInt(fd, unix.FS_IOC_SETFLAGS, int(flags|noCOW))
	}
}
