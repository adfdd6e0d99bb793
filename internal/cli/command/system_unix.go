//go:build unix

package command

import (
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

func signalName(s syscall.Signal) string { return unix.SignalName(s) }

func keepOwner(f *os.File, old fs.FileInfo) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	was, is := old.Sys().(*syscall.Stat_t), info.Sys().(*syscall.Stat_t)
	if was.Uid == is.Uid && was.Gid == is.Gid {
		return nil
	}
	return f.Chown(int(was.Uid), int(was.Gid))
}

func mayWrite(dir string) bool { return unix.Access(dir, unix.W_OK|unix.X_OK) == nil }

// isReadWrite reports whether f was opened for both reading and writing.
func isReadWrite(f *os.File) bool {
	flags, err := unix.FcntlInt(f.Fd(), unix.F_GETFL, 0)
	return err == nil && flags&unix.O_ACCMODE == unix.O_RDWR
}

// pollPipe reports whether a pipe or socket has data, and whether its writer is still there.
func pollPipe(f *os.File) (hasData, open bool) {
	raw, err := f.SyscallConn() // Fd would make the file blocking
	if err != nil {
		return false, true
	}

	fds := []unix.PollFd{{Events: unix.POLLIN}}
	_ = raw.Control(func(fd uintptr) {
		fds[0].Fd = int32(fd)
		_, _ = unix.Poll(fds, 0) // without an answer, the pipe counts as open
		hasData = fds[0].Revents&unix.POLLIN != 0

		// A socket is readable at its end too.
		if n, _, err := unix.Recvfrom(int(fd), make([]byte, 1), unix.MSG_PEEK|unix.MSG_DONTWAIT); err == nil && n == 0 {
			hasData, fds[0].Revents = false, unix.POLLHUP
		}
	})
	return hasData, fds[0].Revents&unix.POLLHUP == 0
}

// lockDir waits for an exclusive lock on a directory. Closing the file releases it.
func lockDir(dir string) (*os.File, error) {
	f, err := os.Open(dir)
	if err == nil {
		_ = unix.Flock(int(f.Fd()), unix.LOCK_EX) // some network file systems have no locks
	}
	return f, err
}

// terminalWidth returns the number of columns, or 0 if it is unknown.
func terminalWidth(f *os.File) int {
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0
	}
	return int(size.Col)
}
