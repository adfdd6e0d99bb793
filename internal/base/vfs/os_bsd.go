//go:build unix && !linux

package vfs

import (
	"os"

	"golang.org/x/sys/unix"
)

func datasync(f *os.File) error { return f.Sync() }

// blockSize returns the unit of the block counts. These systems have a separate field for the best size for transfers.
func blockSize(st *unix.Statfs_t) uint64 { return uint64(st.Bsize) }

func allocate(*os.File, int64, int64) error { return unix.EOPNOTSUPP }

func disableCopyOnWrite(*os.File) {}
