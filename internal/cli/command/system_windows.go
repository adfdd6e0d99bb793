package command

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/windows"
)

func signalName(s syscall.Signal) string {
	if s == syscall.SIGINT {
		return "Ctrl-C"
	}
	return "the end of the console"
}

// keepOwner makes ReplaceFiles write an existing file in place, which keeps its owner and its access control list.
func keepOwner(*os.File, fs.FileInfo) error { return fs.ErrPermission }

// mayWrite is false, because only an attempt would tell.
func mayWrite(string) bool { return false }

// isReadWrite is false, because Go doesn't replace a closed standard input on Windows.
func isReadWrite(*os.File) bool { return false }

// lockDir locks a file in the directory, because Windows can't lock directories.
func lockDir(dir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_RDWR|os.O_CREATE, 0o600)
	if err == nil {
		_ = windows.LockFileEx(windows.Handle(f.Fd()), windows.LOCKFILE_EXCLUSIVE_LOCK, 0, 1, 0, new(windows.Overlapped))
	}
	return f, err
}
