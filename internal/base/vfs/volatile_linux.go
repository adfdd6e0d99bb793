package vfs

import (
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Volatile says why the files in a directory don't last, or returns "". The directory needn't exist yet.
func Volatile(dir string) string {
	if dir == "" {
		return ""
	}
	var st unix.Statfs_t
	for unix.Statfs(dir, &st) == unix.ENOENT && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	switch uint32(st.Type) {
	case unix.TMPFS_MAGIC, unix.RAMFS_MAGIC:
		return "on a file system in memory, which a reboot empties"
	case unix.OVERLAYFS_SUPER_MAGIC:
		return "on an overlay file system, which is deleted with its container"
	}
	return ""
}
