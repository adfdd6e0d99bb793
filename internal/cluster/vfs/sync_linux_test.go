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
	if err := (osFile{w}).Sync(); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("Sync of a pipe: %v", err)
	}
	if err := OS().SyncDir("/proc"); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("SyncDir of /proc: %v", err)
	}
}
