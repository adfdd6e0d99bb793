package vfs

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// TestRealSync checks that a sync calls the kernel: syncing something that can't be synced must fail.
func TestRealSync(t *testing.T) {
	r, w, err := os.Pipe()
	must(t, err)
	defer r.Close()
	defer w.Close()
	if err := (osFile{w}).Sync(); !errors.Is(err, unix.EINVAL) {
		t.Errorf("fdatasync of a pipe: %v", err)
	}
	if err := OS().SyncDir("/proc/self"); !errors.Is(err, unix.EINVAL) {
		t.Errorf("fsync of a directory in /proc: %v", err)
	}
	dir := t.TempDir()
	must(t, OS().SyncDir(dir))
	f, err := OS().Create(filepath.Join(dir, "f"))
	must(t, err)
	defer f.Close()
	must(t, f.Sync())
}

func TestSpace(t *testing.T) {
	const M = 1 << 20
	for name, c := range map[string]struct {
		st          unix.Statfs_t
		free, total int64
	}{
		"one size":               {unix.Statfs_t{Bsize: 4096, Frsize: 4096, Blocks: 1000, Bfree: 500, Bavail: 500}, 500 * 4096, 1000 * 4096},
		"large transfers":        {unix.Statfs_t{Bsize: M, Frsize: 4096, Blocks: 1000, Bfree: 500, Bavail: 500}, 500 * 4096, 1000 * 4096},
		"no fragment size":       {unix.Statfs_t{Bsize: 4096, Blocks: 1000, Bfree: 500, Bavail: 500}, 500 * 4096, 1000 * 4096},
		"part reserved for root": {unix.Statfs_t{Bsize: 4096, Frsize: 4096, Blocks: 1000, Bfree: 500, Bavail: 450}, 450 * 4096, 950 * 4096},
		"full":                   {unix.Statfs_t{Bsize: 4096, Frsize: 4096, Blocks: 1000}, 0, 1000 * 4096},
		"no limit":               {unix.Statfs_t{Bsize: M, Frsize: M, Blocks: math.MaxUint64, Bfree: math.MaxUint64, Bavail: math.MaxInt64}, unlimited, unlimited},
		"nothing known":          {unix.Statfs_t{Bsize: 4096, Frsize: 4096}, unlimited, unlimited},
	} {
		if free, total := space(&c.st); free != c.free || total != c.total {
			t.Errorf("%s: %d of %d bytes are free, want %d of %d", name, free, total, c.free, c.total)
		}
	}
}
