package vfs

import (
	"errors"
	"os"
	"syscall"
	"testing"
)

// TestSyncReachesTheKernel syncs something that the kernel can't sync. Only the error shows that the kernel was called.
func TestSyncReachesTheKernel(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	for name, f := range map[string]File{"a file": osFile{w}, "a file with direct I/O": &appender{File: osFile{w}, direct: w, end: 1}} {
		if err := f.Sync(); !errors.Is(err, syscall.EINVAL) {
			t.Errorf("Sync of a pipe as %s: %v", name, err)
		}
	}
	if err := OS().SyncDir("/proc"); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("SyncDir of /proc: %v", err)
	}
}
