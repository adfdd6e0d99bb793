//go:build unix

package vfs

import (
	"errors"
	"io"
	"io/fs"
	"math"
	"math/bits"
	"os"

	"golang.org/x/sys/unix"
)

// NoFollow is the flag of os.OpenFile that refuses a symbolic link.
const NoFollow = unix.O_NOFOLLOW

// MaxSpareMapping is how far a memory mapping may exceed its file without using disk space.
const MaxSpareMapping = math.MaxInt

// Mode returns the mode of a file, with only those permissions that the system enforces.
func Mode(i fs.FileInfo) fs.FileMode { return i.Mode() }

// Unlock releases a lock on a file, which a memory mapping would keep even after Close.
func Unlock(f *os.File) { _ = unix.Flock(int(f.Fd()), unix.LOCK_UN) }

func openOS(name string, flag int) (File, error) {
	f, err := os.OpenFile(name, os.O_RDWR|unix.O_NOFOLLOW|flag, 0o600)
	if err != nil {
		return nil, err
	}
	if flag&os.O_CREATE != 0 {
		disableCopyOnWrite(f)
	}
	return osFile{f}, nil
}

func (f osFile) Deleted() bool {
	var st unix.Stat_t
	return unix.Fstat(int(f.Fd()), &st) == nil && st.Nlink == 0
}

func (osFS) SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}

func (osFS) Lock(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, err
	}
	err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if err == nil {
		return f, nil
	}
	f.Close()
	if err == unix.EWOULDBLOCK {
		err = ErrLocked
	}
	return nil, &fs.PathError{Op: "lock", Path: name, Err: err}
}

func (osFS) Free(dir string) (free, total int64, err error) {
	var st unix.Statfs_t
	if err := again(func() error { return unix.Statfs(dir, &st) }); err != nil {
		return 0, 0, &fs.PathError{Op: "statfs", Path: dir, Err: err}
	}
	free, total = space(&st)
	return free, total, nil
}

// LacksInodes tries to create a file before it says yes, because some network file systems always report that no inode is free.
// If statfs fails, Free returns that error.
func (osFS) LacksInodes(dir string) bool {
	var st unix.Statfs_t
	if err := again(func() error { return unix.Statfs(dir, &st) }); err != nil || st.Files == 0 || st.Ffree != 0 {
		return false
	}
	f, err := os.CreateTemp(dir, "inode-*.tmp")
	if err == nil {
		f.Close()
		os.Remove(f.Name())
	}
	return errors.Is(err, unix.ENOSPC)
}

// space returns the number of bytes that an unprivileged process can store, now and in an empty file system.
func space(st *unix.Statfs_t) (free, total int64) {
	if st.Blocks == 0 { // some network and user-space file systems don't report sizes
		return unlimited, unlimited
	}
	avail := uint64(max(0, int64(st.Bavail))) // on BSD the number is negative if only the reserve for root is left
	reserved := uint64(st.Bfree) - min(uint64(st.Bfree), avail)
	return blocks(avail, st), blocks(uint64(st.Blocks)-min(uint64(st.Blocks), reserved), st)
}

// blocks returns the size of n blocks in bytes, up to unlimited, because a file system without a limit may report the
// highest number.
func blocks(n uint64, st *unix.Statfs_t) int64 {
	if high, low := bits.Mul64(n, blockSize(st)); high == 0 && low < unlimited {
		return int64(low)
	}
	return unlimited
}

// CanWrite returns an error unless this process may change a file of the real file system, or create files in a directory. It opens nothing.
func CanWrite(name string) error {
	if err := again(func() error { return unix.Faccessat(unix.AT_FDCWD, name, unix.W_OK, unix.AT_EACCESS) }); err != nil {
		return &fs.PathError{Op: "access", Path: name, Err: err}
	}
	return nil
}
