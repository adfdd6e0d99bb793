//go:build unix

package audit

import (
	"os"
	"syscall"
)

// isDeleted reports whether an open file has no name any more.
func isDeleted(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Sys().(*syscall.Stat_t).Nlink == 0
}
